#!/usr/bin/env bash
# Builds the server of an older commit, and prints the path of its program.
#
#   KVSTORE_OLD=$(kvstore/tests/build_old.sh) cargo test -p kvstore --test processes upgrade
#
#   kvstore/tests/build_old.sh [COMMIT]     763e1a0f by default
#
# The program goes to target/old, and is not built again while it is there. The repository needs the commit: a shallow clone may lack it.
set -euo pipefail
case ${1:-} in -h | --help) sed -n '2,/^set/s/^# \?//p' "$0"; exit ;; esac
cd "$(dirname "$0")/../.."
commit=$(git rev-parse --verify --short=12 "${1:-763e1a0f}^{commit}")
mkdir -p "${CARGO_TARGET_DIR:-target}/old"
old=$(cd "${CARGO_TARGET_DIR:-target}/old" && pwd)
program=$old/kvstore-$commit
if [ ! -x "$program" ]; then
    # Never in the target folder of today's code: cargo takes the crates of two checkouts for the same, and may test the old ones.
    work=$(mktemp -d "$old/build.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    mkdir "$work/source"
    git archive "$commit" | tar -x -C "$work/source"
    # The tests' profile builds faster than a release. A newer compiler may warn about old code.
    (cd "$work/source" && RUSTFLAGS='' cargo build --locked -p kvstore --bin kvstore --target-dir "$work/target") >&2
    mv "$work/target/debug/kvstore" "$program"
fi
echo "$program"
