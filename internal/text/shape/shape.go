// Package shape finds the payloads that encoding/json would silently decode as zeros.
//
// Unknown keys and missing fields are both normal: a deploy adds or removes a field, and a subscriber only reads some.
// A renamed field looks exactly like one that was removed and another that was added. So [Check] only objects if nothing
// in the payload fits, or if a key is another spelling of a missing field. It only looks at the top level.
package shape

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// shape is what encoding/json sees of a struct.
type shape struct {
	names    map[string]bool   // of all its fields
	required []string          // the names of those that are neither pointers nor have omitempty or omitzero
	spelled  map[string]string // the required names, by their plain spelling
	private  bool              // it has data in an unexported field
	decodes  bool              // by a method of its own
}

var shapes sync.Map // by reflect.Type

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape)
	}
	s := &shape{names: map[string]bool{}, spelled: map[string]string{}}
	if target := pointedTo(t); target.Kind() == reflect.Struct {
		s.decodes = has[json.Unmarshaler](target) || has[encoding.TextUnmarshaler](target)
		s.addFields([]reflect.Type{target}, false)
	}
	shapes.Store(t, s)
	return s
}

// addFields adds the fields of the last struct in path, which is embedded in the ones before it.
func (s *shape) addFields(path []reflect.Type, optional bool) {
	t := path[len(path)-1]
	_, isProtobuf := reflect.PointerTo(t).MethodByName("ProtoReflect")
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		options := strings.Split(tag, ",")
		name, inner := options[0], pointedTo(field.Type)
		isEmbedded := field.Anonymous && inner.Kind() == reflect.Struct
		isOptional := optional || field.Type.Kind() == reflect.Pointer
		switch {
		case tag == "-", field.Name == "_":
		case isEmbedded && name == "":
			if !slices.Contains(path, inner) {
				s.addFields(append(path, inner), isOptional)
			}
		case !field.IsExported() && !isEmbedded:
			isBookkeeping := isProtobuf && field.Tag.Get("protobuf") == ""
			s.private = s.private || (field.Type.Size() > 0 && !isBookkeeping)
		default:
			if name == "" {
				name = field.Name
			}
			s.names[name] = true
			if !isOptional && !slices.Contains(options[1:], "omitempty") && !slices.Contains(options[1:], "omitzero") {
				s.required = append(s.required, name)
				s.spelled[string(appendPlain(nil, []byte(name)))] = name
			}
		}
	}
}

func pointedTo(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

func has[Method any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[Method]())
}

func (s *shape) isHidden() bool { return s.private && len(s.names) == 0 }

// CannotEncode reports whether t has data, and json.Marshal would write none of it.
func CannotEncode(t reflect.Type) bool {
	return shapeOf(t).isHidden() && !encodesItself(t)
}

// CannotDecode reports whether t has data, and json.Unmarshal would set none of it.
func CannotDecode(t reflect.Type) bool {
	s := shapeOf(t)
	return s.isHidden() && !s.decodes
}

// Check returns an error if a payload that json.Unmarshal has accepted for t was evidently not meant for it. The error
// doesn't quote the payload, because keys can be private data too.
func Check(payload []byte, t reflect.Type) error {
	s := shapeOf(t)
	if s.isHidden() && !s.decodes {
		return errors.New("none of the type's fields is exported: export them, or add an UnmarshalJSON method")
	}
	if s.decodes || len(s.required) == 0 {
		return nil
	}
	if t.Kind() == reflect.Struct && string(bytes.TrimSpace(payload)) == "null" {
		return fmt.Errorf("the payload is null: send an object with fields such as %q", s.required[0])
	}
	hasKeys, fits := false, false
	for key := range keys(payload) {
		hasKeys = true
		if s.names[string(key)] {
			fits = true
			continue
		}
		var buffer [64]byte
		switch name, isSimilar := s.spelled[string(appendPlain(buffer[:0], key))]; {
		case !isSimilar:
		case strings.EqualFold(name, string(key)):
			fits = true
		case !s.knows(key) && !hasKey(payload, name):
			return fmt.Errorf("the payload lacks the field %q, but has it with other underscores or hyphens: "+
				"correct the sender, or put its spelling in the field's json tag", name)
		}
	}
	if hasKeys && !fits && !slices.ContainsFunc(slices.Collect(keys(payload)), s.knows) {
		return fmt.Errorf("none of the payload's keys is a field of the type, such as %q: correct the sender or the "+
			"json tags, or add omitempty to the fields that may be missing", s.required[0])
	}
	return nil
}

// knows ignores case, as encoding/json does.
func (s *shape) knows(key []byte) bool {
	for name := range s.names {
		if strings.EqualFold(name, string(key)) {
			return true
		}
	}
	return false
}

func hasKey(payload []byte, name string) bool {
	for key := range keys(payload) {
		if strings.EqualFold(name, string(key)) {
			return true
		}
	}
	return false
}

// appendPlain spells order_id, order-id and OrderID in the same way. It keeps a leading underscore, because _id and id
// are usually different things.
func appendPlain(plain, name []byte) []byte {
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if i == 0 || (c != '_' && c != '-') {
			plain = append(plain, c)
		}
	}
	return plain
}

// keys returns the keys of a valid JSON object. Decoding it into a map would double the time that decoding takes.
func keys(object []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		depth, start, end := 0, 0, 0 // start and end are the quotes of the latest string
		for i := 0; i < len(object); i++ {
			switch object[i] {
			case '{':
				depth++
			case '}':
				depth--
			case '"':
				for start, i = i, i+1; object[i] != '"'; i++ {
					if object[i] == '\\' {
						i++
					}
				}
				end = i
			case ':':
				if depth == 1 && !yield(unquote(object[start:end+1])) {
					return
				}
			}
		}
	}
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // it is valid
	return []byte(text)
}
