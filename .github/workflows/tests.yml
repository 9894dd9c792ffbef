name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      all:
        description: Run make test-all instead of the merge gate.
        type: boolean

permissions:
  contents: read

concurrency:
  group: tests-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.all && 360 || 90 }}
    # The tests need Debian's packages, and root with network namespaces, loop devices and mounts.
    container:
      image: debian:12
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install what the checkout and the Makefile need
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends bzip2 ca-certificates curl git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests build former releases from the history.
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x # It may have later security fixes than the toolchain of go.mod.
          check-latest: true
      - uses: mamba-org/setup-micromamba@v3 # .ci/deps installs MinIO and PowerShell with it.
        with:
          init-shell: none
      - name: Run the merge gate
        if: ${{ !inputs.all }}
        env:
          BASE: ${{ github.event.pull_request.base.sha || (!github.event.created && !github.event.forced && github.event.before) || '' }}
        run: .ci/run
      - name: Run all tests, with another seed each time
        if: ${{ inputs.all }}
        run: make test-all SEED="$GITHUB_RUN_ID"
      - name: Boot the appliance's image
        if: ${{ inputs.all }}
        run: make image-test
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results
          path: bin/results
