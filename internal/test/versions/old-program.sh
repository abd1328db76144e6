#!/bin/sh
# Adds Waybill to a program with dependencies of December 2025. The program must still build, and
# only the modules in testdata/old/upgrades.txt may change their versions.
# The argument is the directory of the Waybill to add, and defaults to this one.
set -eu
export LC_ALL=C GOWORK=off
GO=${GO:-go}
module=github.com/waybill-go/waybill
here=$(cd "$(dirname "$0")" && pwd)
waybill=$(cd "${1:-$here/../../..}" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
cd "$here/testdata/old"
cp go.mod go.sum main.go "$work"
cd "$work"

# versions lists the modules that are compiled into the program.
versions() {
	$GO list -deps -f '{{with .Module}}{{.Path}} {{.Version}}{{end}}' . >"$1"
	sort -u -o "$1" "$1"
}

versions before
cp "$here/testdata/waybill.go" .
$GO mod edit -replace "$module=$waybill"
$GO get "$module@v0.0.0" .
versions after
join before after | awk '$2 != $3' >upgrades
echo "forced upgrades: $(grep -c . upgrades) of $(grep -c ' v' before) modules"
cat upgrades

$GO run .
if ! diff "$here/testdata/old/upgrades.txt" upgrades; then
	echo "the upgrades differ from upgrades.txt: require older versions, or give the reason in go.mod and update that file" >&2
	exit 1
fi
