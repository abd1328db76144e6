#!/usr/bin/env bash
# Prints which tests belong to a target of the Makefile. A build tag can only add tests to a package, so `go test`
# alone can't run the system tests without the quick ones.
#
#   select.sh system-tests      a pattern for -run that matches the system tests and the examples
#   select.sh system-packages   the packages that contain them
#   select.sh mysql-packages    the packages whose quick tests have a subtest for each database
#   select.sh store-packages    the same for all tests, including the system tests
#   select.sh soak-packages     the packages with tests that only run in a soak, or run longer there
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export LC_ALL=C

system='^//go:build .*system'
on_each_store='stores\.(Each|EachServer|Kinds)\b'

# files_with PATTERN lists the main module's test files that match.
files_with() { grep -rlE --exclude-dir=peers --exclude-dir=sqlmodule --include='*_test.go' "$1" . | sort; }

packages() { sed 's|[^/]*$||' | sort -u; }

# Examples count as system tests, because they can't use simulated time.
case ${1-} in
system-tests)
	names=$(files_with "$system" | xargs sed -n 's/^func \(Test[[:alnum:]_]*\).*/\1/p' | sort -u | tr '\n' '|')
	echo "^(${names}Example.*)\$"
	;;
system-packages) files_with "$system|^func Example" | packages ;;
mysql-packages) comm -23 <(files_with "$on_each_store") <(files_with "$system") | packages ;;
store-packages) files_with "$on_each_store" | packages ;;
soak-packages) files_with '^//go:build soak$|internal/test/soak' | packages ;;
*)
	echo "usage: select.sh system-tests | system-packages | mysql-packages | store-packages | soak-packages" >&2
	exit 2
	;;
esac
