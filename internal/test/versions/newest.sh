#!/bin/sh
# Runs go test with the newest version of every dependency, and leaves go.mod unchanged.
# The arguments are those of go test, and default to ./...
set -eu
GO=${GO:-go}
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
cp go.mod go.sum "$work"

$GO get -modfile="$work/go.mod" -t -u ./...
# SQLite's driver supports only the version of libc in its own go.mod.
libc=$($GO mod graph -modfile="$work/go.mod" | awk '$1 ~ "^modernc.org/sqlite@" && $2 ~ "^modernc.org/libc@" { print $2 }')
$GO get -modfile="$work/go.mod" "$libc"

[ $# -gt 0 ] || set -- ./...
# GOFLAGS also reaches the programs that tests build.
GOFLAGS="$($GO env GOFLAGS) -modfile=$work/go.mod" $GO test "$@"
