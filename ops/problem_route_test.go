package ops_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// routeBundle writes the rows of an Outbox, whose route or task type "good" always works.
type routeBundle struct {
	storeBundle
	key string
}

var unroutable = store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "no queue takes the message"}

func outboxRegistry(key string) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: key, Event: key, Run: endsAfter(0, nil)})
	return reg
}

func (b *routeBundle) record(route string, n int) {
	task, err := json.Marshal(map[string]string{"id": "1", "type": route})
	b.must(err)
	headers := map[string]string{stored.AsynqHeader: string(task)}
	if key, toDefault := strings.CutPrefix(route, "default:"); toDefault {
		headers[stored.RoutingKeyHeader] = key
	} else {
		headers[stored.ExchangeHeader], headers[stored.RoutingKeyHeader] = "shop", route
	}
	var events []any
	for range n {
		events = append(events, waybill.Event{Name: b.key, Headers: headers, Payload: []byte(`{}`)})
	}
	_, err = b.FireAll(b.Context(), events...)
	b.must(err)
	bubble.Tick()
}

func (b *routeBundle) publish(route string, n int, ack store.Ack) {
	b.record(route, n)
	b.end(b.key, ack)
}

// rounds calls each every 20 seconds, and returns the problems at the end.
func (b *routeBundle) rounds(n int, each func()) (problems string) {
	for range n {
		each()
		b.publish("good", 10, succeeded)
		time.Sleep(20 * time.Second)
	}
	b.must(b.Heartbeat(b.Context(), store.Process{ID: "host:1:aa", Kind: "worker", Receivers: []string{b.key}}))
	report, err := ops.Status(b.Context(), b.Store, nil)
	b.must(err)
	for _, p := range report.Problems {
		problems += p.Kind + ": " + p.Text + "\n"
	}
	return problems
}

func TestDeadRouteBesideHealthyOnes(t *testing.T) {
	t.Parallel()
	for _, key := range []string{stored.RabbitMQOutbox, stored.AsynqOutbox("default")} {
		t.Run(key, func(t *testing.T) {
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b := &routeBundle{storeBundle{T: t, Store: db.Open(outboxRegistry(key))}, key}
				fails := func() { b.publish("invoice", 1, unroutable) }
				b.publish("invoice", 1, succeeded)
				lacks(t, b.rounds(5, fails), "failing")
				contains(t, b.rounds(26, func() {}), "failing: 5 ", unroutable.Error)
			})
		})
	}
}

func TestStatusNamesTheMessageThatHoldsItsRoute(t *testing.T) {
	t.Parallel()
	for name, each := range map[string]func(b *routeBundle){
		"beside healthy routes": func(b *routeBundle) { b.publish("good", 10, succeeded) },
		"alone":                 func(*routeBundle) {},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				key := stored.RabbitMQOutbox
				b := &routeBundle{storeBundle{T: t, Store: stores.SQLite(t).Open(outboxRegistry(key))}, key}
				b.record("default:mails", 1)
				for range 12 {
					b.end(key, store.Ack{Status: waybill.Pending, Wait: 59 * time.Second, Error: stored.QueueRefused + stored.NeedsRoom + "101 bytes"})
					each(b)
					time.Sleep(time.Minute)
				}
				b.must(b.Heartbeat(b.Context(), store.Process{ID: "host:1:aa", Kind: "worker", Receivers: []string{key}}))
				report, err := ops.Status(b.Context(), b.Store, nil)
				b.must(err)
				contains(t, fmt.Sprint(report.Problems), "cancel delivery 1")
				lacks(t, fmt.Sprint(report.Problems), "retry --now")
				if p := report.Problems[0]; p.RetryNow || p.Delivery != 1 {
					t.Errorf("the dashboard would offer a retry: %+v", p)
				}
			})
		})
	}
}

var needsRoom = store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: stored.QueueRefused + stored.NeedsRoom + "5 bytes"}

func TestAFullQueueDoesNotHideMessagesThatFailedForGood(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key := stored.RabbitMQOutbox
		b := &routeBundle{storeBundle{T: t, Store: stores.SQLite(t).Open(outboxRegistry(key))}, key}
		contains(t, b.rounds(10, func() {
			b.publish("default:mails", 5, store.Ack{Status: waybill.Failed, Error: needsRoom.Error})
			b.must(b.AddTally(b.Context(), []store.Tally{{Receiver: key, Failed: 5}}))
			b.publish("default:mails", 1, needsRoom)
		}), "failed for good", "retry them with", "Any later messages")
	})
}
