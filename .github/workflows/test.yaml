# The same as .ci/run, where Docker is: the local Kubernetes is kind, built from e2e/cluster/embedded/kind.
name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # a release runs every suite
    inputs:
      command:
        type: string
        required: true
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # make test-all may take 100 minutes, and longer with nothing in the cache
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the history chooses the suites, and a scenario runs the first release
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/setup-go@v5
        with:
          go-version-file: e2e/cluster/embedded/helm/go.mod # the newest that one of them asks for
          cache-dependency-path: e2e/cluster/embedded/*/go.sum
      - uses: actions/cache/restore@v4
        id: cache
        with:
          path: ~/.cache/sluice
          key: sluice-${{ runner.os }}-${{ hashFiles('e2e/cluster/**/go.sum', 'broker_image/pom.xml', 'requirements.lock') }}
          restore-keys: sluice-${{ runner.os }}-
      - run: ${{ inputs.command || '.ci/run' }}
      # What was built is kept although a test fails. It may not be all then, and a key is never written to again: such a
      # cache has a name of its own, which begins with the key and so is found by it.
      - if: always() && steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: ~/.cache/sluice
          key: ${{ steps.cache.outputs.cache-primary-key }}${{ job.status != 'success' && format('-{0}-{1}', github.run_id, github.run_attempt) || '' }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: artifacts
          path: artifacts/
