# Every suite of hack/suites.py, each in a job of its own. The runners have Docker, so the local Kubernetes is kind.
name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # before a release
permissions:
  contents: read
concurrency:
  # A new commit cancels the run of its pull request, but every merge is tested.
  group: test-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true
jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - id: list
        run: |
          suites=$(make suites)
          echo "suites=$suites" >> "$GITHUB_OUTPUT"
  suite:
    needs: list
    name: ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some tests build earlier releases
      - uses: ./.github/actions/prepare
        id: prepare
      - run: make "test-$SUITE_NAME"
        env:
          SUITE_NAME: ${{ matrix.suite }}
      # Only the suite that builds what all need saves the cache, because one for each suite would exceed the quota.
      # What was built is kept although a test fails. It may not be all then, and a key is never written to again: such a
      # cache has a name of its own, which begins with the key and so is found by it.
      - if: always() && matrix.suite == 'core' && steps.prepare.outcome == 'success' && steps.prepare.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: ~/.cache/sluice
          key: ${{ steps.prepare.outputs.cache-key }}${{ job.status != 'success' && format('-{0}-{1}', github.run_id, github.run_attempt) || '' }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: artifacts-${{ matrix.suite }}-${{ github.run_attempt }}
          path: artifacts/
