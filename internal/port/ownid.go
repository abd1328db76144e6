package port

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/input"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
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
	Partial          bool   // some old events without owed or failed deliveries were not searched
	Note             string // Select describes Incoming and Partial here
}

// Select restricts a filter to the events with the ids, if one is set. It returns an error if there is no such event.
// store.Filter has no fields for these ids, because a program's own store would ignore them, and cancel everything.
func (p Port) Select(ctx context.Context, ids OwnIDs, filter *store.Filter) (found Matches, err error) {
	if ids == (OwnIDs{}) {
		return found, nil
	}
	if text := ids.DedupeKey + " " + ids.CorrelationID; utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		if found, err = p.FindByOwnIDs(ctx, ids, filter.Since); err != nil {
			return found, err
		}
	}
	if len(found.Events)+len(found.Incoming) > SearchedEvents {
		return found, input.Errorf("more than 100,000 events have %s: select them by receiver, name or time instead", ids)
	}
	if filter.Events != nil {
		found.Events = slices.DeleteFunc(found.Events, func(id int64) bool { return !slices.Contains(filter.Events, id) })
	}
	var notes []string
	if n := len(found.Incoming); n > 0 {
		notes = append(notes, fmt.Sprintf("no relay has fired %s with %s yet: try again later, or prevent that with `%s`",
			words.Count(n, "incoming row", "incoming rows"), ids, command.DeleteIncoming(found.Incoming[:min(n, 100)])))
	}
	if found.Partial {
		period := ": to search older ones, add --since, or since: in the dashboard"
		if !filter.Since.IsZero() {
			period = ", and all since " + filter.Since.UTC().Format(time.DateTime) + " UTC"
		}
		notes = append(notes, "searched only the newest 100,000 events and those with owed or failed deliveries"+period)
	}
	switch found.Note = strings.Join(notes, "; "); {
	case len(found.Events) > 0:
		filter.Events = found.Events
		return found, nil
	case found.Incoming != nil:
		return found, input.Errorf("%s", found.Note)
	}
	return found, input.NotFoundf("no matching event has %s", strings.Join(append([]string{ids.String()}, notes...), "; "))
}

func (foreign) FindByOwnIDs(context.Context, OwnIDs, time.Time) (Matches, error) {
	return Matches{}, input.Errorf("%w", Unsupported("this store cannot find events by such ids: use PostgreSQL or SQLite"))
}
