#!/bin/sh
# Builds dist/waybill-vRELEASE-OS-ARCH.tar.gz for each platform in the arguments, such as
# linux/amd64, and dist/SHA256SUMS. The same commit gives the same bytes, if the versions of
# Go and git are the same too.
set -eu
rm -rf dist
mkdir dist

# go.mod has the oldest versions that work. This list has current ones, with their security fixes.
GOFLAGS="$(go env GOFLAGS) -modfile=cmd/newest.mod"
export GOFLAGS CGO_ENABLED=0

# The manual links to examples and code, so the archive has all files of the commit. They are in the folder source,
# because the repository's folders bridge and worker would collide with the two programs. page prints a page for the
# top of the archive, and changes its relative links (outside blocks of code) so that they lead into that folder.
page() {
	git show "HEAD:$1" | sed -E \
		-e '/^```/,/^```/b' \
		-e 's|\]\(([^#): ][^): ]*)\)|](source/\1)|g' \
		-e 's|(src(set)?=")([^":]*")|\1source/\3|g'
}

release=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/base/buildinfo/buildinfo.go)

for platform in "$@"; do
	export GOOS="${platform%/*}" GOARCH="${platform#*/}"
	go build -trimpath -buildvcs=true -ldflags='-s -w' -o dist/files/ ./cmd/bridge ./cmd/worker
	case $(go version -m dist/files/bridge | awk '$1 == "mod" { print $3 }') in
	'(devel)')
		echo 'dist: Go found no commit: run make dist in a clone of the repository' >&2
		exit 1
		;;
	*+dirty) name=waybill-v$release+dirty-$GOOS-$GOARCH ;;
	*) name=waybill-v$release-$GOOS-$GOARCH ;;
	esac
	cmd/licences.sh >dist/files/LICENSES
	page README.md >dist/files/README.md
	page CHANGELOG.md >dist/files/CHANGELOG.md
	git archive --format=tar.gz -o "dist/$name.tar.gz" --prefix="$name/" \
		--add-file=dist/files/bridge --add-file=dist/files/worker --add-file=LICENSE --add-file=dist/files/LICENSES \
		--add-file=dist/files/README.md --add-file=dist/files/CHANGELOG.md --prefix="$name/source/" HEAD
	echo "dist/$name.tar.gz"
	rm -r dist/files
done
cd dist
if command -v sha256sum >/dev/null; then sha256sum ./*.gz; else shasum -a 256 ./*.gz; fi | sed 's|\./||' >SHA256SUMS
