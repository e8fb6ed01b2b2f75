# Checks that are too slow for every merge, or that can fail without any change. Each is a target of the Makefile.
name: nightly
on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  make:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [new-seeds, verify-coverage, older-kafka, oldest-kubernetes, newest-kubernetes]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some tests read earlier releases
      - uses: ./.github/actions/prepare
      - run: make "$MAKE_TARGET"
        env:
          MAKE_TARGET: ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: artifacts-${{ matrix.target }}-${{ github.run_attempt }}
          path: |
            artifacts/
            harness/simulation/coverage/drawn.tsv
