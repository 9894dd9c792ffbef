name: Packages

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"] # A pre-release has "~" in its file names, which GitHub would change.

permissions:
  contents: write

jobs:
  all-tests:
    uses: ./.github/workflows/all-tests.yml

  image-tags:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: sudo .ci/deps skopeo skopeo
      - run: packaging/release/check-tags plugin/csi/deploy/*.yaml

  packages:
    needs: [all-tests, image-tags]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The appliance is built with the tools with which the tests have built it.
    container:
      image: debian:12
      options: --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - name: Install what the checkout and the following steps need
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates gh git gpg gpg-agent make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # It may have later security fixes than the toolchain of go.mod.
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
          published=$(gh api "repos/$GITHUB_REPOSITORY/releases" --jq 'any(.draft or .prerelease | not)')
          [ "$published" = true ] || exit 0
          gh release download --pattern '*.deb' --dir bin/former
          echo FORMER=bin/former >>"$GITHUB_ENV"
      - name: Build the release
        run: make release SOURCE="${KEY:+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/latest/download}"
      - name: Attach its files to a draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk '/^## / { sections++ } sections < 2' CHANGELOG.md >bin/notes.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file bin/notes.md bin/release/*
