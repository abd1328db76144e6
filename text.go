package waybill

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxNameLength limits names and keys, in bytes.
const maxNameLength = 255

// checkName refuses text that cannot be a name in every database and queue.
func checkName(what, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the %s is empty", what)
	case len(name) > maxNameLength:
		return fmt.Errorf("the %s %.40q… has %d bytes: the limit is %d, so shorten it", what, name, len(name), maxNameLength)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("the %s %q has control characters or is not UTF-8", what, name)
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("the %s %q begins or ends with white space", what, name)
	}
	return nil
}

func checkOptional(what, name string) error {
	if name == "" {
		return nil
	}
	return checkName(what, name)
}

func checkEventName(name string) error {
	if name == "*" {
		return fmt.Errorf(`"*" means every event and cannot be the name of one`)
	}
	return checkName("event name", name)
}

// storable reports whether every database can hold the text.
func storable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsRune(text, 0)
}

// cut makes text storable, with at most length bytes.
func cut(text string, length int) string {
	text = strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
	if len(text) <= length {
		return text
	}
	return strings.ToValidUTF8(text[:length-len("…")], "") + "…"
}
