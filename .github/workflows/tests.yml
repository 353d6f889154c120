# Plays the core on each push, and all shares each night. Forgejo reads this folder too. This file has run on neither.
# It needs a runner with the label debian-12: a disposable Debian 12 machine, not a container, with git, npm, micromamba, and sudo
# without a password. The tests run as root, so pull requests do not start them.
name: Tests

on:
  push:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    runs-on: debian-12
    timeout-minutes: 1200
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - run: sudo env "PATH=$PATH" .ci/run ${{ github.event_name == 'push' && '--core' || '--all' }}
      # The next checkout must be able to delete what root has written.
      - if: always()
        run: sudo chown -R "$(id -u)" .
