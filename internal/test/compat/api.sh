#!/bin/sh
# Compares the exported Go API with the lists in testdata/api. With -record, it rewrites the lists instead.
set -eu
cd "$(dirname "$0")/apidiff"
"${GO:-go}" test .
"${GO:-go}" run . "$@" ../../../.. ../testdata/api
