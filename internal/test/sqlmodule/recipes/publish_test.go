//go:build system || soak

package recipes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

type InvoiceChanged struct {
	Invoice string
	Status  string
}

func declarePublisher(reg *waybill.Registry, broker jetstream.Publisher) {
	waybill.Declare[InvoiceChanged](reg, "invoice.changed")
	byInvoice := waybill.KeyOf(func(event InvoiceChanged) string { return event.Invoice })
	waybill.On(reg, "nats.publish", func(ctx context.Context, _ InvoiceChanged) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		d := waybill.DeliveryFrom(ctx)
		_, err := broker.Publish(ctx, d.Event.Name, d.Event.Payload, jetstream.WithMsgID(d.IdempotencyKey()))
		return waybill.Unavailable(err) // nil stays nil
	}, waybill.Options{Lease: 30 * time.Second, Flow: &waybill.Flow{Key: byInvoice, Ordered: true}})
}

func connectNATS(url string) (*nats.Conn, jetstream.JetStream, error) {
	conn, err := nats.Connect(url, nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true))
	if err != nil {
		return nil, nil, err
	}
	broker, err := jetstream.New(conn)
	return conn, broker, err
}

var invoices = jetstream.StreamConfig{Name: "invoices", Subjects: []string{"invoice.*"}, Duplicates: 24 * time.Hour}

func connect(t *testing.T, server *services.Server) jetstream.JetStream {
	t.Helper()
	conn, client, err := connectNATS(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	if n := conn.Opts.MaxReconnect; n >= 0 {
		t.Errorf("the client gives up after %d attempts to reconnect, so it wouldn't survive a long outage", n)
	}
	return client
}

// unreliable loses the request of an invoice's second message, and the answer to its fourth, once each.
type unreliable struct {
	jetstream.Publisher
	withoutIDs bool
	lost       sync.Map
	stored     atomic.Int64
}

func (u *unreliable) Publish(
	ctx context.Context, subject string, data []byte, opts ...jetstream.PublishOpt,
) (*jetstream.PubAck, error) {
	var event InvoiceChanged
	if err := json.Unmarshal(data, &event); err != nil {
		return nil, err
	}
	loses := func(status string) bool {
		if event.Status != status {
			return false
		}
		_, again := u.lost.LoadOrStore(event, true)
		return !again
	}
	if loses("2") {
		return nil, errors.New("the request was lost")
	}
	if u.withoutIDs {
		opts = nil
	}
	ack, err := u.Publisher.Publish(ctx, subject, data, opts...)
	if err == nil && loses("4") {
		return nil, errors.New("the answer was lost")
	}
	u.stored.Add(1)
	return ack, err
}

// publishInvoices fires six changes of five invoices, and returns the statuses of each invoice in the stream.
// The broker restarts after the first messages.
func publishInvoices(t *testing.T, db *stores.Database, withoutIDs bool) map[string][]string {
	ctx, server := t.Context(), services.OwnNATS(t)
	client := connect(t, server)
	stream := must(client.CreateStream(ctx, invoices))
	broker := &unreliable{Publisher: client, withoutIDs: withoutIDs}
	reg := waybill.NewRegistry("shop")
	declarePublisher(reg, broker)
	b := setup(t, db, reg)

	change := func(status int) {
		for invoice := range 5 {
			must(b.store.FireAll(ctx, InvoiceChanged{Invoice: fmt.Sprint("invoice-", invoice), Status: strconv.Itoa(status)}))
		}
	}
	change(1)
	poll.Until(t, "the first messages", func() bool { return broker.stored.Load() == 5 })
	server.Stop()
	for status := 2; status <= 6; status++ {
		change(status)
	}
	server.Start()
	poll.Until(t, "publishing resumes without an operator's retry", func() bool {
		return len(must(b.store.Deliveries(ctx, store.Filter{Status: waybill.Succeeded, Limit: 100}))) == 30
	})

	seen := map[string][]string{}
	for sequence := range must(stream.Info(ctx)).State.LastSeq {
		var event InvoiceChanged
		if err := json.Unmarshal(must(stream.GetMsg(ctx, sequence+1)).Data, &event); err != nil {
			t.Fatal(err)
		}
		seen[event.Invoice] = append(seen[event.Invoice], event.Status)
	}
	return seen
}

func TestStreamHasEachEventOnceAndInOrder(t *testing.T) {
	t.Parallel()
	want := map[string][]string{}
	for invoice := range 5 {
		want[fmt.Sprint("invoice-", invoice)] = []string{"1", "2", "3", "4", "5", "6"}
	}
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		if diff := cmp.Diff(want, publishInvoices(t, db, false)); diff != "" {
			t.Errorf("the stream (-want +got):\n%s", diff)
		}
	}, shared)
	t.Run("control without message ids", func(t *testing.T) {
		t.Parallel()
		if got := publishInvoices(t, stores.SQLite(t, shared), true)["invoice-0"]; len(got) <= 6 {
			t.Errorf("the stream has %v, want a repeated message", got)
		}
	})
}

func TestPublisherStartsAfterTheStreamHasChangedAndDuringAnOutage(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	ctx, server := t.Context(), services.OwnNATS(t)
	changed := invoices
	changed.MaxAge = 48 * time.Hour
	must(connect(t, server).CreateStream(ctx, changed))
	connect(t, server)

	server.Stop()
	client := connect(t, server)
	reg := waybill.NewRegistry("shop")
	declarePublisher(reg, client)
	b := setup(t, stores.SQLite(t, shared), reg)
	must(b.store.FireAll(ctx, InvoiceChanged{"a", "1"}, InvoiceChanged{"a", "2"}))
	server.Start()
	poll.Until(t, "both messages are published", func() bool {
		return len(must(b.store.Deliveries(ctx, store.Filter{Status: waybill.Succeeded}))) == 2
	})
	stream := must(client.Stream(ctx, "invoices")).CachedInfo()
	if stream.State.Msgs != 2 || stream.Config.MaxAge != changed.MaxAge {
		t.Errorf("the stream has %d messages and keeps them for %v", stream.State.Msgs, stream.Config.MaxAge)
	}
}
