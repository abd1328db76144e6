package ops

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Cause is why attempts to a receiver have failed.
type Cause struct {
	store.ErrorCount
	Pause *store.Pause `json:"pause,omitempty"` // of the receiver or its lane
	// Worker is set if nearly all of the receiver's recent failures are that worker's, while other workers succeeded.
	Worker string `json:"worker,omitempty" dashboard:"show"`
	// Types are those of an Outbox's tasks or messages that have had this error, sorted by name. They come from a sample, so
	// a rare one can be missing among messages, or among tasks with the same key.
	Types *[]string `json:"types,omitempty" dashboard:"show"`
}

// Errors returns why attempts have failed since a time, most frequent first. Errors with the
// same cause are one entry, which has the text of the newest one. Its Failed counts the
// deliveries that FailedBetween returns for its First and Last.
func Errors(ctx context.Context, st store.Store, since time.Time) ([]Cause, error) {
	return ErrorsBetween(ctx, st, since, time.Time{})
}

// ErrorsBetween is Errors for the attempts that ended from since to until. A zero until sets no limit.
func ErrorsBetween(ctx context.Context, st store.Store, since, until time.Time) ([]Cause, error) {
	if err := read.CheckPeriod(since, until); err != nil {
		return nil, typed(err)
	}
	counts, err := countByCause(ctx, st, since, until)
	if err != nil {
		return nil, err
	}
	causes, err := withPauses(ctx, st, counts)
	if err == nil {
		err = nameTypesSince(ctx, st, causes, since)
	}
	if err != nil {
		return nil, err
	}
	return causes, nameWorkers(ctx, st, causes, since)
}

// nameWorkers sets Cause.Worker. It only reads the runs of the receivers with the most frequent errors.
func nameWorkers(ctx context.Context, st store.Store, causes []Cause, since time.Time) (err error) {
	const mostReceivers = 10
	suspects := map[string]*read.SuspectWorker{}
	for i, cause := range causes {
		suspect, known := suspects[cause.Receiver]
		if !known && len(suspects) < mostReceivers {
			if suspect, err = read.SuspectWorkerOf(ctx, st, cause.Receiver, since, cause.Last); err != nil {
				return err
			}
			suspects[cause.Receiver] = suspect
		}
		if suspect != nil && suspect.Deliveries[cause.Delivery] {
			causes[i].Worker = phrase.ProcessName(suspect.ID)
		}
	}
	return nil
}

func withPauses(ctx context.Context, st store.Store, counts []store.ErrorCount) ([]Cause, error) {
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	causes := []Cause{} // not null in JSON
	for _, count := range counts {
		causes = append(causes, Cause{ErrorCount: count, Pause: now.PauseOf(count.Receiver)})
	}
	return causes, nil
}

// countByCause merges the counts of the errors that have the same cause.
func countByCause(ctx context.Context, st store.Store, since, until time.Time) ([]store.ErrorCount, error) {
	counts, err := st.Errors(ctx, since, until)
	if err != nil {
		return nil, err
	}
	causes, index := mergeByCause(counts)
	if len(counts) < errorsRead { // then the store's limit on attempts also limits the next step
		since = time.Time{}
		for _, count := range counts {
			since = clock.EarliestSet(since, count.First)
		}
	}
	if err := countFailed(ctx, st, causes, index, since, until); err != nil {
		return nil, err
	}
	slices.SortStableFunc(causes, func(a, b store.ErrorCount) int { return cmp.Compare(b.Attempts, a.Attempts) })
	return causes, nil
}

// mergeByCause also returns the position of each cause.
func mergeByCause(counts []store.ErrorCount) (causes []store.ErrorCount, index map[causeKey]int) {
	index = map[causeKey]int{}
	for _, count := range counts {
		key := causeKey{count.Receiver, causeOf(count.Error)}
		i, known := index[key]
		if !known {
			index[key] = len(causes)
			causes = append(causes, count)
			continue
		}
		causes[i] = sumErrors(causes[i], count)
	}
	return causes, index
}

// errorsRead is how many different texts a store returns.
const errorsRead = 1000

type causeKey struct{ receiver, text string }

// countFailed counts the deliveries that are still failed, because a retry takes only those.
func countFailed(
	ctx context.Context, st store.Store, causes []store.ErrorCount, index map[causeKey]int, since, until time.Time,
) error {
	if len(causes) == 0 {
		return nil
	}
	for i := range causes {
		causes[i].Failed = 0
	}
	var text, cause string // of the last delivery, because causeOf is slow
	return read.EachDelivery(ctx, st, store.Filter{Status: waybill.Failed, SettledSince: since, SettledUntil: until}, func(d store.Delivery) {
		if d.LastError != text {
			text, cause = d.LastError, causeOf(d.LastError)
		}
		if i, listed := index[causeKey{d.Receiver, cause}]; listed {
			c := &causes[i]
			*c = sumErrors(*c, store.ErrorCount{
				Receiver: d.Receiver, Error: text, Failed: 1, First: d.SettledAt, Last: d.SettledAt, Delivery: d.ID,
			})
			c.Attempts = max(c.Attempts, c.Failed)
		}
	})
}

// FailedBetween returns the ids of a receiver's deliveries that failed from first to last, and whose last error has the same
// cause as text. A zero time sets no limit.
func FailedBetween(
	ctx context.Context, st store.Store, receiver, text string, first, last time.Time,
) (ids []int64, err error) {
	cause := causeOf(text)
	filter := store.Filter{Receiver: receiver, Status: waybill.Failed, SettledSince: first, SettledUntil: last}
	ids, err = read.DeliveryIDs(ctx, st, filter, func(d store.Delivery) bool { return causeOf(d.LastError) == cause })
	return ids, typed(err)
}

// sumErrors returns the newer entry with the figures of both.
func sumErrors(a, b store.ErrorCount) store.ErrorCount {
	newer, older := a, b
	if b.Last.After(a.Last) {
		newer, older = b, a
	}
	newer.Attempts += older.Attempts
	newer.Failed += older.Failed
	newer.First = clock.EarliestSet(newer.First, older.First)
	return newer
}

var (
	quotedValue = regexp.MustCompile(`"[^"]*"|\B'[^']*'\B`)
	jsonBegins  = regexp.MustCompile(`[{\[]\s*"`)
	// numbered matches words with a digit: numbers, ids, times and addresses. It keeps the
	// numbers of statuses, because they are causes.
	numbered = regexp.MustCompile(`(?i)(\b(?:(?:status|code|http|sqlstate|answer was)[ :=(]*)+\w+` +
		`|: [1-5]\d\d(?: \(answer|$))|[\w.:+-]*\d[\w.:+-]*`)
)

// causeOf returns an error text without what differs between two errors of the same cause.
func causeOf(text string) string {
	text, _, _ = strings.Cut(text, "\ngoroutine ") // a long stack is cut off in a different place each time

	if !jsonBegins.MatchString(text) { // JSON has the cause itself in quotes
		text = quotedValue.ReplaceAllString(text, `""`)
	}
	text = numbered.ReplaceAllString(text, "$1#")
	return strings.Join(strings.Fields(text), " ")
}
