# Publishes the release of a tag such as v1.2.3 on the repository's GitHub Pages, and attaches its packages to the tag.
# docs/operations/publishing.md has the set-up. This file has not run on GitHub.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions: {}

concurrency: release

jobs:
  build:
    runs-on: ubuntu-24.04
    # The image takes its libraries from the apt sources of the machine, which must be Debian's.
    container: node:26-bookworm
    timeout-minutes: 60
    environment: release
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Another user owns the folder, so git would not tell the build its commit and time.
      - run: git config --global --add safe.directory "$PWD"
      - name: Check that the tag names the version of package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: apt-get update && apt-get install -y --no-install-recommends binutils-aarch64-linux-gnu gpg gpg-agent
      - run: npm ci
      - id: pages
        uses: actions/configure-pages@v5
      - name: Build and sign
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
          BASE_URL: ${{ steps.pages.outputs.base_url }}
        # The file exists even if the secret is missing, so the build then fails instead of making a new key.
        run: |
          key=$(mktemp)
          trap 'rm "$key"' EXIT
          printenv SIGNING_KEY >"$key"
          unset SIGNING_KEY
          npm run package -- --key "$key" --url "$BASE_URL" --output dist/release
      - uses: actions/upload-pages-artifact@v4
        with:
          path: dist/release

  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: github-pages
      # Pages keeps only the last release. This step also fails for a tag that was published before, whose files must not change.
      - name: Attach the packages to the tag
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tar -xf artifact.tar
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --notes 'CHANGELOG.md lists the changes.' \
            constellation* install.sh SHA256SUMS*

  # This is a job of its own, so that a failed deployment can be run again after the packages were attached.
  publish:
    needs: attach
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@v4
