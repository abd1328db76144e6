package taskrows

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Label returns a new dedupe key for the event of a task, so that the index of those keys finds it.
// It has a hash of the id, the time and a random number, because an id can be used again. All are
// digits of a fixed number, which every collation sorts in the same way.
func Label(id string) string {
	return fmt.Sprintf("%s%014d%010d", prefix(id), time.Now().UnixMilli(), rand.Int64N(1e10))
}

const suffixDigits = 14 + 10

func prefix(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("asynq:%020d", binary.BigEndian.Uint64(sum[:]))
}

// Search selects the Newest events with a label of the id, and the event that is owed with the key.
type Search struct {
	ID        string
	Event     string // the name, or empty for any
	UniqueKey string // the first one
}

// Newest limits a search for an id that was used many times.
const Newest = 20

// Labels returns the first and the last label that the id can have.
func (s Search) Labels() (first, last string) {
	return prefix(s.ID) + strings.Repeat("0", suffixDigits), prefix(s.ID) + strings.Repeat("9", suffixDigits)
}
