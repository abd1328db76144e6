package waybill

import (
	"encoding/json"
	"fmt"
	"time"
)

// Message is all that a queue carries: one row, and the claim under which it was
// enqueued. The payload stays in the database.
//
// ClaimedAt comes from the database's clock and never repeats on a row. So an old
// message never matches a row that was claimed again.
type Message struct {
	DeliveryID int64     `json:"delivery_id"`
	ClaimedBy  string    `json:"claimed_by"`
	ClaimedAt  time.Time `json:"claimed_at"`
}

// Equal reports whether both messages name the same claim of the same row.
func (m Message) Equal(other Message) bool {
	return m.DeliveryID == other.DeliveryID && m.ClaimedBy == other.ClaimedBy && m.ClaimedAt.Equal(other.ClaimedAt)
}

// UnmarshalJSON returns an error if a value is missing or if no database could hold it.
func (m *Message) UnmarshalJSON(data []byte) error {
	type plain Message // without this method
	var decoded plain
	if err := json.Unmarshal(data, &decoded); err != nil {
		return fmt.Errorf("decode message: %s", cut(err.Error(), 200)) // it can quote any value
	}
	decoded.ClaimedAt = decoded.ClaimedAt.UTC()
	if err := Message(decoded).check(); err != nil {
		return fmt.Errorf("decode message: %w", err)
	}
	*m = Message(decoded)
	return nil
}

// maxClaimedBy is more than the ids of relays and workers have, in bytes.
const maxClaimedBy = 2100

// check refuses values that match no row. One of them could fail a whole batch.
func (m Message) check() error {
	if m.DeliveryID <= 0 || m.ClaimedBy == "" || m.ClaimedAt.IsZero() {
		return fmt.Errorf("delivery_id %d, claimed_by %.40q and claimed_at %s: all three are required",
			m.DeliveryID, m.ClaimedBy, m.ClaimedAt)
	}
	if len(m.ClaimedBy) > maxClaimedBy || !storable(m.ClaimedBy) {
		return fmt.Errorf("delivery %d: claimed_by is not valid text, or has more than %d bytes", m.DeliveryID, maxClaimedBy)
	}
	return nil
}
