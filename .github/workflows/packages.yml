name: Packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: Check that the tag names the program's version
        run: |
          grep -qxF "const Release = \"${GITHUB_REF_NAME#v}\"" internal/version/version.go ||
            { echo "Set Release in internal/version/version.go to ${GITHUB_REF_NAME#v}, and tag that commit."; exit 1; }
      - name: Build the packages
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends apt-utils
          make package ARCHS="amd64 arm64 armhf"
      - name: Attach them to a draft of the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md bin/apt/*.deb bin/kubernetes/*
