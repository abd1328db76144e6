package problem

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

func TestOneHintNamesWhatAPoolerStillCosts(t *testing.T) {
	const poll, server, river = "--poll 200ms", "Asynq servers", "River"
	unwoken := store.QueueState{Unwoken: true}
	for name, c := range map[string]struct {
		relay, worker store.QueueState
		change        func(*read.State)
		want          string
	}{
		"a relay polls":          {relay: unwoken, want: poll},
		"the team has acted":     {},
		"just restarted":         {relay: unwoken, change: func(s *read.State) { s.Processes[0].StartedAt = noon }},
		"an Outbox":              {relay: unwoken, change: func(s *read.State) { s.Lanes[0].AsynqQueue = "default" }, want: server},
		"River's workers poll":   {worker: unwoken, want: river},
		"its relays and workers": {relay: unwoken, worker: unwoken, want: poll + river},
		"one direct worker": {worker: unwoken, change: func(s *read.State) {
			s.Processes = append(s.Processes, store.Process{ID: "direct", Kind: "worker", Lanes: []string{"default"}})
		}},
		"the relay wakes a worker": {worker: unwoken, change: func(s *read.State) {
			s.Processes[0].ID = phrase.ProcessName(s.Processes[1].ID) + ":relay"
		}},
		"one direct relay": {relay: unwoken, change: func(s *read.State) {
			s.Processes = append(s.Processes, store.Process{ID: "direct", Kind: "relay", Lanes: []string{"default"}})
		}},
	} {
		s, r := stateOfCRM(flow.Rules{})
		r.Tallies, s.Lanes = []store.Tally{{Minute: noon, Succeeded: 5}}, []*read.Lane{{Name: r.Lane, Relays: 1, Workers: 1}}
		s.Processes[0].Lanes, s.Processes[1].Lanes = []string{r.Lane}, []string{r.Lane}
		s.Processes[0].ID = "relay:1:aa"
		s.Reports = map[string]store.QueueState{s.Processes[0].ID: c.relay, s.Processes[1].ID: c.worker}
		if c.change != nil {
			c.change(s)
		}
		hints, got := Verdict{}.Hints(s), ""
		for _, remedy := range []string{poll, server, river} {
			if strings.Contains(strings.Join(hints, ""), remedy) {
				got += remedy
			}
		}
		if got != c.want || len(hints) != min(1, len(c.want)) {
			t.Errorf("%s: got %q, want one hint with %q", name, hints, c.want)
		}
	}
}
