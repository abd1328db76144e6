#!/bin/sh
# Compares the exported Go API with the released one in testdata/api. -record adds what is new.
set -eu
cd "$(dirname "$0")/apidiff"
"${GO:-go}" test .

# An edit of testdata/api could hide a break, so the archived baseline is compared too.
# -record accepts additions, and writes them only to the temporary copy.
archived=$(mktemp -d)
trap 'rm -rf "$archived"' EXIT
tar -xzf ../testdata/6de434f.tar.gz -C "$archived" api
"${GO:-go}" run . -record ../../../.. "$archived/api"

"${GO:-go}" run . "$@" ../../../.. ../testdata/api
