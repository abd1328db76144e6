package webhooks

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestLookupCanWaitInTheLastAttempt(t *testing.T) {
	t.Parallel()
	for _, wait := range []error{waybill.Snooze(time.Minute), waybill.Unavailable(errors.New("down"))} {
		r := &receiver{options: Options{}.withDefaults(), lookup: func(context.Context, string) (Endpoint, error) { return Endpoint{}, wait }}
		for lasted, givesUp := range map[time.Duration]bool{time.Hour: false, defaultGiveUpAfter: true} {
			d := &waybill.Delivery{Attempt: 1, MaxAttempts: 1, Lease: time.Minute, ClaimedAt: time.Unix(0, 0).Add(lasted), DeferredAt: time.Unix(0, 0)}
			if err := r.run(t.Context(), d); waybill.IsPermanent(err) != givesUp {
				t.Errorf("after %s: got %v", lasted, err)
			}
		}
	}
}
