#!/bin/sh
# Builds dist/waybill-VERSION-OS-ARCH.tar.gz for each platform in the arguments, such as
# linux/amd64, and dist/SHA256SUMS. The same commit gives the same bytes, if the versions of
# Go and git are the same too.
set -eu
rm -rf dist
mkdir dist

# go.mod has the oldest versions that work. This list has current ones, with their security fixes.
GOFLAGS="$(go env GOFLAGS) -modfile=cmd/newest.mod"
export GOFLAGS CGO_ENABLED=0

# Licences of the dependencies require their text beside a program.
licences() {
	list='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}'
	{ echo "Go $(go env GOROOT)"; go list -deps -f "$list" ./cmd/... | sort -u; } | while read -r module folder; do
		printf '\n%s\n\n' "=== $module"
		cat "$folder"/LICENSE* "$folder"/COPYING* "$folder"/NOTICE* 2>/dev/null || true
	done
}

# The archive has no other pages, so links to files lead to this commit in the repository.
readme() {
	repository=https://$(go list -m)
	commit=$(git rev-parse HEAD)
	file='([^#):][^):]*)'
	git show HEAD:README.md | sed -E \
		-e "s|(!\[[^]]*\])\($file\)|\1($repository/raw/$commit/\2)|g" \
		-e "s|\]\($file\)|]($repository/blob/$commit/\1)|g"
}

for platform in "$@"; do
	export GOOS="${platform%/*}" GOARCH="${platform#*/}"
	go build -trimpath -buildvcs=true -ldflags='-s -w' -o dist/files/ ./cmd/bridge ./cmd/worker
	version=$(go version -m dist/files/bridge | awk '$1 == "mod" { print $3 }')
	if [ "$version" = '(devel)' ]; then
		echo 'dist: Go found no commit: run make dist in a clone of the repository' >&2
		exit 1
	fi
	licences >dist/files/LICENSES
	readme >dist/files/README.md
	name=waybill-$version-$GOOS-$GOARCH
	git archive --format=tar.gz --prefix="$name/" -o "dist/$name.tar.gz" \
		--add-file=dist/files/bridge --add-file=dist/files/worker \
		--add-file=dist/files/LICENSES --add-file=dist/files/README.md HEAD LICENSE
	echo "dist/$name.tar.gz"
	rm -r dist/files
done
cd dist
if command -v sha256sum >/dev/null; then sha256sum ./*.gz; else shasum -a 256 ./*.gz; fi | sed 's|\./||' >SHA256SUMS
