package stored

import (
	"strings"
)

const maxTextLength = 2000

// CleanText returns text that every database can hold: valid UTF-8 without NUL, and at
// most 2,000 bytes. An error text that the database refused would fail a whole batch.
func CleanText(text string) string { return CleanTextWith(text, "") }

// CleanTextWith is CleanText for a text with a short ending, which it keeps if it has to cut the text.
func CleanTextWith(text, ending string) string {
	text = strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
	if room := maxTextLength - len(ending); len(text) > room {
		text = strings.ToValidUTF8(text[:max(0, room-len("…"))], "") + "…"
	}
	return text + ending
}
