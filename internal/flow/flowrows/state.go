package flowrows

import (
	"encoding/json"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Horizon is how far a claim looks ahead for the next turn.
const Horizon = time.Second

// Idle is the reason of a key without deliveries.
const Idle flow.Reason = "idle"

// State is a row of table flow_key.
type State struct {
	Key       stored.Key
	WrittenAt time.Time
	TurnAt    time.Time
	Waits     flow.Reason
	memory
}

// memory is column state. Its names are part of the stored format.
type memory struct {
	From     int64        `json:"from,omitempty"`    // no held row has a smaller id, unless a turn request says so
	Head     int64        `json:"head,omitempty"`    // the ordered delivery that was claimed last
	Claimed  []int64      `json:"claimed,omitempty"` // all that may count against a limit
	Bucket   limit.Bucket `json:"bucket,omitzero"`   // after the last claim or release
	Aside    []time.Time  `json:"aside,omitempty"`   // when rows are due again that workers had no room for
	Ended    float64      `json:"ended,omitempty"`   // deliveries per second, at WrittenAt
	Deferred time.Time    `json:"deferred,omitzero"` // until
	Reserved Reservation  `json:"reserved,omitzero"`

	Event int64 `json:"event,omitempty"` // of Head; only in the row of a newest event

	// These are only for the whole receiver.
	NotBefore time.Time `json:"not_before,omitzero"` // its limit allows no claim, unless a run ends
	ChangedAt time.Time `json:"changed_at,omitzero"` // of the rules by which Claimed was counted
	Blocks    bool      `json:"blocks,omitempty"`    // by these rules, a failed delivery blocks its key
}

// Reservation has the runs that a receiver or a key has taken from a shared rate in advance.
type Reservation struct {
	Runs int       `json:"runs"`
	At   time.Time `json:"at"` // when they may start
}

// ScanState reads held_at, written_at, turn_at, waits and state.
func ScanState(r scan.Row, s *State) error {
	var key time.Time
	var waits string
	var text []byte
	err := r.Scan(scan.Time(&key), scan.Time(&s.WrittenAt), scan.Time(&s.TurnAt), &waits, &text)
	s.Key = stored.Key(key.UnixMicro())
	s.Waits = flow.Reason(waits)
	s.Decode(text)
	return err
}

// Decode reads column state. It ignores errors, because a row that was changed by hand must not stop the other keys.
func (s *State) Decode(text []byte) { _ = json.Unmarshal(text, &s.memory) }

// JSON returns column state.
func (s State) JSON() string { return encode(s.memory) }

func encode(value any) string {
	text, _ := json.Marshal(value) // cannot fail on finite numbers and times before the year 10000
	return string(text)
}
