package problem

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const BatchOverdue Kind = "batch_overdue"

var batchOverdueKind = definition{
	Kind:      BatchOverdue,
	Meaning:   "All of a batch's deliveries have finished, but it is still open.",
	Reads:     dueBatches,
	Reporters: []reporter{overdueBatches},
	Unless:    allWritesRefused,
	Remedy: always("Once you fix the cause, its completion event will fire within seconds. To list the open batches:",
		"bridge batches --open"),
	Links: showBatches,
}

// batchOverdueAfter allows for a relay that cron starts each minute.
const batchOverdueAfter = 2 * time.Minute

var dueBatches = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) ([]batches.Batch, error) {
	oldestFirst, err := batches.TableOf(st).Overdue(ctx, s.At.Add(-batchOverdueAfter))
	return oldestFirst, s.UnlessDenied(err)
})

// overdueBatches finds the batches that no relay ends. One that waits for deliveries is no problem of its own, because
// the problems of their receivers cover it.
func overdueBatches(s *read.State) []Finding {
	overdue := dueBatches.In(s)
	if len(overdue) == 0 {
		return nil
	}
	first := overdue[0]
	text := fmt.Sprintf("batch %d should have finished at %s, but is still open", first.ID, s.Clock(first.DueSince()))
	if others := len(overdue) - 1; others > 0 {
		text += "; at least " + words.Count(others, "other batch is", "other batches are") + " overdue too"
	}
	relay := "has permission to read the batch tables"
	if len(first.Ordered) > 0 {
		relay = "declares " + phrase.List(first.Ordered) + " and " + relay
	}
	cause := "Either a transaction that adds members is still open, or there is no running relay that " + relay + "."
	if first.Error != "" {
		cause = phrase.Brief(first.Error)
	}
	return []Finding{{Kind: BatchOverdue, Since: first.DueSince(), What: text, Details: []string{cause}}}
}

func showBatches(Finding) []command.Button {
	return linkTo("Show the batches", "batches?open=true")
}
