package problem

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

func TestOnlyABacklogThatIsInTheWayIsNamed(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, c := range []struct {
		name    string
		change  func(s *read.State, light, bulk *read.Receiver)
		isNamed bool
	}{
		{"a small receiver", func(*read.State, *read.Receiver, *read.Receiver) {}, true},
		{"two similar backlogs", func(_ *read.State, light, _ *read.Receiver) { light.Due, light.Ready = 2000, 2000 }, false},
		{"another lane", func(_ *read.State, _, bulk *read.Receiver) { bulk.Lane = "other" }, false},
		{"a paused backlog", func(_ *read.State, _, bulk *read.Receiver) { bulk.Pause = &store.Pause{} }, false},
		{"a limited backlog", func(_ *read.State, _, bulk *read.Receiver) { bulk.Waits.Reason = flow.Rate }, false},
		{"a backlog that doesn't run", func(_ *read.State, _, bulk *read.Receiver) { bulk.Running = 0 }, false},
		{"a newer backlog", func(_ *read.State, light, _ *read.Receiver) { light.WaitsSince = now.Add(-time.Hour) }, false},
		{"a former name", func(s *read.State, _, _ *read.Receiver) { s.Renames = read.Renames{"index": "mail"} }, false},
		{"a concurrency that waits in the queue", func(_ *read.State, light, _ *read.Receiver) {
			light.Waits.Reason, light.Queued = flow.Concurrency, 2
		}, true},
		{"a concurrency that runs", func(_ *read.State, light, _ *read.Receiver) {
			light.Waits.Reason, light.Running = flow.Concurrency, 2
		}, false},
		{"a rate", func(_ *read.State, light, _ *read.Receiver) { light.Waits.Reason, light.Queued = flow.Rate, 2 }, false},
	} {
		since := now.Add(-10 * time.Minute)
		light := &read.Receiver{Key: "mail", Name: "mail", Lane: "default", Due: 250, Ready: 250, WaitsSince: since}
		bulk := &read.Receiver{Key: "index", Name: "index", Lane: "default", Due: 5000, Ready: 5000, WaitsSince: since, Running: 9}
		s := &read.State{}
		s.At, s.Receivers = now, []*read.Receiver{bulk, light}
		c.change(s, light, bulk)
		found := adviseOwnLane(s, Finding{Lane: light.Lane}, light)
		isNamed := strings.Contains(strings.Join(found.Details, " "), "mail is waiting behind index")
		if isNamed != c.isNamed || strings.Contains(found.Remedy.Advice, "its own lane") != c.isNamed {
			t.Errorf("%s: the finding is %+v, want the backlog named: %t", c.name, found, c.isNamed)
		}
	}
}

func TestAHintDoesNotRepeatTheBacklogThatAProblemNames(t *testing.T) {
	t.Parallel()
	s := &read.State{}
	s.At = time.Now()
	since := s.At.Add(-10 * time.Minute)
	light := &read.Receiver{Key: "mail", Name: "mail", Lane: "default", Due: 250, Ready: 250, Waiting: 250, WaitsSince: since}
	bulk := &read.Receiver{Key: "index", Name: "index", Lane: "default", Due: 5000, Ready: 5000, Waiting: 5000, WaitsSince: since, Running: 9}
	s.Receivers = []*read.Receiver{bulk, light}
	s.Processes = []store.Process{{Kind: "worker", Lanes: []string{"default"}, Slots: 9, Running: 9}}
	if hints := (Verdict{}).laneHints(s); len(hints) != 1 {
		t.Errorf("without a problem, the hints are %q", hints)
	}
	late := Verdict{Causes: map[string]Finding{"mail": {Kind: Late}}}
	if hints := late.laneHints(s); len(hints) > 0 {
		t.Errorf("beside the problem, the hints are %q", hints)
	}
}
