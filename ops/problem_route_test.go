package ops_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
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
	for key, name := range map[string]string{
		stored.RabbitMQOutbox:         `messages to exchange "shop" with key "invoice"`,
		stored.AsynqOutbox("default"): `tasks of type "invoice"`,
	} {
		t.Run(key, func(t *testing.T) {
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b := &routeBundle{storeBundle{T: t, Store: db.Open(outboxRegistry(key))}, key}
				fails := func() { b.publish("invoice", 1, unroutable) }
				b.publish("invoice", 1, succeeded)
				lacks(t, b.rounds(5, fails), "failing")
				contains(t, b.rounds(1, fails), "failing: "+name, unroutable.Error)
				contains(t, b.rounds(7, func() {}), "failing: "+name)
				lacks(t, b.rounds(1, func() { b.publish("invoice", 1, succeeded) }), "failing")
				lacks(t, b.rounds(7, func() {}), "failing")
			})
		})
	}
}

func TestOtherTrafficHidesNoSuccessOfARoute(t *testing.T) {
	t.Parallel()
	const healthy, dead = "<invoice>", "default:<invoice>" // in RabbitMQ, only their exchanges differ
	for key, name := range map[string]string{
		stored.RabbitMQOutbox:         `messages to exchange "" with key "<invoice>"`,
		stored.AsynqOutbox("default"): `tasks of type "default:<invoice>"`,
	} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b := &routeBundle{storeBundle{T: t, Store: db.Open(outboxRegistry(key))}, key}
				b.publish("scheduled", 1, store.Ack{Status: waybill.Pending, Wait: 90 * time.Second, Deferred: true})
				b.publish("scheduled", 5, unroutable) // the older delivery succeeds after these
				b.publish(healthy, 4, unroutable)
				b.publish(dead, 3, unroutable)
				b.publish(healthy, 1, succeeded)
				for range 10 {
					b.publish("good", read.PageSize/10, succeeded)
				}
				contains(t, b.rounds(7, func() {}), "failing: "+name)
				b.publish(dead, 1, succeeded)
				lacks(t, b.rounds(1, func() {}), "failing")
			})
		})
	}
}

func TestFailuresBeyondTheSearchBlameNoRoute(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db, key := stores.Postgres(t), stored.RabbitMQOutbox
		b := &routeBundle{storeBundle{T: t, Store: db.Open(outboxRegistry(key))}, key}
		b.publish("invoice", 3, unroutable)
		db.Exec(`SELECT setval('waybill.delivery_id_seq', 1000000)`)
		lacks(t, b.rounds(7, func() {}), "failing")
		time.Sleep(read.PersistentAfter)
		contains(t, b.rounds(1, func() {}), "failing: 3 messages in")
	})
}

func TestRoutesThatAreNotDead(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(b *routeBundle){
		"one bad message": func(b *routeBundle) { b.publish("invoice", 1, unroutable) },
		"one bad message on each route": func(b *routeBundle) {
			for i := range 6 {
				b.publish(fmt.Sprint("route", i), 1, unroutable)
			}
		},
		"bad messages on a working route": func(b *routeBundle) { b.publish("good", 6, unroutable) },
		"bad messages in an earlier burst": func(b *routeBundle) {
			for range 6 {
				b.publish("invoice", 3, succeeded)
				b.publish("invoice", 1, unroutable)
			}
			b.publish("good", 1000, succeeded)
		},
		"snoozes": func(b *routeBundle) {
			b.publish("invoice", 6, store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "not yet", Deferred: true})
		},
		"a short outage after a long wait": func(b *routeBundle) {
			b.record("invoice", 6)
			time.Sleep(3 * time.Minute)
			brief := unroutable
			brief.Wait = time.Minute
			b.end(b.key, brief)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			key := stored.RabbitMQOutbox
			b := &routeBundle{storeBundle{T: t, Store: sqlitetest.Memory(t, outboxRegistry(key))}, key}
			before(b)
			for range 4 {
				lacks(t, b.rounds(2, func() {}), "failing")
			}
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

func TestStatusNamesAMessageOfTheRouteInItsHeadline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key := stored.RabbitMQOutbox
		b := &routeBundle{storeBundle{T: t, Store: stores.SQLite(t).Open(outboxRegistry(key))}, key}
		b.publish("default:earlier", 1, needsRoom)
		b.publish("default:mails", 3, needsRoom)
		b.publish("default:later", 1, needsRoom)
		contains(t, b.rounds(8, func() {}), `with key "mails" keep failing`, "cancel delivery 2`")
	})
}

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
