package find

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// overdueBatches finds the batches that no relay ends. One that waits for deliveries is no problem of its own, because
// the problems of their receivers cover it.
func overdueBatches(s *read.State) []problem.Finding {
	if len(s.OverdueBatches) == 0 {
		return nil
	}
	first := s.OverdueBatches[0]
	text := fmt.Sprintf("batch %d has been due to end since %s, but is still open", first.ID, s.Clock(first.DueSince()))
	if others := len(s.OverdueBatches) - 1; others > 0 {
		text += "; at least " + words.Count(others, "more is", "more are") + " overdue too"
	}
	relay := "knows batches"
	if len(first.Ordered) > 0 {
		relay += ", declares " + phrase.List(first.Ordered) + ","
	}
	cause := "no relay runs that " + relay + " and may read their tables, or a transaction that adds members is still open"
	if first.Error != "" {
		cause = phrase.Brief(first.Error)
	}
	return []problem.Finding{{Kind: problem.BatchOverdue, Since: first.DueSince(), What: text, Details: []string{cause}}}
}
