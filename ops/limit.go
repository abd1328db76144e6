package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/limit"
	"github.com/waybill-go/waybill/store"
)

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
