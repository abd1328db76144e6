package textfile

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// The result is UTF-8, however the input arrives.
func FuzzLines(f *testing.F) {
	const text = "\uFEFFa ü\r\n\n📦\rb\n"
	mutate.Fuzz(f, 1000, []string{text, asUTF16(binary.LittleEndian, text), asUTF16(binary.BigEndian, text)}, func(t *testing.T, data string) {
		got, err := numbered(strings.NewReader(data), 100)
		if !utf8.ValidString(got) || strings.ContainsAny(got, "\x00\n") {
			t.Errorf("the lines are %q", got)
		}
		slow, slowErr := numbered(iotest.OneByteReader(strings.NewReader(data)), 100)
		if slow != got || fmt.Sprint(slowErr) != fmt.Sprint(err) {
			t.Errorf("byte by byte: %q, %v; at once: %q, %v", slow, slowErr, got, err)
		}
	})
}
