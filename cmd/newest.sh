#!/bin/sh
# Writes cmd/newest.mod and cmd/newest.sum: the modules of go.mod, each in its newest version.
# `make dist`, the Dockerfile and `make test-newest` pass them to Go with -modfile.
set -eu
GO=${GO:-go}
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# The comments of go.mod explain the minimums, and would be wrong here.
{
	echo '// The versions in the released programs. `make newest` writes this file.'
	echo
	sed -e '/^\/\//d' -e '/\/\/ indirect$/!s| //.*||' go.mod
} >"$work/newest.mod"
cp go.sum "$work/newest.sum"

$GO get -modfile="$work/newest.mod" -t -u ./...
# SQLite's driver supports only the version of libc in its own go.mod.
libc=$($GO mod graph -modfile="$work/newest.mod" | awk '$1 ~ "^modernc.org/sqlite@" && $2 ~ "^modernc.org/libc@" { print $2 }')
$GO get -modfile="$work/newest.mod" "$libc"

cp "$work/newest.mod" "$work/newest.sum" cmd/
