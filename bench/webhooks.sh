#!/bin/sh
# Writes the 329 payloads of the npm package @octokit/webhooks-examples (MIT) to a JSON Lines file.
set -eu
out=${1:?name the file to write}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
(
	cd "$work"
	npm pack --loglevel error @octokit/webhooks-examples@7.6.1 >/dev/null
	tar xzf ./*.tgz
	jq -c '.[].examples[]' package/api.github.com/index.json >payloads
)
mv "$work/payloads" "$out"
