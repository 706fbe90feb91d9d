# The merge gate with all variations. Its lab hosts need Debian 12, root and cgroups.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 260
    container:
      image: python:3.15-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # Tests build the earlier releases from their commits.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # For the portable packages.
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --global --add safe.directory "$PWD"
      - run: bash .ci/run --all
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: durations
          path: .test-results/durations.tsv
          include-hidden-files: true
