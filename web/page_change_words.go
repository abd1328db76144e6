package web

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// The text of a dry run says "would", because it must not read like a result.

// tense chooses the words for a change that is done, or those for a dry run.
func tense(a ops.Action, done, dryRun string) string {
	if a.DryRun {
		return dryRun
	}
	return done
}

// counted begins a sentence, as in "1 event is" or "2 events would be".
func counted[N int | int64](a ops.Action, n N, one, many string) string {
	return words.Count(n, one+tense(a, " is", " would be"), many+tense(a, " are", " would be"))
}

// subject is counted for deliveries, as in "2 missed deliveries to crm are".
func (r *request) subject(a ops.Action, n int, adjective, to string) string {
	one, many := adjective+"delivery", adjective+"deliveries"
	if to != "" {
		one, many = one+" to ", many+" to "
	}
	nouns, name := r.nounsFor(to), stored.ShownName(to)
	return counted(a, n, nouns.Say(one)+name, nouns.Say(many)+name)
}

// selected is subject for the deliveries of a filter.
func (r *request) selected(a ops.Action, n int, filter store.Filter) string {
	text := r.subject(a, n, "", filter.Receiver)
	if filter.Batch != 0 {
		return fmt.Sprintf("in batch %d, %s", filter.Batch, text)
	}
	return text
}
