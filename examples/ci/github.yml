# Deploys the folder ./app on each push to main. Save this file as .github/workflows/deploy.yml.
# Create the environment "production", limit it to main, and give it the secret DEPLOY_KEY and the variable KNOWN_HOSTS.
# "Deploy from CI" in docs/guides/laptop.md explains both.
name: Deploy

on:
  push:
    branches: [main]

permissions:
  contents: read

# Cancelling a job would not cancel its rollout, so the next one waits.
concurrency:
  group: production
  cancel-in-progress: false

jobs:
  deploy:
    runs-on: ubuntu-24.04 # ubuntu-24.04-arm for arm64 hosts
    environment: production
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Deploy over ssh
        shell: bash
        env:
          # Write the user before each host.
          CONSTELLATION_SSH: deploy@n1.example.com,deploy@n2.example.com
          DEPLOY_KEY: ${{ secrets.DEPLOY_KEY }}
          KNOWN_HOSTS: ${{ vars.KNOWN_HOSTS }}
        run: |
          work=$(mktemp -d)
          trap 'rm -rf "$work"' EXIT
          printenv DEPLOY_KEY | tr -d '\r' >"$work/key"
          printenv KNOWN_HOSTS | tr -d '\r' >"$work/known_hosts"
          chmod 600 "$work/key"
          unset DEPLOY_KEY

          # Every ssh of this job uses only that key and trusts only those host keys.
          cat >"$work/ssh" <<EOF
          #!/bin/sh
          exec $(command -v ssh) -i "$work/key" -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=10 \
            -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$work/known_hosts" -o GlobalKnownHostsFile=/dev/null "\$@"
          EOF
          chmod +x "$work/ssh"
          PATH=$work:$PATH

          # No package is published, so the client is copied from the first host that answers.
          for host in ${CONSTELLATION_SSH//,/ }; do
            ssh -n "ssh://$host" cat /usr/bin/constellation >"$work/constellation" && break
            rm "$work/constellation"
          done
          test -s "$work/constellation" || { echo 'No host has sent the client.' >&2; exit 1; }
          chmod +x "$work/constellation"

          constellation deploy ./app
