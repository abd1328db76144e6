// Package advice lets tests compare the commands that Waybill suggests, although each store has a random fingerprint.
package advice

import (
	"regexp"

	"github.com/google/go-cmp/cmp"
)

var fingerprint = regexp.MustCompile(` --fingerprint [^aeiou ]{6}\b`)

// Plain removes the fingerprints from a text.
func Plain(text string) string { return fingerprint.ReplaceAllString(text, "") }

// IgnoreFingerprints applies Plain to all strings in a comparison.
var IgnoreFingerprints = cmp.Comparer(func(a, b string) bool { return Plain(a) == Plain(b) })
