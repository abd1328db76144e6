// Package badjson explains why JSON from another program does not fit.
package badjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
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

// Explain adds the field and the remedy to an error of decoding as t. Package json names no field for a wrong time.
// The result doesn't quote the payload's values or the keys of its maps, because it is logged.
func Explain(err error, payload []byte, t reflect.Type) error {
	whole := err.Error()
	path := find(payload, 16, func(part string) (fails, alike bool) {
		defer func() { _ = recover() }() // a method of the program may not expect a part of its value
		err := json.Unmarshal([]byte(part), reflect.New(t).Interface())
		return err != nil, fmt.Sprint(err) == whole
	})
	err = secrets.WithText(err, quotedValue.ReplaceAllString(whole, "$1$2"+secrets.Hidden))
	if _, isTime := errors.AsType[*time.ParseError](err); isTime {
		err = fmt.Errorf("write the time with its offset, as in 2030-01-31T12:00:00Z (in SQL, use timestamptz): %w", err)
	} else if IsTwice(payload) {
		err = fmt.Errorf("%s: %w", Twice, err)
	}
	if path != "" {
		err = fmt.Errorf("field %s: %w", strings.TrimPrefix(path, "."), err)
	}
	return err
}

// quotedValue matches the ways in which the standard library's decoders quote their input.
var quotedValue = regexp.MustCompile(`(unmarshal number )\S+|(invalid character )'.+?'|"(?:[^"\\]|\\.)*"`)

// find returns the path of the first member that also fails alone, as in .items[2].at, with * for the key of a map.
// The depth limits its cost.
func find(value []byte, depth int, try func(value string) (fails, alike bool)) string {
	failsAlike := func(value string) bool { _, alike := try(value); return alike }
	decoder := json.NewDecoder(bytes.NewReader(value))
	first, _ := decoder.Token()
	end := map[json.Token]string{json.Delim('{'): "}", json.Delim('['): "]"}[first]
	hasFaultyMember := end != "" && depth > 0 && json.Valid(value) && !failsAlike(fmt.Sprint(first)+end)
	for i := 0; hasFaultyMember && decoder.More(); i++ {
		start, step := "[", fmt.Sprintf("[%d]", i)
		if end == "}" {
			name, _ := decoder.Token()
			quoted, _ := json.Marshal(name)
			start, step = "{"+string(quoted)+":", fmt.Sprintf(".%.60s", name)
		}
		var member json.RawMessage
		if decoder.Decode(&member) != nil || !failsAlike(start+string(member)+end) {
			continue
		}
		if end == "}" {
			// A struct ignores an unknown key. A map decodes its value, or has already refused the key itself.
			inMap, _ := try(`{"0":` + string(member) + end)
			if badKey, _ := try(start + "null" + end); inMap || badKey {
				step = ".*"
			}
		}
		return step + find(member, depth-1, func(v string) (bool, bool) { return try(start + v + end) })
	}
	return ""
}
