package stored

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// EncodeBytes returns any bytes as the payload of an event, and their encoding.
// JSON stays as it is, so that operators can read it and search in it.
func EncodeBytes(data []byte) (payload json.RawMessage, encoding string) {
	switch {
	case !utf8.Valid(data):
		return EncodeBase64(data)
	case !json.Valid(data):
		payload, _ = json.Marshal(string(data))
		return payload, "text"
	}
	return data, "json"
}

// EncodeBase64 is like EncodeBytes, but always needs four bytes for three.
func EncodeBase64(data []byte) (payload json.RawMessage, encoding string) {
	payload = append(make([]byte, 0, base64.StdEncoding.EncodedLen(len(data))+2), '"')
	return append(base64.StdEncoding.AppendEncode(payload, data), '"'), "base64"
}

// DecodeBytes returns what EncodeBytes was given.
func DecodeBytes(payload json.RawMessage, encoding string) (data []byte, err error) {
	switch encoding {
	case "json":
		return payload, nil
	case "text":
		var text string
		err = json.Unmarshal(payload, &text)
		return []byte(text), err
	case "base64":
		var decoded []byte
		err = json.Unmarshal(payload, &decoded)
		return decoded, err
	}
	return nil, fmt.Errorf("the payload has the unknown encoding %q", encoding)
}
