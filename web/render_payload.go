package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"html/template"
	"regexp"
	"strings"

	"github.com/waybill-go/waybill/internal/status/phrase"
)

// A page shows this much of a payload, indents it to this depth, and colours it up to this size.
const (
	shownPayload    = 256 << 10
	shownDepth      = 20
	colouredPayload = 32 << 10
)

// jsonToken matches the name of a field with its colon, a string, or another value.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*":?|[-+.\w]+`)

// formatPayload changes only the spaces of JSON. It does not decode it, because that would round large numbers,
// and sort the fields.
func formatPayload(payload json.RawMessage) template.HTML {
	text := indented(payload)
	if len(payload) > colouredPayload {
		return template.HTML(html.EscapeString(text))
	}
	var out strings.Builder
	written := 0
	for _, at := range jsonToken.FindAllStringIndex(text, -1) {
		token := text[at[0]:at[1]]
		class := "json-value"
		if strings.HasSuffix(token, ":") {
			class = "json-name"
		} else if strings.HasPrefix(token, `"`) {
			class = "json-text"
		}
		out.WriteString(html.EscapeString(text[written:at[0]]))
		out.WriteString(`<span class="` + class + `">` + html.EscapeString(token) + `</span>`)
		written = at[1]
	}
	out.WriteString(html.EscapeString(text[written:]))
	return template.HTML(out.String())
}

func indented(payload json.RawMessage) string {
	if len(payload) > shownPayload {
		return fmt.Sprintf("%s…\n\nThese are the first %d kB of %s.",
			payload[:shownPayload], shownPayload>>10, phrase.Bytes(int64(len(payload))))
	}
	depth, deepest := 0, 0
	for _, c := range payload {
		switch c {
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			depth--
		}
	}
	var out bytes.Buffer
	if deepest > shownDepth || json.Indent(&out, payload, "", "  ") != nil {
		return string(payload)
	}
	return out.String()
}
