package declare

import (
	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
)

const renamedFrom = "renamed_from"

// rename is a former key of a receiver.
type rename struct {
	former, key string
	section     *section
}

// readRenames reads one former key, or a list of them.
func (s *section) readRenames(key string) {
	var keys []string
	if s.has(renamedFrom) && s.fields[renamedFrom].value.Kind == yaml.SequenceNode {
		keys = s.list(renamedFrom)
	} else if former := s.text(renamedFrom); former != "" {
		keys = []string{former}
	}
	for _, former := range keys {
		if former == "" {
			s.fail(renamedFrom, "a key is empty: remove it")
		}
		s.check(renamedFrom, waybill.Receiver{Key: former})
		s.renames = append(s.renames, rename{former, key, s})
	}
}

// checkRenames refuses former keys that are in use. lines has the line of each key of the file.
func (f *file) checkRenames(lines map[string]int) {
	for _, r := range f.renames {
		if line, used := lines[r.former]; used {
			r.section.fail(renamedFrom, "line %d also has the key %s: a key belongs to one receiver", line, quote(r.former))
		} else if f.reg.Receiver(r.former) != nil {
			r.section.fail(renamedFrom, "the program already has the key %s: a key belongs to one receiver", quote(r.former))
		}
		lines[r.former] = r.section.fields[renamedFrom].line
	}
}
