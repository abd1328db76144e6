#!/bin/sh
# Compares the exported Go API with the released one in testdata/api. -record adds what is new.
set -eu
cd "$(dirname "$0")/apidiff"
"${GO:-go}" test .
exec "${GO:-go}" run . "$@" ../../../.. ../testdata/api
