// Package jsonvalue matches a value in a payload, as an operator searches for it.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// Has reports whether a payload has the value at a path of keys. It compares a number as the payload has it, and never
// matches an object, an array or null.
func Has(payload json.RawMessage, path []string, want string) bool {
	for _, key := range path {
		var object map[string]json.RawMessage
		var array []json.RawMessage
		if index, err := strconv.Atoi(key); err == nil && json.Unmarshal(payload, &array) == nil {
			if index < 0 { // from the end, as in PostgreSQL
				index += len(array)
			}
			if index < 0 || index >= len(array) {
				return false
			}
			payload = array[index]
		} else if json.Unmarshal(payload, &object) == nil {
			payload = object[key]
		} else {
			return false
		}
	}
	text := string(bytes.TrimSpace(payload))
	switch {
	case text == "", text == "null", text[0] == '{', text[0] == '[':
		return false
	case text[0] == '"' && json.Unmarshal(payload, &text) != nil:
		return false
	}
	return text == want
}
