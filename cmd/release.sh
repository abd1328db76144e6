#!/bin/sh
# Makes the release of a tag. .github/workflows/release.yml calls both steps, and a maintainer can do the same:
#
#   cmd/release.sh build v1.2.3          checks the tag, and writes the archives, SHA256SUMS and NOTES.md to dist/
#   cmd/release.sh publish v1.2.3 IMAGE  pushes the image with docker, and then creates the release page with gh
set -eu
cd "$(dirname "$0")/.."

fail() {
	echo "release: $*" >&2
	exit 1
}

# notes prints the release's section of CHANGELOG.md. Its relative links lead to the files of the tag.
notes() {
	files=https://$(sed -n 's/^module //p' go.mod)/blob/$tag
	awk -v heading="## $release" '/^## / { inside = $0 == heading; next } inside' CHANGELOG.md | sed -E \
		-e '/^```/,/^```/b' \
		-e "s|\]\(#|]($files/CHANGELOG.md#|g" \
		-e "s|\]\(([^): ]+)\)|]($files/\1)|g"
}

check_tag() {
	stated=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/base/buildinfo/buildinfo.go)
	[ "$tag" = "v$stated" ] || fail "the tag is $tag, but buildinfo.Release is $stated: correct one of them"
	[ "$(git rev-parse -q --verify "refs/tags/$tag^{commit}")" = "$(git rev-parse HEAD)" ] ||
		fail "the tag $tag is not at this commit: create it, or check it out"
	[ -z "$(git status --porcelain)" ] || fail "the checkout has changes: commit or remove them"
	notes | head -n 3 | grep -Eq '[0-9]{4}-[0-9]{2}-[0-9]{2}' ||
		fail "CHANGELOG.md has no section '## $release' that begins with a date: add it"
}

build() {
	make dist
	name=waybill-$tag-$(go env GOHOSTOS)-$(go env GOHOSTARCH)
	tar -xzOf "dist/$name.tar.gz" "$name/bridge" >dist/bridge
	chmod +x dist/bridge
	printed=$(dist/bridge version --json)
	rm dist/bridge
	echo "$printed" | grep -q "\"version\": *\"$tag\"" || fail "bridge of $name is not $tag: it prints $printed"
	notes >dist/NOTES.md
}

# The page comes last, so that it never announces an image that is missing.
publish() {
	[ -f dist/NOTES.md ] || fail "dist/ has no release: run 'cmd/release.sh build $tag' first"
	docker buildx build -f deploy/Dockerfile --platform linux/amd64,linux/arm64 -t "$1:$release" --push .
	{ echo "The image is \`$1:$release\`."; cat dist/NOTES.md; } >dist/PAGE.md
	gh release create "$tag" --verify-tag --title "Waybill $release" --notes-file dist/PAGE.md \
		dist/waybill-"$tag"-*.tar.gz dist/SHA256SUMS
}

case "${1:-} $#" in
'build 2' | 'publish 3') ;;
*) fail "use 'build TAG' or 'publish TAG IMAGE'" ;;
esac
tag=$2 release=${2#v}
check_tag
if [ "$1" = build ]; then build; else publish "$3"; fi
