#!/usr/bin/env bash
# Reads the output of `go test`. It leaves out the packages in which no test ran, and ends with one line
# of totals. It fails if no test passed, as after a misspelled RUN.
set -u

passed=0 failed=0
while IFS= read -r line; do
	case $line in
	*'[no test files]' | *'[no tests to run]' | FAIL) continue ;;
	ok[[:blank:]]*) passed=$((passed + 1)) ;;
	FAIL[[:blank:]]*) failed=$((failed + 1)) ;;
	esac
	printf '%s\n' "$line"
done
echo "packages: $passed passed, $failed failed, in $SECONDS s"
[ "$passed" -gt 0 ]
