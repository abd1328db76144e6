#!/bin/sh
# Records additions in testdata. It fails if something was removed or changed, and drops nothing.
set -eu
cd "$(dirname "$0")/../../.."
internal/test/compat/api.sh -record
servers="$(internal/test/services/services.sh up)"
eval "$servers"
WAYBILL_TEST_RECORD=1 "${GO:-go}" test -tags system -count 1 -run '^TestCompatible' ./cli ./metrics ./internal/test/compat
