package flowrows

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// declared is the scope of the row that relays write.
const declared flow.Scope = "declared"

// RuleRow is a row of table flow.
type RuleRow struct {
	Receiver  string
	Scope     flow.Scope
	Key       stored.Key
	JSON      string
	ChangedAt time.Time
	SeenAt    time.Time // when the same was written last
}

// ScanRuleRow reads the fields in their order.
func ScanRuleRow(r scan.Row, row *RuleRow) error {
	var key time.Time
	var scope string
	err := r.Scan(&row.Receiver, &scope, scan.Time(&key), &row.JSON, scan.Time(&row.ChangedAt),
		scan.Time(&row.SeenAt))
	row.Scope = flow.Scope(scope)
	row.Key = stored.Key(key.UnixMicro())
	return err
}

// Setting ignores values that were damaged by hand.
func (row RuleRow) Setting() (s flow.Setting) {
	if json.Unmarshal([]byte(row.JSON), &s) != nil || s.Over(limit.Limit{}).Check() != nil {
		s = flow.Setting{}
	}
	s.Receiver = row.Receiver
	s.Scope = row.Scope
	s.Since = cmp.Or(s.Since, row.SeenAt) // the JSON has it if a pause has rewritten the row
	return s
}

func isEmpty(s flow.Setting) bool { return s.Concurrency == nil && s.Rate == nil && s.Burst == nil }

// Rules are those in force for a receiver.
type Rules struct {
	flow.Rules
	Declared  flow.Rules
	SeenAt    time.Time // of the declared ones
	ChangedAt time.Time

	PerKeySettings bool
	Touched        bool // an operator has set a limit or paused a key at some time
}

// RulesOf needs the receiver's own rows, and one row of a key if there is any.
func RulesOf(rows []RuleRow) (r Rules) {
	for _, row := range rows {
		if row.Scope == declared {
			_ = json.Unmarshal([]byte(row.JSON), &r.Declared) // relays replace a damaged row
			r.Rules = r.Declared
			r.SeenAt = row.SeenAt
		}
	}
	for _, row := range rows {
		switch row.Scope {
		case flow.OneKey:
			r.Keyed = true
			r.PerKeySettings = true
			continue
		case flow.EachKey:
			r.Keyed = true
			r.PerKey = row.Setting().Over(r.PerKey)
		case flow.Receiver:
			r.Limit = row.Setting().Over(r.Limit)
			r.Touched = true
		}
		r.ChangedAt = clock.Latest(r.ChangedAt, row.ChangedAt)
	}
	return r
}

// None reports whether the receiver has neither keys nor a limit.
func (r Rules) None() bool { return !r.Keyed && r.Limit.None() }

// Blocks reports whether a failed delivery blocks its key.
func (r Rules) Blocks() bool { return r.Ordered && !r.SkipFailed }

// ByReceiver groups rows for RulesOf.
func ByReceiver(rows []RuleRow) map[string][]RuleRow {
	groups := map[string][]RuleRow{}
	for _, row := range rows {
		groups[row.Receiver] = append(groups[row.Receiver], row)
	}
	return groups
}

// EncodeDeclared returns the JSON of the row that relays write.
func EncodeDeclared(rules flow.Rules) string { return encode(rules) }

// Blocking returns the receivers for which a failed delivery blocks its key. A prune keeps those deliveries.
func Blocking(rows []RuleRow) []string {
	receivers := []string{}
	for receiver, own := range ByReceiver(rows) {
		if RulesOf(own).Blocks() {
			receivers = append(receivers, receiver)
		}
	}
	return receivers
}

// settingKey returns the key of a setting's row.
func settingKey(s flow.Setting) (stored.Key, error) {
	switch {
	case s.Receiver == "":
		return 0, errors.New("name a receiver")
	case s.Scope == flow.OneKey && s.Target != "":
		return stored.KeyOf(s.Target), nil
	case (s.Scope != flow.Receiver && s.Scope != flow.EachKey) || s.Target != "":
		return 0, fmt.Errorf("scope %q does not fit the target %q", s.Scope, s.Target)
	}
	return stored.OwnKey, nil
}

// apply returns the next JSON of a setting's row, or "" if the row must be deleted. rows are the
// receiver's own ones and that of the key. The receiver's row is never deleted, because its
// changed_at shows claims that any limit has changed.
func apply(s flow.Setting, receiver *waybill.Receiver, rows []RuleRow) (string, error) {
	old := flow.Setting{Scope: s.Scope, Target: s.Target}
	for _, row := range rows {
		if row.Scope == s.Scope {
			old = row.Setting()
		}
	}
	switch {
	case s.Pause != nil, s.Resume:
		old.Target, old.Pause = s.Target, s.Pause
		return encodeUnlessEmpty(old), nil
	case s.Reset && s.Scope == flow.Receiver:
		return "{}", nil
	case s.Reset:
		return encodeUnlessEmpty(flow.Setting{Scope: s.Scope, Target: s.Target, Pause: old.Pause}), nil
	}
	s.Pause = old.Pause
	s.Concurrency = cmp.Or(s.Concurrency, old.Concurrency)
	if s.Rate == nil { // a new rate does not keep the old burst
		s.Rate = old.Rate
		s.Burst = cmp.Or(s.Burst, old.Burst)
	}
	if isEmpty(s) {
		return "", input.Errorf("set a concurrency, a rate or a burst")
	}
	relayHasStarted := slices.ContainsFunc(rows, func(row RuleRow) bool { return row.Scope == declared })
	if !relayHasStarted {
		rows = append(rows, RuleRow{Scope: declared, JSON: EncodeDeclared(flow.Declared(receiver))})
	}
	r := RulesOf(rows)
	next := s.Over(r.PerKey)
	if s.Scope == flow.Receiver {
		next = s.Over(r.Limit)
	}
	if err := cmp.Or(s.Check(r.Ordered, next), s.CheckCalls(r.Rules)); err != nil {
		return "", input.Errorf("%w", err)
	}
	return encode(s), nil
}

func encodeUnlessEmpty(s flow.Setting) string {
	if isEmpty(s) && s.Pause == nil {
		return ""
	}
	return encode(s)
}
