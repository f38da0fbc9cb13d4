# shellcheck shell=bash
# Sourced by the scripts in this directory: paths, and functions for the one cluster that all checkouts on a machine
# share.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
checkout=$(realpath "$here/../../..")
offline=$checkout/tests/scripts/offline
cache=$HOME/.cache/chatsystem/cluster
# This directory exists while the cluster runs in the Docker engine of tests/scripts/offline.
run=$cache/run
name=chatsystem

say() { echo "cluster: $*" >&2; }

# lock_machine: waits until no other `up` or `down` is running. File descriptor 8 holds the lock: `8>&-` keeps a child
# process from inheriting it, and `exec 8>&-` releases it.
lock_machine() {
    mkdir -p "$cache"
    exec 8> "$cache/lock"
    flock 8
}

# exists: succeeds if there is a cluster, whether it works or not.
exists() { "$here/with" kind get clusters 2> /dev/null | grep -x "$name" > /dev/null; }

# build_programs ARGUMENT...: runs `cargo build` with these arguments and prints the directory of the programs. If PROGRAMS is
# set, it builds nothing and prints PROGRAMS.
build_programs() {
    local profile=${PROFILE:-dist}
    [ -n "${PROGRAMS:-}" ] || cargo build --locked --manifest-path "$checkout/Cargo.toml" --profile "$profile" "$@" >&2 || return
    echo "${PROGRAMS:-${CARGO_TARGET_DIR:-$checkout/target}/${profile/#dev/debug}}"
}
