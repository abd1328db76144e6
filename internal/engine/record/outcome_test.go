package record_test

import (
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

func TestOutcomeAndTallyOfAFailure(t *testing.T) {
	t.Parallel()
	now := time.Now()
	receiver := &waybill.Receiver{Options: waybill.Options{
		Backoff: waybill.Backoff{Base: time.Second, Max: time.Minute}, GiveUpAfter: time.Hour,
	}}
	deferral := record.Failure{Asked: true, Deferred: true, Wait: 10 * time.Second}
	retried, failed := store.Tally{Retried: 1}, store.Tally{Failed: 1}
	for name, c := range map[string]struct {
		failure     record.Failure
		attempt     int // of 3
		deferredFor time.Duration
		status      waybill.Status
		wait        time.Duration
		tally       store.Tally
	}{
		"backoff":      {attempt: 2, status: waybill.Pending, wait: receiver.Backoff.Wait(2, 0.5), tally: retried},
		"last attempt": {attempt: 3, status: waybill.Failed, tally: failed},
		"permanent":    {failure: record.Failure{Permanent: true}, attempt: 1, status: waybill.Failed, tally: failed},
		"asked for a wait": {
			failure: record.Failure{Asked: true, Wait: time.Hour}, attempt: 1,
			status: waybill.Pending, wait: time.Hour, tally: retried,
		},
		"deferral at the last attempt": {failure: deferral, attempt: 3, status: waybill.Pending, wait: 11 * time.Second},
		"deferred for too long": {
			failure: deferral, attempt: 1, deferredFor: time.Hour,
			status: waybill.Pending, wait: 11 * time.Second, tally: retried,
		},
		"deferred for too long at the last attempt": {
			failure: deferral, attempt: 3, deferredFor: time.Hour, status: waybill.Failed, tally: failed,
		},
	} {
		d := &waybill.Delivery{Attempt: c.attempt, MaxAttempts: 3, DeferredAt: now.Add(-c.deferredFor)}
		ack := c.failure.Outcome(receiver, d, now, 0.5)
		if tally := record.Tally("", ack); ack.Status != c.status || ack.Wait != c.wait || tally != c.tally {
			t.Errorf("%s: %s after %s with %+v, want %s after %s with %+v",
				name, ack.Status, ack.Wait, tally, c.status, c.wait, c.tally)
		}
	}
}

func TestOnlyFailedTakesOfOneRowAddUp(t *testing.T) {
	t.Parallel()
	var takes record.FailedTakes
	var givenUp []int
	ids := slices.Concat(slices.Repeat([]int64{1}, record.Tries-1), slices.Repeat([]int64{2}, 2*record.Tries))
	for i, id := range ids {
		if takes.Add(id) {
			givenUp = append(givenUp, i+1)
		}
	}
	if want := []int{2*record.Tries - 1, 3*record.Tries - 1}; !slices.Equal(givenUp, want) {
		t.Errorf("given up after the takes %v, want %v", givenUp, want)
	}
}
