package ops

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
)

// Limit restricts the runs of a receiver or a key. A field that is zero sets no limit.
type Limit struct {
	Concurrency int     `json:"concurrency,omitempty"`
	Rate        float64 `json:"rate_per_second,omitempty"`
	Burst       int     `json:"burst,omitempty"` // defaults to one second of the rate, and at least 1
}

// String returns a text such as "rate 20/s, concurrency 4", or "none".
func (l Limit) String() string {
	var parts []string
	if l.Rate > 0 {
		parts = append(parts, "rate "+rateText(l.Rate))
		if l.Burst > 0 {
			parts = append(parts, fmt.Sprint("burst ", l.Burst))
		}
	}
	if l.Concurrency > 0 {
		parts = append(parts, fmt.Sprint("concurrency ", l.Concurrency))
	}
	return listOr(parts, "none")
}

func listOr(parts []string, empty string) string {
	if len(parts) == 0 {
		return empty
	}
	return strings.Join(parts, ", ")
}

// rateText uses the shortest unit with a whole number of runs, or else with at least one.
func rateText(perSecond float64) string {
	text := ""
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"s", time.Second}, {"m", time.Minute}, {"h", time.Hour}, {"d", 24 * time.Hour}} {
		runs := perSecond * unit.length.Seconds()
		if whole := math.Round(runs); math.Abs(runs-whole) <= runs*1e-12 {
			return fmt.Sprintf("%.0f/%s", whole, unit.name)
		}
		if text == "" && (runs >= 1 || unit.name == "d") {
			text = fmt.Sprintf("%.7g/%s", runs, unit.name)
		}
	}
	return text
}

// Flow is the order and the limits of a receiver.
type Flow struct {
	Keyed      bool  `json:"keyed,omitempty"` // its deliveries have keys
	Ordered    bool  `json:"ordered,omitempty"`
	SkipFailed bool  `json:"skip_failed,omitempty"`
	Limit      Limit `json:"limit,omitzero"`
	PerKey     Limit `json:"per_key,omitzero"`
}

// flowOf returns nil for a receiver without rules.
func flowOf(rules flow.Rules) *Flow {
	if rules == (flow.Rules{}) {
		return nil
	}
	return &Flow{
		Keyed: rules.Keyed, Ordered: rules.Ordered, SkipFailed: rules.SkipFailed,
		Limit: Limit(rules.Limit), PerKey: Limit(rules.PerKey),
	}
}

// String returns a text such as "ordered; rate 20/s; per key: rate 5/s".
func (f Flow) String() string {
	var parts []string
	switch {
	case f.SkipFailed:
		parts = append(parts, "ordered, skips failed")
	case f.Ordered:
		parts = append(parts, "ordered")
	case f.Keyed:
		parts = append(parts, "keys take turns")
	}
	if f.Limit != (Limit{}) {
		parts = append(parts, f.Limit.String())
	}
	if f.PerKey != (Limit{}) {
		parts = append(parts, "per key: "+f.PerKey.String())
	}
	return strings.Join(parts, "; ")
}

// readFlows returns the states of the receivers with rules or turns, by key. Until a relay has
// written the declared rules, it adds those of this program.
func (r *Report) readFlows(ctx context.Context) (map[string]*flow.State, error) {
	states := map[string]*flow.State{}
	all, err := r.driver.Flows(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		states[all[i].Receiver] = &all[i]
	}
	for _, receiver := range r.registry.Receivers("") {
		state := cmp.Or(states[receiver.Key], &flow.State{Receiver: receiver.Key})
		rules := flow.Declared(receiver)
		written := slices.ContainsFunc(r.Processes, func(p Process) bool {
			return p.Queue != nil && p.Queue.Flow && slices.Contains(p.Queue.Receivers, receiver.Key)
		})
		if written || state.Declared != (flow.Rules{}) || rules == (flow.Rules{}) {
			continue
		}
		states[receiver.Key] = state
		state.Declared, state.Rules = rules, rules
		for _, setting := range state.Settings {
			switch setting.Scope {
			case flow.Receiver:
				state.Rules.Limit = setting.Over(rules.Limit)
			case flow.EachKey:
				state.Rules.PerKey = setting.Over(rules.PerKey)
			}
		}
	}
	return states, nil
}

// keyName names a key in a sentence.
func keyName(target string) string { return "key " + Brief(target) }
