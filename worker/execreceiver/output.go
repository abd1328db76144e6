package execreceiver

import (
	"strings"
	"unicode"

	"github.com/waybill-go/waybill/internal/text/secrets"
)

const (
	keptOutput  = 8 << 10 // bytes of each output that are kept while a program writes
	shownOutput = 1500    // bytes of it in an error or a log line
)

// tail keeps the end of an output.
type tail struct {
	hide *secrets.Secrets
	kept []byte
	cut  bool // more was written
}

func (t *tail) Write(p []byte) (int, error) {
	limit := keptOutput + t.hide.Longest()
	t.kept = append(t.kept, p[max(0, len(p)-limit):]...)
	excess := len(t.kept) - limit
	if excess > 0 {
		t.kept = append(t.kept[:0], t.kept[excess:]...)
	}
	t.cut = t.cut || excess > 0 || len(p) > limit
	return len(p), nil
}

// text returns the end of the output as valid text without secrets and control characters.
func (t *tail) text() string {
	text := t.hide.Hide(string(t.kept))
	cut := t.cut
	if cut { // the cut can be inside a secret
		text = text[min(t.hide.Longest(), len(text)):]
	}
	text = strings.TrimSpace(strings.Map(printable, strings.ToValidUTF8(text, "\uFFFD")))
	if len(text) > shownOutput {
		text = text[len(text)-shownOutput:]
		cut = true
	}
	if cut {
		text = "…" + strings.TrimLeft(strings.ToValidUTF8(text, ""), "\uFFFD \n\t")
	}
	return text
}

// printable removes control characters, except new lines and tabs.
func printable(c rune) rune {
	if unicode.IsControl(c) && c != '\n' && c != '\t' {
		return -1
	}
	return c
}
