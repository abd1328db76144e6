package relay

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/background"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// pooledStore never starts the listener of its store, like a pooler in transaction mode.
type pooledStore struct {
	store.Store
	claims atomic.Int64
}

func (*pooledStore) Listen(context.Context, store.ListenRequest) error {
	return store.ErrNoNotifications
}

func (s *pooledStore) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	s.claims.Add(1)
	return s.Store.Claim(ctx, request)
}

type electedQueue struct{ ownQueue }

func (electedQueue) PollWithoutNotifications() time.Duration { return 70 * time.Millisecond }

func TestRelayBehindAPooler(t *testing.T) {
	for name, c := range map[string]struct {
		pollOnly, otherFires, wins, loses bool
		poll                              time.Duration

		isPrompt, claimsWhenIdle bool
	}{
		"its own process fires":     {isPrompt: true},
		"PollOnly":                  {pollOnly: true},
		"another process fires":     {otherFires: true},
		"a declared poll":           {otherFires: true, poll: time.Hour},
		"the publisher":             {otherFires: true, wins: true, isPrompt: true, claimsWhenIdle: true},
		"a publisher with PollOnly": {otherFires: true, wins: true, pollOnly: true},
		"a publisher in reserve":    {otherFires: true, loses: true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			db := stores.Postgres(t)
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			open := func() *pooledStore {
				reg := waybill.NewRegistry("shop")
				reg.Add(waybill.Receiver{Key: "a", Event: "a", Run: func(context.Context, *waybill.Delivery) error { return nil }})
				st, err := postgres.Open(t.Context(), db.Pool, reg, postgres.Options{PollOnly: c.pollOnly})
				must(err)
				return &pooledStore{Store: st}
			}
			own, queue := open(), &testQueue{}
			config := Config{Store: own, Backend: queue, Poll: c.poll, Logger: slog.New(slog.DiscardHandler)}
			if c.wins {
				config.Backend = electedQueue{ownQueue{queue, 100}}
			} else if c.loses {
				config.Backend = electedQueue{ownQueue{queue, 0}}
			}
			r, err := New(config)
			must(err)
			defer background.Start(t.Context(), func(ctx context.Context) { _ = r.Run(ctx) })()
			time.Sleep(time.Second)
			own.claims.Store(0)
			time.Sleep(1200 * time.Millisecond)
			if claims := own.claims.Load(); (claims > 0) != c.claimsWhenIdle || claims > 20 {
				t.Errorf("the idle relay has made %d claims", claims)
			}

			firing := own
			if c.otherFires {
				firing = open()
			}
			tx, err := db.Pool.Begin(t.Context())
			must(err)
			_, err = firing.Fire(t.Context(), tx, waybill.Event{Name: "a", Payload: []byte("{}")})
			must(err)
			time.Sleep(30 * time.Millisecond)
			must(tx.Commit(t.Context()))
			time.Sleep(75 * time.Millisecond)
			if isPrompt := queue.depth() == 1; isPrompt != c.isPrompt {
				t.Errorf("enqueued within 75 ms of the commit: %t", isPrompt)
			}
		})
	}
}
