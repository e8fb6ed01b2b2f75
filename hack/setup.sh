#!/bin/sh
# What the project needs on this machine: `hack/setup.sh python` makes the Python environment, `hack/setup.sh packages`
# sees to the other programs; both unless said. `hack/setup.sh demo` is both, and checks that the demo's Kubernetes can
# run. `hack/setup.sh peers` installs what benchmarks compare with, `hack/setup.sh node` what Azurite and `make docs` need, and
# `hack/setup.sh browser` the Chromium for tests of web pages. `hack/setup.sh fonts` is for the dashboard's picture.
# It checks everything first. If something is left for the user to do, it says all of that and installs nothing.
# Otherwise it installs Debian packages, and says so before. macOS runs this with bash 3.2, and without GNU's programs.
set -eu
cd "$(dirname "$0")/.."
venv=${VENV:-.venv}
records=operator/sluice/kafka/records library=operator/sluice/kafka/records/libcodec.so
PATH=$PATH:/usr/sbin:/sbin
python_version=$(cat .python-version)
machine="$(uname -s) $(uname -m)"
user=$(id -u)

problems="" # lines for the user
absent=""   # what is missing, in words
missing=""  # the packages that have it

has() { command -v "$1" >/dev/null 2>&1; }

problem() {
    problems="$problems
  - $*"
}

case "$machine" in
    Darwin*) manager=brew ;;
    *) if has apt-get; then manager=apt; elif has dnf; then manager=dnf; else manager=none; fi ;;
esac

# lacks <words> <Debian's packages> <Fedora's> <Homebrew's>
lacks() {
    absent="${absent:+$absent, }$1"
    case $manager in
        apt) missing="$missing $2" ;;
        dnf) missing="$missing $3" ;;
        brew) missing="$missing $4" ;;
    esac
}

# Sets docker (yes or no), state and cluster. Which Kubernetes is taken: as in harness/local_kubernetes/provider.py.
check_docker() {
    docker=no
    state=/var/lib/sluice
    [ "$user" = 0 ] || state=${XDG_STATE_HOME:-$HOME/.local/state}/sluice
    state=${SLUICE_STATE:-$state}
    noted=""
    [ ! -r "$state/.sluice-cluster" ] || read -r noted <"$state/.sluice-cluster" || true
    cluster=${SLUICE_CLUSTER:-$noted}
    if ! has docker; then
        if [ "$cluster" = kind ] || [ $manager = brew ]; then advise_docker "there is no Docker"; fi
    elif said=$(docker version 2>&1 >/dev/null); then
        docker=yes
    elif [ "$user" != 0 ] || [ "$cluster" = kind ] || [ $manager = brew ]; then
        docker=silent
        remedy="Start it (sudo systemctl start docker, or Docker Desktop). If it denies you access, join the group docker"
        remedy="$remedy (sudo usermod -aG docker \$USER), and log in again"
        [ $manager != brew ] || remedy="Start Docker Desktop"
        problem "Docker doesn't answer: $said
    $remedy"
    fi
    [ -n "$cluster" ] || if [ $docker = no ]; then cluster=embedded; else cluster=kind; fi
}

# advise_docker <why it is needed>
advise_docker() {
    docker=absent
    case $manager in
        brew) how="brew install --cask docker-desktop, and start it" ;;
        apt) how="sudo apt-get install docker.io && sudo usermod -aG docker \$USER, and log in again" ;;
        dnf) how="sudo dnf install moby-engine && sudo systemctl enable --now docker && sudo usermod -aG docker \$USER, and log in again" ;;
        none) how="https://docs.docker.com/engine/install/" ;;
    esac
    problem "$1. To install Docker: $how"
}

# What builds images and runs Kubernetes where there is no Docker.
check_without_docker() {
    debian=""
    if [ $docker = no ]; then
        has buildah || debian="$debian buildah"
        # Newer releases of it look for this one, whether or not a build has a network.
        [ -x /usr/lib/podman/netavark ] || debian="$debian netavark"
        has mmdebstrap || debian="$debian mmdebstrap"
        # Their base is a Debian, whose packages only Debian trusts by itself.
        has gpg || debian="$debian gpg"
        [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || debian="$debian debian-archive-keyring"
    fi
    if [ "$cluster" = embedded ]; then
        for program in containerd runc iptables conntrack; do has $program || debian="$debian $program"; done
        has ip || debian="$debian iproute2"
        [ -x /usr/lib/cni/bridge ] || [ -x /opt/cni/bin/bridge ] || debian="$debian containernetworking-plugins"
    fi
    [ -n "$debian" ] || return 0
    if [ $manager = apt ]; then
        lacks "programs for containers" "${debian# }" "" ""
    elif [ $docker = no ]; then
        advise_docker "without Docker, Debian's packages are needed (${debian# })"
    else
        problem "the embedded Kubernetes needs Debian's packages (${debian# }). Set SLUICE_CLUSTER=kind"
    fi
}

# lacks_tool <words> <Homebrew's package> <remedy elsewhere> [version found]: for tools that distributions have too old.
lacks_tool() {
    if [ $manager = brew ]; then lacks "$1" "" "" "$2"; else problem "$1 is missing${4:+ (this is $4)}. $3"; fi
}

# The classes for logins need Java's compiler. macOS has a java that only says there is none.
check_java() {
    found=$(java --list-modules 2>/dev/null | sed -n 's/^jdk\.compiler@\([0-9]*\).*/\1/p')
    # Homebrew's openjdk stays unknown to macOS's java; temurin doesn't.
    [ "${found:-0}" -ge 25 ] ||
        lacks_tool "Java 25 or newer with its compiler" temurin "Get a JDK from https://adoptium.net, and put it first on PATH"
}

check_maven() {
    found=$(mvn --batch-mode --version 2>/dev/null | sed -n 's/^Apache Maven \([0-9.]*\).*/\1/p')
    [ "$(as_number "$found")" -ge "$(as_number 3.10)" ] ||
        lacks_tool "Maven 3.10 or newer" maven "Get it from https://maven.apache.org, and put it first on PATH"
}

# as_number <version>: 1.26.8 is 1026008.
as_number() { echo "$1" | awk -F . '{ printf "%d\n", $1 * 1000000 + $2 * 1000 + $3 }'; }

# Go is fetched for Linux on x86-64 only (harness/local_kubernetes/embedded/binaries.py).
check_go() {
    [ "$machine" != "Linux x86_64" ] || return 0
    needed=$(sed -n 's/^go //p' harness/local_kubernetes/embedded/*/go.mod | sort -t . -k 1,1n -k 2,2n -k 3,3n | tail -n 1)
    found=$(go env GOVERSION 2>/dev/null | sed -n 's/^go\([0-9.]*\).*/\1/p')
    [ "$(as_number "$found")" -ge "$(as_number "$needed")" ] ||
        lacks_tool "Go $needed or newer" go "Get it from https://go.dev/dl/, and put it first on PATH" "$found"
}

check_node() {
    found=$(node --version 2>/dev/null | sed 's/^v//')
    if [ "$(as_number "$found")" -lt "$(as_number 26)" ] || ! has npm; then
        lacks_tool "Node.js 26 or newer with npm" node "Get it from https://nodejs.org, and put it first on PATH"
    fi
}

# python_fits <program>. A newer Python won't do, because some of the locked packages have no build for it.
python_fits() {
    [ "$("$1" -c 'import sys, venv, ensurepip; print(*sys.version_info[:2], sep=".")' 2>/dev/null)" = "$python_version" ]
}

find_python() {
    for program in "python$python_version" python3; do
        if python_fits "$program"; then
            command -v "$program"
            return
        fi
    done
}

hash_inputs() {
    cat .python-version hack/uv.lock requirements-dev.lock pyproject.toml setup.py $records/*.c |
        if has sha256sum; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

venv_is_current() {
    [ -x "$venv/bin/python" ] && [ -e $library ] && [ "$(cat "$venv/.stamp" 2>/dev/null)" = "$(hash_inputs)" ]
}

check_python() {
    if venv_is_current; then return 0; fi
    [ -n "$(find_python)" ] ||
        lacks_tool "Python $python_version with its venv module" "python@$python_version" \
            "Install it, for example with uv python install $python_version, and put it on PATH"
    if [ "$machine" = "Darwin x86_64" ] && ! has cargo; then
        lacks "Rust (the package cryptography has no wheel for Intel Macs)" "" "" "rust openssl@3"
    fi
}

check_kind() {
    if [ "$noted" != kind ] && [ -n "$(docker ps --all --quiet --filter label=io.x-k8s.kind.cluster=sluice)" ]; then
        problem "Docker has a kind cluster called sluice that wasn't created with the state folder $state.
    If it is from a run with sudo or with another SLUICE_STATE, run in that way again.
    If you no longer need it and its data: kind delete cluster --name sluice"
    fi
    # Podman has other fields, and is left to kind's own checks.
    format='{{.MemTotal}} {{.CgroupVersion}} {{.CgroupDriver}} {{.MemoryLimit}} {{.PidsLimit}} {{.CPUShares}} {{.SecurityOptions}}'
    info=$(docker info --format "$format" 2>/dev/null) || return 0
    # A virtual machine of 4 GB reports a little less.
    if [ "${info%% *}" -lt 3500000000 ]; then
        problem "Docker has $((${info%% *} / 1048576)) MiB of memory, and the demo needs 4 GB. In Docker Desktop, raise it under Settings, Resources; with WSL2, in .wslconfig"
    fi
    case "${info#* }" in
        "2 systemd true true true "* | "2 cgroupfs true true true "*) ;;
        *name=rootless*)
            problem "with rootless Docker, kind needs cgroup v2 and systemd's Delegate=yes: https://kind.sigs.k8s.io/docs/user/rootless/"
            ;;
    esac
}

check_demo() {
    if [ "$cluster" = kind ] && [ $docker = yes ]; then
        check_kind
    elif [ "$cluster" = embedded ] && { [ "$user" != 0 ] || [ "$machine" != "Linux x86_64" ]; }; then
        why="the embedded Kubernetes is for root on Linux on x86-64"
        case $docker in
            no) advise_docker "there is no Docker, and $why" ;;
            yes) problem "$why. Set SLUICE_CLUSTER=kind" ;;
        esac
    elif [ "$cluster" = kubeconfig ] && [ -z "${SLUICE_LOAD_COMMAND:-}" ]; then
        problem "images have no way to your cluster's nodes. Set SLUICE_LOAD_COMMAND, for example to 'minikube image load'"
    fi
    # A warning only: Docker and the cache may be on other disks, or have most of it already.
    free=$(df -Pk . | awk 'NR == 2 { printf "%d\n", $4 / 1000000 }')
    [ -e build/images ] || [ "$free" -ge 15 ] || echo "setup: this disk has $free GB free, and the demo may need 15" >&2
}

# check_programs [demo]
check_programs() {
    check_docker
    [ $# = 0 ] || check_demo
    case $docker in yes | no) check_without_docker ;; esac
    check_java
    check_maven
    check_go
}

# Ends with all that the user has to do, unless apt-get can do all of it.
stop_at_problems() {
    if [ -n "$absent" ]; then
        case $manager in
            apt)
                if [ "$user" != 0 ] && ! has sudo; then
                    problem "missing: $absent. As root, run: apt-get install$missing"
                elif [ -n "$problems" ]; then
                    problem "missing: $absent. The next run installs these with apt-get:$missing"
                fi
                ;;
            dnf) problem "missing: $absent. Run: sudo dnf install$missing" ;;
            brew) problem "missing: $absent. With Homebrew (https://brew.sh), run: brew install$missing" ;;
            none) problem "missing: $absent. Install these with your system's package manager" ;;
        esac
    fi
    [ -n "$problems" ] || return 0
    echo "setup: this machine isn't ready, so nothing is installed or built:$problems" >&2
    exit 1
}

install_missing() {
    stop_at_problems
    [ -n "$missing" ] || return 0
    sudo=sudo
    [ "$user" != 0 ] || sudo=""
    echo "setup: installing Debian packages:$missing"
    # What was interrupted before is finished first: apt-get refuses until then.
    $sudo env DEBIAN_FRONTEND=noninteractive dpkg --force-confdef --force-confold --configure -a </dev/null
    $sudo apt-get update -q
    # shellcheck disable=SC2086
    $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing </dev/null
}

install_by_uv() { hack/uv-install.sh "$venv/bin/python" "$@"; }

make_venv() {
    if venv_is_current; then return 0; fi
    stamp=$(hash_inputs)
    echo "setup: making the Python environment $venv from requirements-dev.lock"
    # One whose making was killed has a Python without pip.
    if ! python_fits "$venv/bin/python" || ! "$venv/bin/python" -m pip --version >/dev/null 2>&1; then
        "$(find_python)" -m venv --clear "$venv"
    fi
    # uv needs a tenth of pip's time for the rest.
    "$venv/bin/python" -m pip install -q --disable-pip-version-check --require-hashes -r hack/uv.lock
    install_by_uv --require-hashes -r requirements-dev.lock
    # With the locked setuptools and compiler, rather than with whatever is the newest today.
    install_by_uv --no-deps --no-build-isolation -e .
    echo "$stamp" >"$venv/.stamp"
}

case "${1:-all}" in
    python) check_python; install_missing; make_venv ;;
    packages) check_programs; install_missing ;;
    peers) has kcat || lacks kcat kcat kcat kcat; install_missing ;;
    node) check_node; install_missing ;;
    browser)
        has chromium || has chromium-browser || has google-chrome ||
            lacks "Chromium (SLUICE_CHROMIUM names one that isn't on PATH)" chromium chromium chromium
        install_missing
        ;;
    fonts)
        # Elsewhere, the system's own fonts are good enough.
        [ $manager != apt ] || [ -d /usr/share/doc/fonts-inter ] || lacks "the font Inter" fonts-inter "" ""
        [ $manager != apt ] || [ -d /usr/share/doc/fonts-jetbrains-mono ] || lacks "the font JetBrains Mono" fonts-jetbrains-mono "" ""
        install_missing
        ;;
    postgresql)
        # Debian keeps the server's programs off PATH.
        has pgbench && { has initdb || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1; } ||
            lacks PostgreSQL postgresql "postgresql-server postgresql-contrib" postgresql
        for program in curl jq; do has $program || lacks $program $program $program $program; done
        install_missing
        ;;
    all) check_programs; check_python; install_missing; make_venv ;;
    demo) check_programs demo; check_python; install_missing; make_venv ;;
    *) echo "usage: hack/setup.sh [python|packages|peers|node|browser|fonts|postgresql|demo]" >&2; exit 2 ;;
esac
