package secrets

import (
	"html"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// decode returns a text without the escapes of URLs, JSON and HTML, in lower case. at has the
// place of each byte in the original text, and the length of that text.
func decode(text string) (decoded string, at []int) {
	plain := make([]byte, 0, len(text))
	at = make([]int, 0, len(text)+1)
	for i := 0; i < len(text); {
		char, length := next(text[i:])
		for _, c := range []byte(char) {
			switch {
			case c == '\\': // can be an escape
				continue
			case c == '+': // can be a space
				c = ' '
			case c >= 'A' && c <= 'Z':
				c += 'a' - 'A'
			}
			plain, at = append(plain, c), append(at, i)
		}
		i += length
	}
	return string(plain), append(at, len(text))
}

// next decodes the beginning of a text. length is what it takes in the text.
func next(text string) (char string, length int) {
	switch text[0] {
	case '%':
		at := 1
		for strings.HasPrefix(text[at:], "25") { // a percent sign that can belong to another escape
			if _, again := hex(text, at+2, 2); !again {
				break
			}
			at += 2
		}
		if c, ok := hex(text, at, 2); ok {
			return string([]byte{byte(c)}), at + 2
		}
	case '\\':
		first, ok := hex(text, 2, 4)
		if !ok || text[1] != 'u' {
			break
		}
		if second, ok := hex(text, 8, 4); ok && utf16.IsSurrogate(rune(first)) {
			return string(utf16.DecodeRune(rune(first), rune(second))), 12
		}
		return string(rune(first)), 6
	case '&':
		end := strings.IndexByte(text[:min(len(text), 8)], ';') + 1
		if c := html.UnescapeString(text[:end]); utf8.RuneCountInString(c) == 1 {
			return c, end
		}
	}
	return text[:1], 1
}

// hex reads digits at a place of the text.
func hex(text string, at, digits int) (value uint64, ok bool) {
	if len(text) < at+digits {
		return 0, false
	}
	value, err := strconv.ParseUint(text[at:at+digits], 16, 32)
	return value, err == nil
}
