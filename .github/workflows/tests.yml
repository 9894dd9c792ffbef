name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      target:
        description: The target of make that runs instead of the merge gate.
        type: string

permissions:
  contents: read

concurrency:
  group: tests-${{ github.workflow }}-${{ github.ref }}-${{ inputs.target }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.target && 360 || 90 }}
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
          go-version: 1.27.x # It may have later security fixes than the toolchain of go.mod.
          check-latest: true
      - uses: actions/setup-node@v6 # The linters need a newer Node.js than Debian has.
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3 # .ci/deps installs MinIO and PowerShell with it.
        with:
          init-shell: none
      - name: Run the merge gate
        if: ${{ !inputs.target }}
        env:
          BASE: ${{ github.event.pull_request.base.sha || (!github.event.created && !github.event.forced && github.event.before) || '' }}
        run: .ci/run
      - name: Restore the checkpoint of the previous attempt
        if: ${{ inputs.target == 'test-all' }}
        uses: actions/cache/restore@v5
        with:
          path: bin/results
          key: test-all-${{ github.run_id }}-
          restore-keys: test-all-${{ github.run_id }}-
      - name: Run the target, with another seed in each run
        if: ${{ inputs.target }}
        timeout-minutes: 340 # GitHub ends the whole job after six hours, and would then save no checkpoint.
        env:
          TARGET: ${{ inputs.target }}
        run: make "$TARGET" SEED="$GITHUB_RUN_ID"
      - name: Save the checkpoint, from which "Re-run failed jobs" resumes
        if: ${{ failure() && inputs.target == 'test-all' }}
        uses: actions/cache/save@v5
        with:
          path: bin/results
          key: test-all-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-${{ inputs.target || 'gate' }}-${{ github.run_attempt }}
          path: bin/results
