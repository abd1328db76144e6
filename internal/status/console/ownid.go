package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Found is the result of ByOwnIDs.
type Found struct {
	port.Matches
	Note string // describes Incoming and Partial
}

// CancelNote is the Note for a cancel. It is empty without incoming rows, because even a partial search finds all
// deliveries that can be cancelled.
func (f Found) CancelNote() string {
	if f.Incoming == nil {
		return ""
	}
	return f.Note
}

// ByOwnIDs restricts a filter to the events with the ids, if one is set. It returns an error if there is no such event.
func ByOwnIDs(ctx context.Context, st store.Store, ids port.OwnIDs, filter *store.Filter) (found Found, err error) {
	if ids == (port.OwnIDs{}) {
		return found, nil
	}
	text := ids.DedupeKey + " " + ids.CorrelationID + " " + ids.MessageID + " " + ids.Schedule
	if utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		if found.Matches, err = find(ctx, st, ids, filter.Since); err != nil {
			return found, err
		}
	}
	if len(found.Events)+len(found.Incoming) > port.SearchedEvents {
		return found, input.Errorf("more than 100,000 events have %s: select them by receiver, name or time instead", ids)
	}
	if filter.Events != nil {
		found.Events = slices.DeleteFunc(found.Events, func(id int64) bool { return !slices.Contains(filter.Events, id) })
	}
	var notes []string
	if n := len(found.Incoming); n > 0 {
		notes = append(notes, fmt.Sprintf("no relay has fired %s with %s yet: try again later, or prevent that with `%s`",
			words.Count(n, "incoming row", "incoming rows"), ids,
			read.Advise(ctx, st, command.DeleteIncoming(found.Incoming[:min(n, 100)]))))
	}
	if found.Partial {
		period := ": " + searchOlder
		if !filter.Since.IsZero() {
			period = ", and all since " + filter.Since.UTC().Format(time.DateTime) + " UTC"
		}
		notes = append(notes, "searched only the newest 100,000 events and those with owed or failed deliveries"+period)
	}
	if ids.Schedule != "" && len(found.Events) == 0 {
		notes = append(notes, "its runs may have been pruned, or fired by release 0.15.0, which didn't record their schedule")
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

// find also looks for a dedupe key as it is stored when several services use it. It then only returns the event of the
// program's own service, because a cancel must not reach another one's.
func find(ctx context.Context, st store.Store, ids port.OwnIDs, since time.Time) (port.Matches, error) {
	matches, err := st.FindByOwnIDs(ctx, ids, since)
	if err != nil || ids.DedupeKey == "" {
		return matches, err
	}
	records, err := owners.Read(ctx, st.Tables())
	if err != nil {
		return matches, err
	}
	uses, err := records.UsesOf(ctx, st.Tables(), ids.DedupeKey)
	if err != nil {
		return matches, err
	}
	service := st.Info().Registry.Service()
	isOthers := func(use owners.KeyUse) bool {
		return service != "" && use.Service != "" && !records.Same(use.Service, service)
	}
	own := slices.DeleteFunc(slices.Clone(uses), isOthers)
	if len(own) > 1 && service == "" {
		return matches, input.Errorf("both %s (event %d) and %s (event %d) have an event with the dedupe key %q: select one by its id",
			own[0].Service, own[0].Event, own[1].Service, own[1].Event, ids.DedupeKey)
	}
	if len(own) == 0 || (len(uses) == 1 && own[0].Key == ids.DedupeKey) {
		return matches, nil
	}
	matches.Events = slices.DeleteFunc(matches.Events, func(id int64) bool {
		return slices.ContainsFunc(uses, func(use owners.KeyUse) bool { return use.Event == id })
	})
	matches.Events = append(matches.Events, own[0].Event)
	return matches, nil
}

// TaskWithNumber returns the delivery of the Asynq task that has a number as its id, such as that of an order, or else 0.
// Unlike ops.FindTask it only looks into the index, because nearly all numbers aren't tasks.
func TaskWithNumber(ctx context.Context, st store.Store, number string) (delivery int64, err error) {
	rows, _, err := st.TaskRows(nil)
	if err != nil {
		return 0, err
	}
	events, err := rows.Find(ctx, taskrows.Search{ID: number})
	if len(events) == 0 {
		return 0, err
	}
	found, err := st.Deliveries(ctx, store.Filter{Events: events, Limit: 1})
	if len(found) == 0 {
		return 0, err
	}
	return found[0].ID, nil
}
