package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/leftover"
	"github.com/waybill-go/waybill/internal/feature/missed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Leftover is something that you have to deal with before you can drop Waybill's tables without losing work.
type Leftover struct {
	// Kind is unfinished, unplanned, failed, open_batches, incoming, incoming_failed, schedule, schedule_keys, missed,
	// missed_pruned, unmatched or processes. Later releases can add more.
	Kind   string `json:"kind"`
	Name   string `json:"name,omitempty"` // of the receiver or the schedule
	Count  int64  `json:"count"`          // missed and unmatched events are only counted up to 10,000
	Text   string `json:"text"`           // what is left
	Advice string `json:"advice"`         // how to finish it, and how to give it up
}

// Leftovers returns the work that you would lose by dropping Waybill's tables, and the relays and workers that are still
// running. If it can't see all the tables or rows, it returns an error. It can't tell whether a program will fire more
// events, so stop firing first. docs/remove.md has all the steps.
func Leftovers(ctx context.Context, st store.Store) (all []Leftover, err error) {
	defer wrapError(&err, "check what is left")
	// Relays record missed events, and a replay turns those into deliveries, so this order overlooks neither step.
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	misses, err := countMisses(ctx, st, now)
	if err != nil {
		return nil, err
	}
	left, err := leftover.Count(ctx, port.Of(st).Tables())
	if err != nil {
		return nil, err
	}
	left = append(left, misses...)
	slices.SortFunc(left, func(a, b leftover.Work) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	all = []Leftover{} // not null in JSON
	for _, work := range left {
		text, advice := describeLeftover(work)
		all = append(all, Leftover{Kind: string(work.Kind), Name: work.Name, Count: work.Count, Text: text, Advice: advice})
	}
	if running := int64(len(now.Processes)); running > 0 {
		all = append(all, Leftover{
			Kind: "processes", Count: running,
			Text: words.Count(running, "running relay or worker", "running relays and workers"),
			Advice: "They can still create work, so stop them once they have finished the rest. " +
				"`bridge processes` lists them.",
		})
	}
	return all, nil
}

// countMisses leaves out the events that were only delivered without their key.
func countMisses(ctx context.Context, st store.Store, now *read.Overview) (left []leftover.Work, err error) {
	const fromEachEnd = 5000
	watched, err := read.WatchedOf(ctx, st, now)
	if err != nil {
		return nil, err
	}
	for _, receiver := range watched.Receivers {
		misses, err := watched.Tables.Read(ctx, receiver, watched.Renames.Keys(receiver), fromEachEnd)
		if err != nil {
			return nil, err
		}
		counts := map[missed.Kind]int64{}
		for _, miss := range misses {
			counts[miss.Kind]++
		}
		delete(counts, missed.Unordered)
		for kind, count := range counts {
			left = append(left, leftover.Work{Kind: leftover.Kind(kind), Name: watched.Renames.Current(receiver), Count: count})
		}
	}
	return left, nil
}

func describeLeftover(work leftover.Work) (text, advice string) {
	count := func(one, many string) string { return words.Count(work.Count, one, many) }
	name, receiver := ReceiverName(work.Name), command.ReceiverFlag(work.Name)
	removeSchedule := "remove it from your program, and run `bridge schedules remove" + command.LastArgument(work.Name) + "`."
	switch work.Kind {
	case leftover.Unfinished:
		return count("unfinished delivery", "unfinished deliveries") + " of " + name,
			"Let your relays and workers finish them, or move Asynq tasks to Redis as docs/remove.md describes. " +
				"To give them up, run `bridge cancel --all --running" + receiver + "`."
	case leftover.Unplanned:
		return count("event", "events") + " waiting for the subscriber " + name,
			"Run the program that declares this receiver. To give them up, run `bridge cancel --all" + receiver + "`."
	case leftover.Failed:
		return count("failed delivery", "failed deliveries") + " of " + name,
			"Send them again with `" + command.RetryFailed(work.Name) + "`. " +
				"To give them up, run `" + command.DismissAll(work.Name) + "`."
	case leftover.Batches:
		return count("open batch", "open batches"),
			"Keep a relay running until their completion events have fired. `bridge batches --open` shows what they " +
				"are waiting for. To give one up, run `bridge batches cancel ID`."
	case leftover.Incoming:
		return count("row", "rows") + " waiting in the incoming table",
			"Stop inserting rows, and let a relay fire them. `bridge incoming` lists them. " +
				"To give one up, run `bridge incoming delete ID`."
	case leftover.Refused:
		return count("row", "rows") + " in the incoming table that can't be fired",
			"Correct the errors that `bridge incoming --failed` shows. To give them up, run `bridge incoming delete --failed`."
	case leftover.Schedule:
		return "the schedule " + work.Name, "Move it to another scheduler if you still need it. Then " + removeSchedule
	case leftover.ScheduleKeys:
		return "the schedule " + work.Name + " with " + count("key", "keys"),
			"Copy the keys' times from the table schedule_key if you still need them. Then " + removeSchedule
	case leftover.Kind(missed.Unmatched):
		return count("event", "events") + " from the incoming table that no receiver got",
			"`bridge status` shows how to replay them. To give them up, run `bridge dismiss unmatched`."
	case leftover.Kind(missed.MissedPruned):
		return count("pruned event", "pruned events") + " that " + name + " missed",
			"Repair the destination from your own data. Then run `bridge dismiss missed_pruned" + receiver + "`."
	}
	return count("event", "events") + " that " + name + " missed",
		"`bridge status` shows how to replay them. To give them up, run `bridge dismiss missed" + receiver + "`."
}
