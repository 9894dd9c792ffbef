name: All tests

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call: # packages.yml calls it before a release.

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/tests.yml
    with:
      target: test-all

  image:
    uses: ./.github/workflows/tests.yml
    with:
      target: image-test

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod # Users build with its toolchain, so this fails when that line has to be raised.
      - run: make vulncheck
