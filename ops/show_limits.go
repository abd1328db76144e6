package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/limit"
	"github.com/waybill-go/waybill/store"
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
	Latest     bool  `json:"latest,omitempty"`
}

// flowOf returns nil for a receiver without rules.
func flowOf(rules flow.Rules) *Flow {
	if rules == (flow.Rules{}) {
		return nil
	}
	return &Flow{
		Keyed: rules.Keyed, Ordered: rules.Ordered, SkipFailed: rules.SkipFailed, Latest: rules.Latest,
		Limit: Limit(rules.Limit), PerKey: Limit(rules.PerKey),
	}
}

// String returns a text such as "ordered; rate 20/s; per key: rate 5/s".
func (f Flow) String() string {
	var parts []string
	switch {
	case f.Latest:
		parts = append(parts, "ordered, only the latest")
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

// LimitValues are an operator's values. Zero lifts a limit, or selects the default burst.
type LimitValues struct {
	Concurrency *int     `json:"concurrency,omitempty"`
	Rate        *float64 `json:"rate_per_second,omitempty"`
	Burst       *int     `json:"burst,omitempty"`
}

// String returns a text such as "rate 20/s, concurrency none".
func (v LimitValues) String() string {
	var parts []string
	add := func(name string, lifted bool, text string) {
		if lifted {
			text = "none"
		}
		parts = append(parts, name+" "+text)
	}
	if v.Rate != nil {
		add("rate", *v.Rate == 0, rateText(*v.Rate))
	}
	if v.Burst != nil && *v.Burst > 0 {
		add("burst", false, fmt.Sprint(*v.Burst))
	}
	if v.Concurrency != nil {
		add("concurrency", *v.Concurrency == 0, fmt.Sprint(*v.Concurrency))
	}
	return listOr(parts, "the default burst")
}

// LimitState is one limit of a receiver: that of all its deliveries, of each key, or of one key.
type LimitState struct {
	Receiver string       `json:"receiver"`
	Scope    string       `json:"scope"`             // receiver, each_key or key
	Target   string       `json:"target,omitempty"`  // the key
	Ordered  bool         `json:"ordered,omitempty"` // a key runs one delivery at a time
	InForce  Limit        `json:"in_force"`
	Declared Limit        `json:"declared"`
	Set      *LimitValues `json:"set"` // null unless an operator has replaced declared values
	By       string       `json:"by,omitempty"`
	Since    time.Time    `json:"since,omitzero"`
	Pause    *KeyPause    `json:"pause,omitempty"` // of the key
	// Warning is set for the scope receiver if relays do not apply what this program declares.
	Warning string `json:"warning,omitempty"`
}

// Subject says which deliveries are limited: "all deliveries", "each key" or "key acme".
func (s LimitState) Subject() string {
	switch flow.Scope(s.Scope) {
	case flow.EachKey:
		return "each key"
	case flow.OneKey:
		return keyName(s.Target)
	}
	return "all deliveries"
}

// Limits returns the limits of a receiver, also if it has none. If receiver is empty, it returns
// those of all receivers with order or limits, by key.
func Limits(ctx context.Context, st store.Store, receiver string) ([]LimitState, error) {
	now, states, err := readLimits(ctx, st, receiver)
	if err != nil {
		return nil, err
	}
	if receiver != "" {
		return now.limitsOf(states[now.renames.current(receiver)]), nil
	}
	for _, declared := range now.registry.Receivers("") {
		states[declared.Key] = cmp.Or(states[declared.Key], &flow.State{Receiver: declared.Key})
	}
	all := []LimitState{}
	for _, key := range slices.Sorted(maps.Keys(states)) {
		if state := states[key]; (hasRules(state) || now.ignoredFlow(key, state) != "") && now.renames[key] == "" {
			all = append(all, now.limitsOf(state)...)
		}
	}
	return all, nil
}

// readLimits refuses an unknown receiver. The states have a known one under its current key.
func readLimits(ctx context.Context, st store.Store, receiver string) (*Report, map[string]*flow.State, error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, nil, err
	}
	states, err := now.readFlows(ctx)
	if err != nil {
		return nil, nil, err
	}
	if key := now.renames.current(receiver); receiver != "" && states[key] == nil {
		states[key] = &flow.State{Receiver: key}
		if now.laneOf(key) == "" {
			err = now.checkReceiver(ctx, st, key)
		}
	}
	return now, states, err
}

// hasRules reports whether a receiver has more than the turns of its targets.
func hasRules(state *flow.State) bool { return state.Rules != flow.Rules{} || len(state.Settings) > 0 }

func (r *Report) limitsOf(state *flow.State) []LimitState {
	all := []LimitState{limitOf(state, flow.Receiver, "")}
	all[0].Warning = r.ignoredFlow(state.Receiver, state)
	if each := limitOf(state, flow.EachKey, ""); state.Rules.Keyed || each.Set != nil {
		all = append(all, each)
	}
	for _, setting := range state.Settings {
		if setting.Scope == flow.OneKey {
			all = append(all, limitOf(state, flow.OneKey, setting.Target))
		}
	}
	for target, pause := range state.Pauses {
		i := slices.IndexFunc(all, func(s LimitState) bool { return s.Target == target })
		if i < 0 { // the key has no limit of its own
			i = len(all)
			all = append(all, limitOf(state, flow.OneKey, target))
		}
		all[i].Pause = r.keyPause(state.Receiver, target, &pause)
	}
	slices.SortStableFunc(all, func(a, b LimitState) int { return cmp.Compare(a.Target, b.Target) })
	return all
}

func limitOf(state *flow.State, scope flow.Scope, target string) LimitState {
	s := LimitState{Receiver: state.Receiver, Scope: string(scope), Target: target}
	s.InForce, s.Declared = Limit(state.Rules.Limit), Limit(state.Declared.Limit)
	if scope != flow.Receiver {
		s.InForce, s.Declared = Limit(state.Rules.PerKey), Limit(state.Declared.PerKey)
		s.Ordered = state.Rules.Ordered
	}
	for _, setting := range state.Settings {
		if setting.Scope == scope && setting.Target == target {
			s.InForce = Limit(setting.Over(limit.Limit(s.InForce)))
			s.Set = &LimitValues{Concurrency: setting.Concurrency, Rate: setting.Rate, Burst: setting.Burst}
			s.By, s.Since = setting.By, setting.Since
		}
	}
	return s
}
