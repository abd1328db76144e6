// Package coverage compares a lane's history with what was counted, so that the planner knows which work it can't see.
//
// The planner's run times come from the history, but a prune deletes that along with its events, and nothing is left to
// show that they were there. The tally keeps its counts for a week, whatever becomes of the events. It is written up to
// 10 s after the history, and a killed worker loses its last counts. So a history with more than the tally means nothing,
// whereas a history with less has lost work.
package coverage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const (
	// Week is for how long the tally is kept.
	Week = 7 * 24 * time.Hour
	// FewestRuns is how many runs the planner needs.
	FewestRuns = 30
)

// Books has what a lane did in a period. After Open, add the history with Survey or Enter, and then call Balance.
type Books struct {
	Since    time.Time // Balance moves it to where the history begins, if the retention is shorter than a week
	Step     time.Duration
	Names    []string // of the receivers, including former ones
	Accounts []*Account

	SkipsOlder bool // the history has rows before Since that SurveyIfSmall has left out

	// Missing says in whole sentences which work the history lacks, and what to do. It is empty if there is none.
	Missing string
	// HasRecent reports that only older work is missing, so that the averages of the current load are right.
	HasRecent bool

	table   figures.Table
	state   *read.Backlog
	lane    string
	isAsked bool                // the user has chosen Since
	byName  map[string]*Account // including former names
	hasAll  bool                // no row of the history was skipped
}

// Account has the figures of a receiver, including those under its former names.
type Account struct {
	Key     string
	Counted []figures.Sum // by the tally, oldest first
	Seen    []figures.Sum // in the history, oldest first
	Total   figures.Sum   // of Seen
	// IsComplete reports that Total has all runs of the period.
	IsComplete bool

	checked []entry // oldest first
}

// Open reads the tally since a time, in steps that give it at most about that many sums. The zero time is a week ago.
func Open(ctx context.Context, st store.Store, state *read.Backlog, lane string, since time.Time, sums int) (*Books, error) {
	b := &Books{
		Since: since, table: figures.TableOf(st), state: state, lane: lane, isAsked: !since.IsZero(),
		byName: map[string]*Account{},
	}
	if !b.isAsked {
		b.Since = state.At.Add(-Week)
	}
	for _, receiver := range state.ReceiversOf(lane) {
		if b.byName[receiver.Key] == nil {
			account := &Account{Key: state.Renames.Current(receiver.Key)}
			b.Accounts = append(b.Accounts, account)
			for _, name := range state.Renames.Keys(receiver.Key) {
				b.Names, b.byName[name] = append(b.Names, name), account
			}
		}
	}
	// The counts of the period's first minute can be for runs that ended before it.
	begin := clock.Latest(b.Since, state.At.Add(-Week)).Add(90 * time.Second).Truncate(time.Minute)
	end := state.At.Truncate(time.Minute).Add(time.Minute)
	minutes := math.Ceil(end.Sub(begin).Minutes() * float64(len(b.Accounts)) / float64(sums))
	b.Step = time.Duration(min(max(1, minutes), 60)) * time.Minute
	if len(b.Names) == 0 || !begin.Before(end) {
		return b, nil
	}
	counted, err := b.table.Tallied(ctx, b.Names, begin, end, b.Step)
	for _, sum := range counted {
		if account := b.byName[sum.Receiver]; account != nil {
			account.Counted = append(account.Counted, sum)
		}
	}
	for _, account := range b.Accounts {
		account.Counted = bySteps(account.Counted)
	}
	return b, err
}

// Account returns the account for a receiver's current or former name, or nil.
func (b *Books) Account(name string) *Account { return b.byName[name] }

// Range returns the period's range of the history.
func (b *Books) Range(ctx context.Context) (figures.IDs, error) {
	ranges, err := b.table.Ranges(ctx, b.Since)
	if len(ranges) == 0 {
		return figures.IDs{}, err
	}
	return ranges[0], nil
}

// Survey adds up a range of the history. If that has more ids than the limit, it only samples as many.
func (b *Books) Survey(ctx context.Context, ids figures.IDs, limit int64) error {
	switch {
	case ids.Len() == 0 || len(b.Names) == 0:
		b.addAll(nil)
		return nil
	case ids.Len() > limit:
		return b.sample(ctx, ids, limit)
	}
	sums, err := b.table.Ended(ctx, b.Names, []figures.IDs{ids}, b.Step)
	b.addAll(sums)
	return err
}

// SurveyIfSmall is Survey for a caller that can't use a sample. It goes back as far as the limit allows.
func (b *Books) SurveyIfSmall(ctx context.Context, limit int64) error {
	ranges, err := b.table.Ranges(ctx, time.Time{}, b.Since)
	if len(ranges) == 0 || ranges[1].Len() > limit {
		return err
	}
	ids := figures.IDs{From: max(ranges[0].From, ranges[1].To-limit), To: ranges[1].To}
	b.SkipsOlder = ids.From > ranges[0].From
	return b.Survey(ctx, ids, limit)
}

// Enter is Survey for a history that has been read in full, after Open.
func (b *Books) Enter(attempts []store.Attempt) {
	sums := make([]figures.Sum, len(attempts))
	for i, a := range attempts {
		sums[i] = figures.Sum{Receiver: a.Receiver, At: b.stepOf(a.EndedAt)}
		if a.Outcome == string(waybill.Succeeded) || a.Outcome == string(waybill.Failed) {
			sums[i].Finished = 1
		}
		if !a.TakenAt.IsZero() {
			run := a.EndedAt.Sub(a.TakenAt).Seconds()
			sums[i].Add(figures.Sum{Runs: 1, Work: run, Squares: run * run, Longest: run})
		}
	}
	b.addAll(sums)
}

func (b *Books) addAll(sums []figures.Sum) {
	b.add(sums)
	b.hasAll = true
	for _, account := range b.Accounts {
		// Runs from before the tally must not make up for lost ones.
		first := clock.Latest(b.Since, b.state.At.Add(-Week))
		account.checked = compare(account.Counted, account.Seen[Index(account.Seen, b.stepOf(first)):])
	}
}

func (b *Books) add(sums []figures.Sum) {
	for _, sum := range sums {
		if account := b.byName[sum.Receiver]; account != nil {
			account.Seen = append(account.Seen, sum)
			account.Total.Add(sum)
		}
	}
	for _, account := range b.Accounts {
		account.Seen = bySteps(account.Seen)
	}
}

// IsUnusable reports whether work is missing, and too little is left to plan from.
func (b *Books) IsUnusable() bool {
	var n int64
	for _, account := range b.Accounts {
		n += total(account.Seen[Index(account.Seen, b.stepOf(b.Since)):]).Runs
	}
	return b.Missing != "" && b.hasAll && n < FewestRuns
}

func (b *Books) stepOf(at time.Time) time.Time {
	return time.Unix(at.Unix()-at.Unix()%int64(b.Step.Seconds()), 0)
}

// Index returns the index of the first of the sorted sums that isn't before a time.
func Index(sums []figures.Sum, at time.Time) int {
	i, _ := slices.BinarySearchFunc(sums, at, func(s figures.Sum, at time.Time) int { return s.At.Compare(at) })
	return i
}

// bySteps leaves one sum for each step, oldest first.
func bySteps(sums []figures.Sum) (merged []figures.Sum) {
	slices.SortFunc(sums, func(a, b figures.Sum) int { return a.At.Compare(b.At) })
	for _, sum := range sums {
		if last := len(merged) - 1; last >= 0 && merged[last].At.Equal(sum.At) {
			merged[last].Add(sum)
		} else {
			merged = append(merged, sum)
		}
	}
	return merged
}

func total(sums []figures.Sum) (all figures.Sum) {
	for _, sum := range sums {
		all.Add(sum)
	}
	return all
}

// Attached lets a public type carry Books to package planner, without becoming part of its API.
type Attached struct{ books *Books }

// Attach returns a value to embed.
func Attach(b *Books) Attached { return Attached{b} }

func (a Attached) attachedBooks() *Books { return a.books }

// Of returns the Books of a value that embeds Attached, or nil.
func Of(value interface{ attachedBooks() *Books }) *Books { return value.attachedBooks() }
