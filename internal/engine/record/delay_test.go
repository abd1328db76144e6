package record_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// losesFirstAnswer waits a minute for the first read of events, as the stores do for a lost answer.
type losesFirstAnswer struct {
	store.Store
	lost bool
}

func (s *losesFirstAnswer) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	if s.lost {
		return s.Store.Events(ctx, filter)
	}
	s.lost = true
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLostReadDoesNotKeepADelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		st := &losesFirstAnswer{Store: open(t, "sqlite")}
		claim := func() []store.Claimed {
			rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"a"}, Limit: 1, Lease: time.Hour})
			must(t, err)
			return rows
		}
		_, err := st.FireAll(ctx, waybill.Event{Name: "e", Payload: []byte(`{}`)})
		must(t, err)
		release := record.Refuse(claim()[0].Message, context.DeadlineExceeded)
		record.Send(ctx, st, []*record.Write{release})
		if len(claim()) != 0 {
			t.Fatal("the row has no delay")
		}
		delays := record.NewDelays(st)
		delays.Watch(ctx, release)
		time.Sleep(12 * time.Second)
		if len(claim()) != 1 {
			t.Error("the row is not due after 12 s")
		}
		stop()
		delays.Wait()
	})
}
