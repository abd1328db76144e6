// Package escape keeps names, errors and other foreign text from acting on their destination.
// It has one function for each destination. Pages need none, because html/template escapes them.
package escape

import (
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// visible reports whether a terminal shows all of the text, on one line and in its order.
func visible(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) })
}

// Terminal writes invisible characters as Go does, and then puts the text in quotes. It changes
// no visible character, so a command in the text stays the same.
func Terminal(text string) string {
	if visible(text) {
		return text
	}
	var out strings.Builder
	for char := range strings.SplitSeq(text, "") {
		if !visible(char) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		out.WriteString(char)
	}
	return `"` + out.String() + `"`
}

var plainWord = regexp.MustCompile(`^[\w.:/@%+,][\w.:/@%+=,-]*$`)

// Shell returns text as one word of a POSIX shell, in visible characters. The word never contains
// what begins a command in a message: two ampersands, or a backtick before a letter.
func Shell(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	var out strings.Builder
	for char := range strings.SplitSeq(text, "") {
		switch {
		case strings.Contains("'\\`&", char): // fish also reads a backslash inside quotes
			out.WriteString(`'\` + char + `'`)
		case char == "\n": // a substitution would remove it
			out.WriteString(`'$'\n''`)
		case !visible(char):
			out.WriteString(`'"$(printf '`)
			for _, c := range []byte(char) {
				fmt.Fprintf(&out, `\%03o`, c)
			}
			out.WriteString(`')"'`)
		default:
			out.WriteString(char)
		}
	}
	return "'" + out.String() + "'"
}

// Header percent-encodes what the value of an HTTP header cannot contain, and the percent sign.
// url.PathUnescape returns the original text.
func Header(text string) string {
	var out strings.Builder
	for i := range len(text) {
		switch c := text[i]; {
		case c > ' ' && c < 0x7f && c != '%', c == ' ' && i > 0 && i < len(text)-1:
			out.WriteByte(c)
		default:
			fmt.Fprintf(&out, "%%%02X", c)
		}
	}
	return out.String()
}

// JSON escapes the invisible characters that an encoder has left. They are inside strings, so the
// value stays the same.
func JSON(encoded []byte) []byte {
	out := make([]byte, 0, len(encoded))
	for _, c := range string(encoded) {
		if unicode.IsPrint(c) || c == '\n' {
			out = utf8.AppendRune(out, c)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, c) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// Log returns the writer for a handler of log/slog. The handlers leave some control characters.
func Log(out io.Writer) io.Writer { return logWriter{out} }

type logWriter struct{ out io.Writer }

func (w logWriter) Write(line []byte) (int, error) {
	if _, err := w.out.Write(JSON(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}
