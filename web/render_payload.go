package web

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill/internal/status/phrase"
)

// A page shows this much of a payload, and indents it to this depth.
const (
	shownPayload = 256 << 10
	shownDepth   = 20
)

// formatPayload changes only the spaces of JSON. It does not decode it, because that would round large numbers,
// and sort the fields.
func formatPayload(payload json.RawMessage) string {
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
