#!/bin/sh
# Runs the tests of this package with the newest release of Asynq. It changes no file of the checkout.
# The argument selects another version, such as master.
set -eu
GO=${GO:-go}
module=github.com/hibiken/asynq
package=./backend/asynq/internal/layout
cd "$(dirname "$0")/../../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

cp go.mod go.sum "$work"
$GO get -modfile="$work/go.mod" "$module@${1:-latest}"
$GO list -modfile="$work/go.mod" -m "$module"
if [ -z "${WAYBILL_TEST_REDIS:-}" ]; then
	servers=$(internal/test/services/services.sh up)
	eval "$servers"
fi
$GO test -modfile="$work/go.mod" -mod=mod -tags system -vet=off -count 1 "$package"
