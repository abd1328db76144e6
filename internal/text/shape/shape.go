// Package shape finds the payloads that encoding/json would silently decode as zeros.
//
// Unknown keys and missing fields are both normal: a deploy adds or removes a field, and a subscriber only reads some.
// A renamed field looks exactly like one that was removed and another that was added. So [Check] only objects if nothing
// in the payload fits, or if a key is another spelling of a missing field. In nested objects it only looks for the
// latter, because a subscriber may well read a field that only some items of a list have.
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
	fields   map[string]reflect.Type // by their names
	required []string                // the names of those that are neither pointers nor have omitempty or omitzero
	spelled  map[string]string       // the required names, by their plain spelling
	private  bool                    // it has data in an unexported field
	decodes  bool                    // by a method of its own
	nests    bool                    // it is or contains a struct that encoding/json fills
}

var shapes sync.Map // by reflect.Type

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape)
	}
	s := &shape{fields: map[string]reflect.Type{}, spelled: map[string]string{}}
	target := pointedTo(t)
	s.decodes = has[json.Unmarshaler](target) || has[encoding.TextUnmarshaler](target)
	if target.Kind() == reflect.Struct {
		s.addFields([]reflect.Type{target}, false)
	}
	s.nests = !s.decodes && structIn(t) != nil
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
			if s.fields[name] == nil || len(path) == 1 { // its own fields hide embedded ones
				s.fields[name] = field.Type
			}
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

func (s *shape) isHidden() bool { return s.private && len(s.fields) == 0 }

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
	if !s.nests {
		return nil
	}
	if name := misspelled(payload, t, maxDepth); name != "" {
		return fmt.Errorf("the payload lacks the field %q, but has it with other underscores or hyphens: "+
			"correct the sender, or put its spelling in the field's json tag", name)
	}
	if len(s.required) == 0 {
		return nil
	}
	if t.Kind() == reflect.Struct && string(bytes.TrimSpace(payload)) == "null" {
		return fmt.Errorf("the payload is null: send an object with fields such as %q", s.required[0])
	}
	var err error
	for key := range members(payload) {
		if name, _ := s.field(key); name != "" {
			return nil
		}
		err = errNoField
	}
	if err != nil {
		return fmt.Errorf("%w, such as %q: correct the sender or the json tags, or add omitempty to the fields that may "+
			"be missing", err, s.required[0])
	}
	return nil
}

var errNoField = errors.New("none of the payload's keys is a field of the type")

// maxDepth bounds the time for a type that contains itself, because each level reads its part of the payload again.
const maxDepth = 32

// misspelled returns the path of a required field that value only has under another spelling, or "".
func misspelled(value []byte, t reflect.Type, depth int) string {
	s := shapeOf(t)
	if !s.nests || depth == 0 {
		return ""
	}
	t = pointedTo(t)
	for key, inner := range members(value) {
		if t.Kind() != reflect.Struct {
			if path := misspelled(inner, t.Elem(), depth-1); path != "" {
				return path
			}
			continue
		}
		var buffer [64]byte
		similar := s.spelled[string(appendPlain(buffer[:0], key))]
		isNested := inner[0] == '{' || inner[0] == '['
		if similar == "" && !isNested {
			continue
		}
		switch name, field := s.field(key); {
		case name == "" && similar != "" && !hasKey(value, similar):
			return similar
		case name != "" && isNested:
			if path := misspelled(inner, field, depth-1); path != "" {
				return name + "." + path
			}
		}
	}
	return ""
}

// field returns the field that a key fills, or "". It ignores case, as encoding/json does.
func (s *shape) field(key []byte) (string, reflect.Type) {
	if t := s.fields[string(key)]; t != nil {
		return string(key), t
	}
	for name, t := range s.fields {
		if strings.EqualFold(name, string(key)) {
			return name, t
		}
	}
	return "", nil
}

func hasKey(object []byte, name string) bool {
	for key := range members(object) {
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

// members returns the keys and values of a valid JSON object, or the items of an array without keys. Decoding it into a
// map would double the time that decoding takes.
func members(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		var key []byte
		depth, start := 0, 0 // of the current key or value
		for i := 0; i < len(text); i++ {
			switch c := text[i]; {
			case c == '"':
				for i++; text[i] != '"'; i++ {
					if text[i] == '\\' {
						i++
					}
				}
			case c == '{' || c == '[':
				if depth++; depth == 1 {
					start = i + 1
				}
			case depth > 1 && (c == '}' || c == ']'):
				depth--
			case depth == 1 && c == ':':
				key, start = unquote(bytes.TrimSpace(text[start:i])), i+1
			case depth == 1 && (c == ',' || c == '}' || c == ']'):
				if value := bytes.TrimSpace(text[start:i]); len(value) > 0 && !yield(key, value) {
					return
				}
				start = i + 1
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
