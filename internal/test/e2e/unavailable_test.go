//go:build system || soak

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
)

func TestWorkResumesAfterAnOutageOfTheDestination(t *testing.T) {
	t.Parallel()
	queues := []struct {
		name string
		url  func(testing.TB) string
	}{
		{"asynq", func(t testing.TB) string { return services.OwnRedis(t).URL }},
		{"river", func(t testing.TB) string { return "river+" + services.Postgres(t) }},
		{"rabbitmq", services.RabbitMQ},
		{"local", func(testing.TB) string { return "local:" }},
	}
	for _, kind := range soak.First(1, stores.Kinds()) {
		for _, queue := range soak.First(1, queues) {
			t.Run(kind.Name+"/"+queue.name, func(t *testing.T) {
				t.Parallel()
				rideOutAnOutage(t, kind.New(t, stores.Options{Shared: true}), queue.url(t))
			})
		}
	}
}

func rideOutAnOutage(t *testing.T, db *stores.Database, queue string) {
	const keys, events = 20, 60
	var mu sync.Mutex
	down, last := true, map[int]int{}
	broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		var e struct{ Key, N int }
		if down {
			w.WriteHeader(http.StatusBadGateway)
		} else if err := json.NewDecoder(r.Body).Decode(&e); err != nil || e.N < last[e.Key] {
			t.Errorf("got %+v after %d: %v", e, last[e.Key], err)
		}
		last[e.Key] = e.N
	}))
	t.Cleanup(broker.Close)
	db.Open(waybill.NewRegistry("shop"))
	b := &testBundle{T: t}
	const receivers = `service: shop
receivers: [{key: publish, event: '*', max_attempts: 1, flow: {by: key, ordered: true},
  http: {url: '%s', wait_while_down: true}}]`
	b.env = []string{
		"WAYBILL_STORE=" + db.URL(), "WAYBILL_BACKEND=" + queue, "WAYBILL_RECEIVERS=" + b.file(fmt.Sprintf(receivers, broker.URL)),
	}
	b.run("bridge", "migrate")
	var lines strings.Builder
	for n := range events {
		fmt.Fprintf(&lines, `{"name":"posted","payload":{"key":%d,"n":%d}}`+"\n", n%keys, n)
	}
	b.run("bridge", "fire", "--file", b.file(lines.String()))
	first := b.start("bridge", "run")
	poll.Until(t, "all keys to wait", func() bool { return db.Count("delivery WHERE deferred_as = 'unavailable'") == keys })
	b.stop(first)

	// From here on, the outage is an hour old, and no delivery would run again by itself within the test.
	db.Exec("UPDATE #delivery SET deferred_at = " + db.Time(time.Now().Add(-time.Hour)) + " WHERE deferred_at IS NOT NULL")
	db.Exec("UPDATE #delivery SET available_at = " + db.Time(time.Now().Add(time.Hour)) + " WHERE taken_at IS NOT NULL")
	b.up(b.start("bridge", "run"))
	poll.Until(t, "the heartbeats", func() bool { return db.Count("process") >= 2 })
	status := b.start("bridge", "status", "--json")
	status.Wait(time.Minute)
	var report struct{ Problems []ops.Problem }
	b.must(json.Unmarshal([]byte(status.Output()), &report))
	if len(report.Problems) != 1 || !report.Problems[0].Unavailable || !strings.Contains(report.Problems[0].Text, "502") {
		t.Fatalf("got the problems %+v", report.Problems)
	}
	if out := b.run("bridge", strings.Fields(report.Problems[0].Fix)[1:]...); !strings.Contains(out, "502") {
		t.Errorf("the advised command printed %s", out)
	}

	mu.Lock()
	down = false
	mu.Unlock()
	back := time.Now()
	poll.Until(t, "all events", func() bool { return db.Count("history WHERE outcome = 'succeeded' AND attempts = 1") == events })
	t.Logf("caught up after %s", time.Since(back).Round(time.Millisecond))
	b.run("bridge", "status")
}
