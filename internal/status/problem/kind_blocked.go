package problem

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const Blocked Kind = "blocked"

var blockedKind = definition{
	Kind:          Blocked,
	RetriesFailed: true,
	Meaning: "A delivery to an ordered receiver has failed, and later deliveries with the same key are waiting behind " +
		"it.",
	Reads:     blockingErrors,
	Reporters: []reporter{blocked},
	Remedy:    unblock,
	Links:     showBlock,
}

// blockingErrors has, for each receiver, the error of the delivery that blocks its oldest blocked key.
var blockingErrors = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]string, error) {
	texts := map[string]string{}
	for _, r := range read.Where(s.Receivers, (*read.Receiver).IsBlocked) {
		failed, err := st.Deliveries(ctx, store.Filter{IDs: []int64{oldestBlockedKey(r).Delivery}})
		if err != nil {
			return nil, err
		}
		if len(failed) > 0 {
			texts[r.Key] = failed[0].LastError
		}
	}
	return texts, nil
})

// oldestBlockedKey prefers a key that has deliveries waiting.
func oldestBlockedKey(r *read.Receiver) flow.Blocked {
	keys := r.Waits.BlockedKeys
	return keys[max(0, slices.IndexFunc(keys, func(key flow.Blocked) bool { return key.Behind > 0 }))]
}

// blocked finds ordered keys that wait for an operator. The other keys of their receiver go on.
func blocked(s *read.State) (found []Finding) {
	for _, r := range read.Where(s.Receivers, (*read.Receiver).IsBlocked) {
		key := oldestBlockedKey(r)
		block := Finding{
			Kind: Blocked, Since: key.Since, Deliveries: r.Waits.Blocked,
			What:    r.Name + ": " + phrase.Blocked(key.Target, key.Delivery, key.Behind),
			Details: []string{phrase.Brief(blockingErrors.In(s)[r.Key])},
		}
		if others := r.Keys(flow.Failed) - 1; others > 0 {
			block.What += fmt.Sprintf("; %s blocked too, and %s in total",
				words.Count(others, "other key is", "other keys are"),
				r.Nouns().Count(r.Waits.Blocked, "delivery is waiting", "deliveries are waiting"))
		}
		// A retry by receiver would select other failures too, or leave out those that have fired an event.
		if blocking := r.Keys(flow.Failed); blocking <= 1 || blocking < r.Failed || failures.In(s).handled[r.Key].Fired > 0 {
			block.Delivery = key.Delivery
		}
		found = append(found, about(r, block))
	}
	return found
}

func unblock(f Finding) Remedy {
	failed, advice := command.To(f.Receiver()), "Skip the failed deliveries with `%s`, or fix the cause and retry them:"
	if f.Delivery != 0 {
		failed, advice = command.One(f.Delivery), "Skip the failed delivery with `%s`, or fix the cause and retry it:"
	}
	return do(fmt.Sprintf(f.say(advice), command.Dismiss(failed)), command.Retry(failed)).or(command.Dismiss(failed))
}

func showBlock(f Finding) []command.Button {
	if f.Delivery == 0 {
		return f.list("Show failed deliveries", waybill.Failed)
	}
	return linkTo(fmt.Sprint("Show delivery ", f.Delivery), fmt.Sprint("delivery/", f.Delivery))
}
