#!/bin/sh
# Rewrites the lists in testdata from the code. Read the diff afterwards, because users may depend on a line that is gone.
set -eu
cd "$(dirname "$0")/../../.."
internal/test/compat/api.sh -record
servers="$(internal/test/services/services.sh up)"
eval "$servers"
WAYBILL_TEST_RECORD=1 "${GO:-go}" test -tags system -count 1 -run '^TestCompatible' ./cli ./metrics ./internal/test/compat
