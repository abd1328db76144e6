package port

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Figures has what the dashboard draws.
type Figures interface {
	// Minutes returns the sums of receivers for each minute from begin to before end, oldest first. Both are full
	// minutes. nil selects all receivers. A minute is missing if it has neither a sample nor their figures.
	Minutes(ctx context.Context, receivers []string, begin, end time.Time) ([]Minute, error)
	// QueuedSince returns for each receiver with queued deliveries when the oldest one was enqueued.
	QueuedSince(ctx context.Context) (map[string]time.Time, error)
	// BusyKeys returns the keys of receivers with the most owed deliveries, most first. It reads all their
	// deliveries.
	BusyKeys(ctx context.Context, receivers []string, limit int) ([]BusyKey, error)
	// PayloadStarts returns one more character than PayloadStart of each payload that exists, by event. It
	// returns "…" for a large payload that it has not read. Callers use Port.AddPayloadStarts.
	PayloadStarts(ctx context.Context, events []int64) (map[int64]string, error)
}

// Minute is the sum of several store.Tally of one minute.
type Minute struct {
	At                         time.Time
	Succeeded, Failed, Retried int64
	Sampled                    bool  // a relay has counted Owed
	Owed                       int64 // at the sample
}

// BusyKey counts the owed deliveries of one key.
type BusyKey struct {
	Target        string
	Owed, Running int64
	FirstDue      time.Time
}

func (f foreign) Minutes(ctx context.Context, receivers []string, begin, end time.Time) ([]Minute, error) {
	tallies, err := f.store.Tallies(ctx, begin)
	tallies = slices.DeleteFunc(tallies, func(tally store.Tally) bool {
		return receivers != nil && tally.Receiver != "" && !slices.Contains(receivers, tally.Receiver)
	})
	return SumMinutes(tallies, begin, end), err
}

// SumMinutes is Minutes for tallies that are already read. It sorts them.
func SumMinutes(tallies []store.Tally, begin, end time.Time) (minutes []Minute) {
	slices.SortFunc(tallies, func(a, b store.Tally) int { return a.Minute.Compare(b.Minute) })
	for _, tally := range tallies {
		if tally.Minute.Before(begin) || !tally.Minute.Before(end) {
			continue
		}
		if len(minutes) == 0 || !minutes[len(minutes)-1].At.Equal(tally.Minute) {
			minutes = append(minutes, Minute{At: tally.Minute})
		}
		sum := &minutes[len(minutes)-1]
		sum.Succeeded += tally.Succeeded
		sum.Failed += tally.Failed
		sum.Retried += tally.Retried
		sum.Sampled = sum.Sampled || tally.Owed >= 0
		sum.Owed += max(0, tally.Owed)
	}
	return minutes
}

func (foreign) QueuedSince(context.Context) (map[string]time.Time, error) { return nil, nil }

func (foreign) BusyKeys(context.Context, []string, int) ([]BusyKey, error) { return nil, nil }
