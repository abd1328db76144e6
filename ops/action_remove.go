package ops

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/removal"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// Remove deletes a receiver that no running process declares, as [waybill.Registry.Remove] does with a deploy. Programs stop
// keeping events for it, and its unfinished deliveries are cancelled. It returns how many, even with an error.
//
// You can repeat it, and it also works for a receiver that has been removed before and has come back. If the receiver comes
// back after this, the status offers to replay what it has missed.
func Remove(ctx context.Context, st store.Store, receiver string, action Action) (cancelled int, err error) {
	defer setType(&err)
	defer wrapError(&err, "remove "+receiver)
	leave, err := joinTx(&ctx, &st)
	defer leave()
	if err != nil {
		return 0, err
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return 0, err
	}
	known, err := subscription.Read(ctx, st.Tables())
	if err != nil {
		return 0, err
	}
	records := known.Records
	for _, name := range removal.Names(records, receiver) {
		if name != receiver && known.EventsOf(name) != nil {
			return 0, input.Errorf("it is another name of %[1]s, which would be removed too: to keep that one, add Rename(%[2]q, %[1]q) "+
				"to its program; to remove both, first run `%[3]s`", name, receiver, now.Advise("bridge unsubscribe "+escape.Shell(name)))
		}
		if now.Declares(name) {
			return 0, input.Errorf("a running process declares %s: deploy its program without it first", name)
		}
		n, err := st.Matching(ctx, store.CountRequest{Filter: store.Filter{Receiver: name, State: stored.Owed}})
		if cancelled += n; err != nil {
			return 0, err
		}
	}
	switch {
	case stored.OfOutbox(receiver):
		return 0, input.Errorf("it belongs to an Outbox: cancel its waiting work with `bridge cancel` instead")
	case records.Receiver(receiver) == nil && cancelled == 0:
		return 0, input.NotFoundf("no service has run that receiver, and it has no waiting work: correct its name")
	case action.DryRun:
		return cancelled, nil
	}
	err = action.transact(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		if !records.IsRemoved(receiver) {
			err = removal.Begin(ctx, in, records, receiver, time.Time{})
		}
		return &recorded{Action: "remove", Filter: store.Filter{Receiver: receiver}, Deliveries: cancelled}, err
	})
	if err != nil {
		return 0, err
	}
	clock.Sleep(ctx, owners.FireNoticesAfter(st.Tables()))
	swept, err := removal.Sweep(ctx, st, receiver)
	if swept > cancelled { // programs have fired more before they noticed
		err = cmp.Or(err, action.note(ctx, st, &recorded{Action: "remove", Filter: store.Filter{Receiver: receiver}, Deliveries: swept - cancelled}))
	}
	return swept, err
}
