package declare

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
)

// This file keeps the fields of format 1 (commit e0858d5) working.

// oldNames has the earlier names of fields.
var oldNames = map[string]string{"max": "cap", "queue_lease": "handoff_lease"}

// spelling returns the name that the file uses for a field.
func (s *section) spelling(name string) string {
	old := oldNames[name]
	if !s.hasOld(old) {
		return name
	}
	if s.has(name) {
		s.fail(old, "this is the earlier name of %s: remove one", name)
	}
	return old
}

func (s *section) hasOld(name string) bool {
	_, ok := s.fields[name]
	return ok
}

// dropEmpty removes a field with an empty list.
func (s *section) dropEmpty(name string) {
	if value := s.fields[name].value; value != nil && value.Kind == yaml.SequenceNode && len(value.Content) == 0 {
		delete(s.fields, name)
	}
}

// readOldFields reads heartbeat and site. It warns if the receiver does not run as they ask.
func (s *section) readOldFields(receiver waybill.Receiver) {
	if s.hasOld("heartbeat") && !s.boolean("heartbeat") && receiver.Lease > 0 && receiver.Timeout > receiver.Lease {
		s.warnIgnored("heartbeat", "a timeout that is longer than the lease always extends the lease")
	}
	if !s.hasOld("site") {
		return
	}
	switch site := s.text("site"); {
	case site == "": // text has reported it
	case site != "task" && site != "relay":
		s.fail("site", "%s is not task or relay", quote(site))
	case s.lanes[cmp.Or(receiver.Lane, waybill.DefaultLane)].InRelay != (site == "relay"):
		s.warnIgnored("site", "all receivers of a lane run in the same place: move this one to its own lane")
	}
}

func (s *section) warnIgnored(name, reason string) {
	s.warn("a setting of an earlier release is ignored", name, reason)
}

// applySites sets InRelay for lanes in which all receivers have site: relay, and adds them to
// names. It leaves out the lanes of the program and of other files.
func (f *file) applySites(receivers []*yaml.Node, names []string) []string {
	inRelay, onWorkers := map[string]bool{}, map[string]bool{}
	for _, item := range receivers {
		s := new(file).section(resolve(item), "") // readReceivers reports the mistakes
		if lane := cmp.Or(s.text("lane"), waybill.DefaultLane); s.text("site") == "relay" {
			inRelay[lane] = true
		} else {
			onWorkers[lane] = true
		}
	}
	declared, standard := f.reg.Lanes(), waybill.NewRegistry().Lanes()
	for lane := range inRelay {
		if onWorkers[lane] || len(f.reg.Receivers(lane)) > 0 || declared[lane] != standard[lane] {
			continue
		}
		options := f.lanes[lane]
		options.InRelay = true
		f.lanes[lane] = options
		if !slices.Contains(names, lane) {
			names = append(names, lane)
		}
	}
	return names
}
