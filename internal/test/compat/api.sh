#!/bin/sh
# Compares the exported Go API with the released one in testdata/api. -record adds what is new.
set -eu
cd "$(dirname "$0")/apidiff"
"${GO:-go}" test .

# An edit of testdata/api could hide a break, so the archived baselines are compared too.
# -record accepts additions, and writes them only to the temporary copy.
archived=$(mktemp -d)
trap 'rm -rf "$archived"' EXIT
for archive in ../testdata/*.tar.gz; do
	rm -rf "$archived/api"
	tar -xzf "$archive" -C "$archived" api
	"${GO:-go}" run . -record ../../../.. "$archived/api"
done

"${GO:-go}" run . "$@" ../../../.. ../testdata/api
