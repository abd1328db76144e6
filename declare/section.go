package declare

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// section is one mapping of the file. take returns one field, and finish reports the unknown fields.
//
// Decoding into structs would stop at the first mistake, and would not know the line of a value that the
// registry refuses. So the code asks a section for each field, and the section collects the mistakes and goes
// on with a zero value. The fields that were asked for are the known ones, so no second list of them exists.
type section struct {
	*file
	node   *yaml.Node // nil if it is not a mapping
	path   string     // prefix of field names in errors
	fields map[string]field
	names  []string // of the fields, in order
	known  []string // the names that the program has asked for
}

type field struct {
	line  int
	value *yaml.Node
}

func (f *file) section(node *yaml.Node, path string) *section {
	s := &section{file: f, path: path, fields: map[string]field{}}
	if node.Kind != yaml.MappingNode {
		if name, inner := strings.CutSuffix(path, "."); inner {
			path = name + ": "
		}
		f.fail(node.Line, "%sthis has no fields: write each as name: value", path)
		return s
	}
	s.node = node
	for i := 0; i+1 < len(node.Content); i += 2 {
		name := resolve(node.Content[i])
		if name.Kind != yaml.ScalarNode {
			f.fail(name.Line, "%sthe name of a field is a list or a mapping: use text", path)
			continue
		}
		if first, ok := s.fields[name.Value]; ok {
			f.fail(name.Line, "%s%s: line %d has the same field: remove one", path, quote(name.Value), first.line)
			continue
		}
		s.fields[name.Value] = field{line: name.Line, value: resolve(node.Content[i+1])}
		s.names = append(s.names, name.Value)
		s.checkSyntax(name.Value, s.fields[name.Value].value)
	}
	s.merge()
	return s
}

// merge replaces << by the fields that it refers to. Own fields win, then those of earlier mappings.
func (s *section) merge() {
	const key = "<<"
	merged, ok := s.fields[key]
	if !ok {
		return
	}
	s.names = slices.DeleteFunc(s.names, func(name string) bool { return name == key })
	sources := []*yaml.Node{merged.value}
	if merged.value.Kind == yaml.SequenceNode {
		sources = merged.value.Content
	}
	for _, source := range sources {
		source = resolve(source)
		if source.Kind != yaml.MappingNode {
			s.fail(key, "this has no fields: refer to an anchor, as in <<: *defaults")
			continue
		}
		from := s.section(source, s.path) // parseWithinLimits has refused an anchor that contains itself
		for _, name := range from.names {
			if _, has := s.fields[name]; !has {
				s.fields[name] = from.fields[name]
				s.names = append(s.names, name)
			}
		}
	}
}

// maxKnown is more than the fields of any section. Only lanes, headers and variables have more
// names, and none of those is unknown.
const maxKnown = 100

func (s *section) has(name string) bool {
	if len(s.known) < maxKnown && !slices.Contains(s.known, name) {
		s.known = append(s.known, name)
	}
	_, ok := s.fields[name]
	return ok
}

// take returns the value of a field, or nil if it is absent. A field without a value is
// a mistake.
func (s *section) take(name string) *yaml.Node {
	if !s.has(name) {
		return nil
	}
	f := s.fields[name]
	if isNull(f.value) {
		s.fail(name, "this field has no value: add one, or remove the field")
		return nil
	}
	return f.value
}

// line returns the line of a field, or that of the section if it doesn't have the field.
func (s *section) line(name string) int {
	if f, ok := s.fields[name]; ok {
		return f.line
	} else if s.node != nil {
		return s.node.Line
	}
	return 1
}

// fail reports a mistake in a field.
func (s *section) fail(name, format string, args ...any) {
	s.file.fail(s.line(name), "%s%s: %s", s.path, quote(name), fmt.Sprintf(format, args...))
}

// eachNamed reads a field that has a section for each name, such as lanes.
func (s *section) eachNamed(field, kind string, read func(s *section, name string)) {
	node := s.take(field)
	if node == nil {
		return
	}
	all := s.section(node, field+": ")
	for _, name := range all.names {
		if value := all.take(name); value != nil {
			one := s.section(value, fmt.Sprintf("%s %.60q: ", kind, name))
			read(one, name)
			one.finish()
		}
	}
}

// items returns the sections in a list, such as schedules. Errors name each by its field title, or else by its position.
func (s *section) items(field, kind, title string) iter.Seq[*section] {
	return func(yield func(*section) bool) {
		list := s.take(field)
		if list == nil {
			return
		}
		if list.Kind != yaml.SequenceNode {
			s.fail(field, "this is not a list: begin each %s with a dash", kind)
			return
		}
		for i, node := range list.Content {
			item := s.section(resolve(node), fmt.Sprintf("%s %d: ", kind, i+1))
			if name := item.fields[title].value; name != nil && name.Value != "" {
				item.path = fmt.Sprintf("%s %.60q: ", kind, name.Value)
			}
			if s.hasEnough() || (item.node != nil && !yield(item)) {
				return
			}
		}
	}
}

// finish reports unknown fields.
func (s *section) finish() {
	for _, name := range s.names {
		if !slices.Contains(s.known, name) {
			s.fail(name, "unknown field: use one of %s", strings.Join(s.known, ", "))
		}
	}
}

// scalar returns the text of a field as it is in the file.
func (s *section) scalar(name string) (string, bool) {
	node := s.take(name)
	if node == nil {
		return "", false
	}
	if node.Kind != yaml.ScalarNode {
		s.fail(name, "this is a list or a mapping: use one value")
		return "", false
	}
	return node.Value, true
}

func (s *section) text(name string) string {
	text, ok := s.scalar(name)
	if ok && text == "" {
		s.fail(name, "this field is empty: add a value, or remove the field")
	}
	if name == "url" { // its variables are inserted later
		return text
	}
	return s.literal(name, text)
}

// valueOf reads a field with a reader of package parse. ok is false if it is absent or wrong.
func valueOf[T any](s *section, name string, read func(string) (T, error)) (value T, ok bool) {
	text, ok := s.scalar(name)
	if !ok {
		return value, false
	}
	value, err := read(text)
	if err != nil && reference.MatchString(text) {
		s.fail(name, "%s: %s", quote(text), whereVariables)
	} else if err != nil {
		s.fail(name, "%s: %v", quote(text), err)
	}
	return value, err == nil
}

// duration refuses 0, which would select the default. Only the default of delay is 0.
func (s *section) duration(name string) time.Duration {
	d, ok := valueOf(s, name, parse.Duration)
	if ok && (d < 0 || (d == 0 && name != "delay")) {
		s.fail(name, "%s is not positive: use a longer time, or remove the field", quote(s.fields[name].value.Value))
		return 0
	}
	return d
}

func (s *section) count(name string) int {
	n, ok := valueOf(s, name, parse.Int)
	if ok && n < 1 {
		s.fail(name, "%d is not a whole number above 0", n)
		return 0
	}
	return n
}

func (s *section) boolean(name string) bool {
	value, _ := valueOf(s, name, parse.Bool)
	return value
}

// list returns a field that is a list of single values.
func (s *section) list(name string) []string {
	node := s.take(name)
	if node == nil {
		return nil
	}
	if node.Kind != yaml.SequenceNode || len(node.Content) == 0 {
		s.fail(name, "use a list with at least one value, as in [a, b]")
		return nil
	}
	list := make([]string, len(node.Content))
	for i, item := range node.Content {
		item = resolve(item)
		if item.Kind != yaml.ScalarNode || isNull(item) {
			s.fail(name, "item %d is not a single value", i+1)
		}
		s.checkSyntax(name, item)
		list[i] = item.Value
	}
	return list
}

// quote adds quotes if the text is empty, long or has special characters.
func quote(text string) string {
	quoted := fmt.Sprintf("%.60q", text)
	if quoted == `"`+text+`"` && text != "" {
		return text
	}
	return quoted
}
