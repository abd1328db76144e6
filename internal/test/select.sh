#!/usr/bin/env bash
# Prints which tests belong to a target of the Makefile. A build tag can only add tests to a package, so `go test`
# alone can't run the system tests without the quick ones.
#
#   select.sh GROUP-tests      a pattern for -run that matches the tests of a group
#   select.sh GROUP-packages   the packages that contain them
#
# These are the groups:
#
#   system   the system tests and the examples
#   mysql    the quick tests that have a subtest for each database
#   store    the same for all tests, including the system tests
#   random   the quick tests that run longer in a soak
#   long     the system tests that run longer in a soak, and the tests that only run there
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export LC_ALL=C

system='^//go:build .*system'
tagged='^//go:build .*soak'
on_each_store='stores\.(Each|EachServer|Kinds)\b'

# files_with PATTERN lists the main module's test files that match.
files_with() { grep -rlE --exclude-dir=kafka --exclude-dir=peers --exclude-dir=sqlmodule --include='*_test.go' "$1" . | sort; }

has_tests() { grep -q '^func Test.*testing\.T)' "$1"; }

# lengthened lists the files whose tests run longer in a soak. A file without tests has the sizes of its whole package.
lengthened() {
	local file
	for file in $(files_with 'internal/test/soak"'); do
		if has_tests "$file"; then echo "$file"; else ls "${file%/*}"/*_test.go; fi
	done | sort -u
}

files_of() {
	case $1 in
	system) files_with "$system|^func Example" ;;
	mysql) comm -23 <(files_with "$on_each_store") <(files_with "$system") ;;
	store) files_with "$on_each_store" ;;
	random) comm -23 <(lengthened) <(files_with "$tagged") ;;
	long) comm -12 <(lengthened) <(files_with "$tagged") && files_with '^//go:build soak' ;;
	*) usage ;;
	esac
}

names() { xargs sed -n 's/^func \(Test[[:alnum:]_]*\).*/\1/p' | sort -u | paste -sd'|' -; }

usage() {
	echo "usage: select.sh {system,mysql,store,random,long}-{tests,packages}" >&2
	exit 2
}

# Examples count as system tests, because they can't use simulated time.
case ${1-} in
system-tests) echo "^($(files_with "$system" | names)|Example.*)\$" ;;
*-tests) names=$(files_of "${1%-*}" | names) && echo "^($names)\$" ;;
*-packages) files_of "${1%-*}" | sed 's|/[^/]*$||' | sort -u ;;
*) usage ;;
esac
