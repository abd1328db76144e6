package stored

import (
	"strings"
)

const maxTextLength = 2000

// CleanText returns text that every database can hold: valid UTF-8 without NUL, and at
// most 2,000 bytes. An error text that the database refused would fail a whole batch.
func CleanText(text string) string {
	text = strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
	if len(text) <= maxTextLength {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextLength-len("…")], "") + "…"
}
