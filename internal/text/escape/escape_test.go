package escape

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

var texts = []string{
	"", "crm.notify", "it's $(echo ran)", "`echo ran`", `a\`, `a\'; echo ran; '`, `"$HOME"`, "a && bridge b", "two  spaces", " a ",
	"~", "=ls", "*", "{a,b}", "!!", "#", "-n", "100%s", "größe", "日本", "a\u00a0b", "\u202eabc", "\x1b[2J", "\u009b2J", "\x7f",
	"a\tb\r", "a\nb\n", "\xff", "\U000e0041",
}

func TestTextStaysText(t *testing.T) {
	t.Parallel()
	for _, text := range texts {
		if got := Terminal(text); !visible(got) || (visible(text) && got != text) {
			t.Errorf("a terminal gets %q as %q", text, got)
		}
		if got, err := url.PathUnescape(strings.TrimSpace(Header(text))); err != nil || got != text || !visible(Header(text)) {
			t.Errorf("a header has %q as %q, %v", text, Header(text), err)
		}
		var line bytes.Buffer
		var read struct{ Text string }
		slog.New(slog.NewJSONHandler(Log(&line), nil)).Info("failed", "text", text)
		err := json.Unmarshal(line.Bytes(), &read)
		if err != nil || read.Text != strings.ToValidUTF8(text, "\uFFFD") || !visible(strings.TrimSuffix(line.String(), "\n")) {
			t.Errorf("a log has %q as %q, %v", text, line.String(), err)
		}
	}
}
