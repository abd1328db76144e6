#!/bin/sh
# Prints the licences of Go and of the modules in the programs, because they require their text alongside a program.
# The archives and the image have it as the file LICENSES.
set -eu

list='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}'
modules=$(go list -deps -f "$list" ./cmd/...)
{ echo "Go $(go env GOROOT)"; echo "$modules" | sort -u; } | while read -r module folder; do
	printf '\n%s\n\n' "=== $module"
	cat "$folder"/LICENSE* "$folder"/COPYING* "$folder"/NOTICE* 2>/dev/null || true
done
