# A tag v0.7.0 makes the release 0.7.0, in the registry of the repository's variable RELEASE_REGISTRY (a host and a path), with
# the login of its secrets RELEASE_USER and RELEASE_PASSWORD. Without them: in GitHub's own registry, beside this repository.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  REGISTRY: ${{ vars.RELEASE_REGISTRY || format('ghcr.io/{0}', github.repository) }}
  REGISTRY_USER: ${{ secrets.RELEASE_USER || github.actor }}
  REGISTRY_PASSWORD: ${{ secrets.RELEASE_PASSWORD || github.token }}
  CRANE: github.com/google/go-containerregistry/cmd/crane@v0.21.6
jobs:
  suites:
    uses: ./.github/workflows/test.yaml
  images:
    needs: suites
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm] # each builds for its own processor
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/prepare
        with:
          cache: "false"
      - run: hack/setup.sh
      - run: .venv/bin/python -m hack.release check "$GITHUB_REF_NAME"
      - run: .venv/bin/python -m hack.images
      - run: go install "$CRANE"
      - run: crane auth login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<< "$REGISTRY_PASSWORD"
      - run: .venv/bin/python -m hack.release push "${REGISTRY,,}"
  publish:
    needs: images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      id-token: write # by which cosign signs
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/prepare
        with:
          cache: "false"
      - uses: sigstore/cosign-installer@v3
      - uses: anchore/sbom-action/download-syft@v0
        id: syft
      - run: hack/setup.sh python
      - run: go install "$CRANE"
      - run: crane auth login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<< "$REGISTRY_PASSWORD"
      - run: PATH="$(dirname "${{ steps.syft.outputs.cmd }}"):$PATH" .venv/bin/python -m hack.release publish "${REGISTRY,,}" amd64 arm64
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/release/
