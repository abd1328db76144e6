#!/usr/bin/env bash
# Runs its arguments, a `go test`. It leaves out the packages in which no test ran, and ends with one line
# of totals. It also fails if no test passed, as after a misspelled RUN.
set -uo pipefail

services=$(dirname "${BASH_SOURCE[0]}")/services/services.sh
postgres=$("$services" cpu)
used=$(mktemp)
trap 'rm -f "$used"' EXIT

TIMEFORMAT='%0U + %0S'
passed=0 cached=0 failed=0
{ time "$@" 2>&1; } 2>"$used" | {
	while IFS= read -r line; do
		case $line in
		*'[no test files]' | *'[no tests to run]' | FAIL) continue ;;
		ok[[:blank:]]*'(cached)') passed=$((passed + 1)) cached=$((cached + 1)) ;;
		ok[[:blank:]]*) passed=$((passed + 1)) ;;
		FAIL[[:blank:]]*) failed=$((failed + 1)) ;;
		esac
		printf '%s\n' "$line"
	done
	echo "packages: $passed passed ($cached from the cache), $failed failed, in $SECONDS s"
	echo "CPU seconds: $(($(<"$used"))) for the compiler and the tests, $(($("$services" cpu) - postgres)) in PostgreSQL"
	[ "$passed" -gt 0 ]
}
