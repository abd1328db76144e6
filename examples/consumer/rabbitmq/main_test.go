//go:build system || soak

package main

import (
	"context"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

func TestALongDeliveryDoesNotDelayReconnecting(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	type job struct{ Long bool }
	var started atomic.Int64
	finish := make(chan struct{})
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.On(reg, "work", func(ctx context.Context, j job) error {
		started.Add(1)
		if j.Long {
			select {
			case <-finish:
			case <-t.Context().Done():
			}
		}
		return nil
	})
	db, broker := stores.Postgres(t), services.RabbitMQ(t)
	st := db.Open(reg)
	address, _ := url.Parse(broker)
	proxy := fault.NewProxy(t, address.Host)
	address.Host = proxy.Addr()
	t.Setenv("WAYBILL_BACKEND", address.String())

	queue, err := amqp.Open(broker)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { queue.Close() })
	r, err := relay.New(relay.Config{Store: st, Backend: queue})
	check(err)
	w, err := worker.New(worker.Config{Store: st, Lanes: []string{"default"}, Slots: 10, Unlimited: true})
	check(err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { check(r.Run(t.Context())) })
	running.Go(func() { check(w.Run(t.Context())) })
	running.Go(func() { check(consume(t.Context(), w, []string{st.Info().Queue("default")})) })

	_, err = st.FireAll(t.Context(), job{Long: true})
	check(err)
	poll.Until(t, "the long job", func() bool { return started.Load() == 1 })
	proxy.Cut()
	_, err = st.FireAll(t.Context(), job{}, job{}, job{})
	check(err)
	proxy.Restore()
	poll.Until(t, "the short jobs, beside the long one", func() bool { return db.Count("delivery") == 1 })
	close(finish)
	poll.Until(t, "the end of the long job", func() bool { return db.Count("delivery") == 0 })
	if succeeded := db.Count("history WHERE outcome = 'succeeded'"); succeeded != 4 || started.Load() != 4 {
		t.Errorf("%d jobs started and %d succeeded, want each of the 4 once", started.Load(), succeeded)
	}
}
