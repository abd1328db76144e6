package amqp

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"
)

// encodeTable returns a table as JSON that keeps the types of its values:
//
//	{"tenant":"acme","retries":["int32",3],"tags":["array","a","b"]}
func encodeTable(table amqp.Table) (string, error) {
	if err := table.Validate(); err != nil {
		return "", fmt.Errorf("the headers: %w", err)
	}
	fields, err := encodeField(table)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return "", fmt.Errorf("the headers: %w", err)
	}
	if len(text) > maxHeaders {
		return "", fmt.Errorf("the headers have %d bytes: the limit is %d, so move data to the body",
			len(text), maxHeaders)
	}
	return string(text), nil
}

func encodeField(value any) (any, error) {
	switch value := value.(type) {
	case nil, bool:
		return value, nil
	case string:
		if utf8.ValidString(value) {
			return value, nil
		}
		return []any{"binary", []byte(value)}, nil
	case amqp.Table:
		fields := make(map[string]any, len(value))
		for key, field := range value {
			if len(key) > maxText || !utf8.ValidString(key) {
				return nil, fmt.Errorf("the header name %.40q is not valid text of at most %d bytes", key, maxText)
			}
			var err error
			if fields[key], err = encodeField(field); err != nil {
				return nil, err
			}
		}
		return fields, nil
	case []any:
		elements := []any{"array"}
		for _, element := range value {
			encoded, err := encodeField(element)
			if err != nil {
				return nil, err
			}
			elements = append(elements, encoded)
		}
		return elements, nil
	case time.Time:
		if year := value.Year(); year < 0 || year > 9999 { // as when a client has sent milliseconds
			return []any{"seconds", value.Unix()}, nil
		}
	}
	return []any{fmt.Sprintf("%T", value), value}, nil
}

// fieldTypes decode the types that JSON does not have, by name.
var fieldTypes = map[string]func(json.RawMessage) (any, error){
	"int": decodeAs[int], "int8": decodeAs[int8], "int16": decodeAs[int16],
	"int32": decodeAs[int32], "int64": decodeAs[int64],
	"uint8": decodeAs[uint8], "uint16": decodeAs[uint16], "uint32": decodeAs[uint32],
	"float32": decodeAs[float32], "float64": decodeAs[float64],
	"[]uint8": decodeAs[[]byte], "time.Time": decodeAs[time.Time], "amqp091.Decimal": decodeAs[amqp.Decimal],
	"seconds": func(text json.RawMessage) (any, error) {
		var seconds int64
		err := json.Unmarshal(text, &seconds)
		return time.Unix(seconds, 0), err
	},
	"binary": func(text json.RawMessage) (any, error) {
		var value []byte
		err := json.Unmarshal(text, &value)
		return string(value), err
	},
}

func decodeAs[T any](text json.RawMessage) (any, error) {
	var value T
	err := json.Unmarshal(text, &value)
	return value, err
}

// decodeField is the reverse of encodeField.
func decodeField(text json.RawMessage) (any, error) {
	var fields map[string]json.RawMessage
	var elements []json.RawMessage
	switch {
	case text[0] == '{':
		if err := json.Unmarshal(text, &fields); err != nil {
			return nil, err
		}
		table := make(amqp.Table, len(fields))
		for key, field := range fields {
			var err error
			if table[key], err = decodeField(field); err != nil {
				return nil, fmt.Errorf("header %s: %w", key, err)
			}
		}
		return table, nil
	case text[0] != '[':
		return decodeAs[any](text)
	}
	var name string
	if err := json.Unmarshal(text, &elements); err != nil || len(elements) == 0 {
		return nil, errors.Join(errors.New("the value has no type"), err)
	}
	if err := json.Unmarshal(elements[0], &name); err != nil {
		return nil, err
	}
	if decode := fieldTypes[name]; decode != nil && len(elements) == 2 {
		return decode(elements[1])
	}
	if name != "array" {
		return nil, fmt.Errorf("the value has the unknown type %q", name)
	}
	array := make([]any, len(elements)-1)
	for i, element := range elements[1:] {
		var err error
		if array[i], err = decodeField(element); err != nil {
			return nil, err
		}
	}
	return array, nil
}
