#!/usr/bin/env bash
# Runs gofmt, go vet and staticcheck on every Go file, and fails if it finds a file that they haven't seen. Files in
# testdata only get gofmt, because most of them are parts of programs that are built with other releases or libraries.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export LC_ALL=C

go=${GO:-go}
tags=soak,matrix
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# staticcheck isn't in go.mod, so Go asks the module proxy about it even if it has been downloaded before. It is therefore
# only installed once, and a failed connection gets two more tries. It can't read code for a newer Go than its own.
install_staticcheck() { GOTOOLCHAIN=$NEWEST_GO GOBIN=$work "$go" install honnef.co/go/tools/cmd/staticcheck@v0.8.2; }
install_staticcheck || install_staticcheck || install_staticcheck
PATH=$("$go" env GOROOT)/bin:$PATH

failed=
fail() {
	echo "lint: $*" >&2
	failed=yes
}

# files_in PACKAGE... lists the files that Go compiles for these packages and their tests.
files_in() {
	local field format=
	for field in GoFiles CgoFiles TestGoFiles XTestGoFiles; do
		format+="{{range .$field}}{{\$.Dir}}/{{println .}}{{end}}"
	done
	"$go" list -tags $tags -f "$format" "$@"
}

# check MODULE ARGUMENT... lints packages or files of the module in that folder.
check() {
	local module=$1
	shift
	(cd "$module" && files_in "$@") >>"$work/seen"
	"$go" vet -C "$module" -tags $tags "$@" || fail "go vet has failed in $module"
	(cd "$module" && "$work/staticcheck" -tags $tags -checks "${checks:-inherit}" "$@") ||
		fail "staticcheck has failed in $module"
}

# unseen lists the Go files that haven't been checked yet.
unseen() {
	comm -23 <(find "$PWD" -name '*.go' -not -path '*/testdata/*' -not -path "$PWD/.*" | sort) <(sort "$work/seen") |
		cut -c $((${#PWD} + 2))-
}

unformatted=$(gofmt -l .)
[ -z "$unformatted" ] || fail "run gofmt -w on:" $unformatted

for module in $(find . -name go.mod -not -path '*/testdata/*' -not -path './.*'); do
	echo "lint ${module%go.mod}"
	check "${module%go.mod}" ./...
done

# What follows is checked without its tests or callers, so it would seem to have unused code.
checks=inherit,-U1000

# Go ignores the build constraints of files that are named. That checks the fallbacks for other systems without
# compiling all the dependencies for those systems.
files_for() { GOOS=$1 "$go" list -f "{{range .GoFiles}}./$2/{{println .}}{{end}}" "./$2"; }
for system in windows freebsd; do
	for package in $(unseen | sed -n 's|/[^/]*_other\.go$||p' | sort -u); do
		echo "lint ./$package/ for $system"
		check . $(files_for $system "$package")
	done
done

# These files use calls that only macOS has, so they do need its dependencies.
for package in $(unseen | sed -n 's|/[^/]*_darwin\.go$||p' | sort -u); do
	echo "lint ./$package/ for macOS"
	GOOS=darwin check . $(files_for darwin "$package")
done

for package in $(unseen | sed -n 's|/[^/]*_go1[0-9]*\.go$||p' | sort -u); do
	echo "lint ./$package/ for $NEWEST_GO"
	GOTOOLCHAIN=$NEWEST_GO check . "./$package"
done

for file in $(unseen); do
	fail "no linter sees $file: a system test has to begin with '//go:build system || soak'"
done
[ -z "$failed" ]
