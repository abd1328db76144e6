package problem

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const BatchBlocked Kind = "batch_blocked"

var batchBlockedKind = definition{
	Kind: BatchBlocked,
	Meaning: "A batch with `WaitForFailed` has failed deliveries, so its completion event won't fire until you retry or " +
		"dismiss them.",
	Reads:     openBatches,
	Reporters: []reporter{blockedBatches},
	Remedy:    unblockBatch,
	Links:     showBatch,
}

// maxBlockedBatches limits the findings, because one outage can block thousands of batches.
const maxBlockedBatches = 5

type batchState struct {
	open    int
	blocked []batches.Failing
	details [][]string // for each of the blocked batches that gets a finding
}

var openBatches = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (found batchState, err error) {
	if found.blocked, found.open, err = batches.TableOf(st).Blocked(ctx); err != nil {
		return batchState{}, s.UnlessDenied(err)
	}
	for _, b := range found.blocked[:min(len(found.blocked), maxBlockedBatches)] {
		newest, err := st.Deliveries(ctx, store.Filter{Batch: b.ID, Status: waybill.Failed, Limit: 1})
		if err != nil {
			return found, err
		}
		warning, err := read.BatchRetryWarning(ctx, st, b.ID)
		if err != nil {
			return found, err
		}
		var details []string
		if len(newest) > 0 {
			details = []string{phrase.Brief(newest[0].LastError), warning}
		}
		found.details = append(found.details, details)
	}
	return found, nil
})

// CountBatches returns how many batches are open, and how many of those are blocked.
func CountBatches(s *read.State) (open, blocked int) {
	state := openBatches.In(s)
	return state.open, len(state.blocked)
}

// blockedBatches finds the batches that are waiting for a person. The problem failed isn't enough, because it ends after
// a day.
func blockedBatches(s *read.State) (found []Finding) {
	state := openBatches.In(s)
	for i, details := range state.details {
		b := state.blocked[i]
		text := fmt.Sprint("batch ", b.ID)
		if b.Name != "" {
			text += " (" + phrase.Brief(b.Name) + ")"
		}
		text += " can't finish until you retry or dismiss " + words.Count(b.Failed, "failed delivery", "failed deliveries")
		if len(state.blocked) > maxBlockedBatches {
			text += fmt.Sprintf("; it is one of %d blocked batches", len(state.blocked))
		}
		found = append(found, Finding{
			Kind: BatchBlocked, Batch: b.ID, Since: b.Since, Deliveries: b.Failed, What: text, Details: details,
		})
	}
	return found
}

func unblockBatch(f Finding) Remedy {
	const advice = "Dismiss the failures with `%s`, or fix the cause and retry them:"
	failed := store.Filter{Batch: f.Batch}
	return do(fmt.Sprintf(advice, command.Dismiss(failed)), command.Retry(failed)).or(command.Dismiss(failed))
}

func showBatch(f Finding) []command.Button {
	return linkTo(fmt.Sprint("Show batch ", f.Batch), fmt.Sprint("batch/", f.Batch))
}
