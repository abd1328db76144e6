// Package badjson explains why JSON from another program does not fit.
package badjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/text/secrets"
)

// Twice has the cause and the remedy for a value that IsTwice reports.
const Twice = "the JSON is encoded twice: if the driver encodes it, leave out json.dumps or JSON.stringify"

// IsTwice reports whether a value is a JSON string that holds a JSON object or array.
func IsTwice(value []byte) bool {
	var text string
	isString := bytes.HasPrefix(bytes.TrimSpace(value), []byte(`"`)) && json.Unmarshal(value, &text) == nil
	return isString && strings.IndexAny(strings.TrimSpace(text), "{[") == 0 && json.Valid([]byte(text))
}

// Explain adds the remedy to an error of decoding the payload. The result doesn't quote the payload's values, because it
// is logged.
func Explain(err error, payload []byte) error {
	err = secrets.WithText(err, quotedValue.ReplaceAllString(err.Error(), "$1$2"+secrets.Hidden))
	if _, isTime := errors.AsType[*time.ParseError](err); isTime {
		return fmt.Errorf("write the time with its offset, as in 2030-01-31T12:00:00Z (in SQL, use timestamptz): %w", err)
	} else if IsTwice(payload) {
		return fmt.Errorf("%s: %w", Twice, err)
	}
	return err
}

// quotedValue matches the ways in which the standard library's decoders quote their input.
var quotedValue = regexp.MustCompile(`(unmarshal number )\S+|(invalid character )'.+?'|"(?:[^"\\]|\\.)*"`)
