#!/bin/sh
# Resolves uv.lock (what makes the Python environment), requirements.lock (what the operator image holds) and
# requirements-dev.lock, with hashes and without the address of any registry.
# With --keep, packages keep their locked versions, so that only a change of pyproject.toml shows.
set -eu
upgrade=--upgrade
[ "${1:-}" != --keep ] || upgrade=--no-upgrade
cd "$(dirname "$0")/.."
# Links of a local package folder would get into the files.
unset PIP_FIND_LINKS UV_FIND_LINKS || true
compile() {
    "${VENV:-.venv}/bin/uv" pip compile -q --python-version "$(cat .python-version)" --generate-hashes --no-emit-index-url \
        --no-emit-find-links --custom-compile-command "make lock" "$upgrade" "$@"
}
echo uv | compile --universal - -o hack/uv.lock
# For the image's Python alone: other versions have other packages, and pip would go by the one that runs it.
compile --python-platform x86_64-manylinux_2_36 pyproject.toml -o requirements.lock
# For whatever Python a machine has, with the same versions of what both hold.
compile --universal --constraint requirements.lock --extra dev pyproject.toml -o requirements-dev.lock
