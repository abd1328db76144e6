package port

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// OwnIDs select events by the ids that their producer gave them.
type OwnIDs struct {
	DedupeKey, CorrelationID string
	Either                   bool // both have the same value, and one match is enough
}

func (ids OwnIDs) String() string {
	key, id := fmt.Sprintf("the dedupe key %q", ids.DedupeKey), fmt.Sprintf("the correlation id %q", ids.CorrelationID)
	switch {
	case ids.Either:
		return "the dedupe key or " + id
	case ids.DedupeKey == "":
		return id
	case ids.CorrelationID == "":
		return key
	}
	return key + " and " + id
}

// SearchedEvents is how many of the newest events a search for a correlation id reads. It also limits the matches.
const SearchedEvents = 100_000

// Matches are the ids of the events and the incoming rows with OwnIDs, newest first.
type Matches struct {
	Events, Incoming []int64
	Partial          bool // some old events without owed or failed deliveries were not searched
}

func (foreign) FindByOwnIDs(context.Context, OwnIDs, time.Time) (Matches, error) {
	const text = "this store cannot find events by such ids: use PostgreSQL, MySQL or SQLite"
	return Matches{}, input.Errorf("%w", sqldb.Unsupported(text))
}
