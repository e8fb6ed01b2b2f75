#!/bin/sh
# `hack/uv-install.sh PYTHON ARGUMENTS` runs `uv pip install ARGUMENTS` by the uv of that Python's environment. It uses
# pip's registry, if one is set, and the project's cache.
set -eu
python=$1
shift
index=${UV_DEFAULT_INDEX:-${PIP_INDEX_URL:-$("$python" -m pip config get global.index-url 2>/dev/null || true)}}
[ -z "$index" ] || export UV_DEFAULT_INDEX="$index"
cache=${SLUICE_CACHE:-$HOME/.cache/sluice}
export UV_CACHE_DIR="$cache/uv" ZIG_GLOBAL_CACHE_DIR="$cache/zig" ZIG_LOCAL_CACHE_DIR="$cache/zig"
exec "$(dirname "$python")/uv" pip install -q --python "$python" "$@"
