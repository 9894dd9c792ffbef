name: Packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  all-tests:
    uses: ./.github/workflows/all-tests.yml

  packages:
    needs: all-tests
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x # It may have later security fixes than the toolchain of go.mod.
          check-latest: true
      - name: Check that the tag names the program's version
        run: |
          grep -qxF "const Release = \"${GITHUB_REF_NAME#v}\"" internal/version/version.go ||
            { echo "Set Release in internal/version/version.go to ${GITHUB_REF_NAME#v}, and tag that commit."; exit 1; }
      # With the secret APT_SIGNING_KEY, a private gpg key without a passphrase, the release is a signed apt repository.
      - name: Import the signing key
        env:
          APT_SIGNING_KEY: ${{ secrets.APT_SIGNING_KEY }}
          APT_NEXT_KEY: ${{ vars.APT_NEXT_KEY }}
        run: |
          [ -n "$APT_SIGNING_KEY" ] || exit 0
          printenv APT_SIGNING_KEY | gpg --batch --import
          echo "KEY=$(gpg --list-secret-keys --with-colons | awk -F: '/^fpr/ { print $10; exit }')" >>"$GITHUB_ENV"

          [ -n "$APT_NEXT_KEY" ] || exit 0
          printenv APT_NEXT_KEY | gpg --batch --import
          next=$(printenv APT_NEXT_KEY | gpg --show-keys --with-colons | awk -F: '/^fpr/ { print $10; exit }')
          echo "NEXT_KEY=$next" >>"$GITHUB_ENV"
      # Machines see only the latest release, so it also has the packages of all former ones.
      - name: Fetch the former packages
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          [ -n "${KEY:-}" ] || exit 0
          latest=$(gh release list --json tagName,isLatest --jq '.[] | select(.isLatest) | .tagName')
          [ -z "$latest" ] || gh release download "$latest" --pattern '*.deb' --dir bin/apt
      - name: Build the packages
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends apt-utils
          make package ARCHS="amd64 arm64 armhf"
      - name: Attach them to a draft of the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          files=(bin/apt/*.deb)
          [ -z "${KEY:-}" ] || files=(bin/apt/*)
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md \
            "${files[@]}" bin/kubernetes/*
