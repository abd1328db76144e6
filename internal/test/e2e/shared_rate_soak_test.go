//go:build soak

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// partner refuses requests above its quota, which is for any one second.
type partner struct {
	mu       sync.Mutex
	accepted []time.Time
	requests map[string]int // that were accepted, by their bodies
	refused  int
}

const partnersQuota = 100

func (p *partner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if !p.admit(string(body)) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	time.Sleep(30 * time.Millisecond) // so that the kill interrupts some runs
}

func (p *partner) admit(body string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if n := len(p.accepted); n >= partnersQuota && now.Sub(p.accepted[n-partnersQuota]) < time.Second {
		p.refused++
		return false
	}
	p.accepted = append(p.accepted, now)
	p.requests[body]++
	return true
}

func (p *partner) counts() (distinct, repeated, refused int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.requests), len(p.accepted) - len(p.requests), p.refused
}

// The rate and the burst are those that docs/concurrency-and-rates.md gives for this quota. They bound the starts of runs.
// The concurrency also bounds the requests that arrive together if a busy machine has held up the partner.
const sharedRateReceivers = `
service: shop
receivers:
  - {key: import, event: import, lane: bulk, lease: 3s, http: '%[1]s', flow: &crm {shared_rate: crm, limit: {rate: 80/s, burst: 5, concurrency: 5}}}
  - {key: update, event: update, lane: urgent, lease: 3s, http: '%[1]s', flow: *crm}
  - {key: delete, event: delete, lease: 3s, http: '%[1]s', flow: *crm}
lanes: {default: {queue_lease: 5s}, bulk: {queue_lease: 5s}, urgent: {queue_lease: 5s}}
`

func TestSharedRateKeepsAQuotaThroughRestartsAndAKill(t *testing.T) {
	t.Run("postgres", func(t *testing.T) { keepQuota(t, services.Postgres(t)) })
	t.Run("mysql", func(t *testing.T) { keepQuota(t, services.MySQL(t)) })
}

func keepQuota(t *testing.T, database string) {
	const each = 500
	crm := &partner{requests: map[string]int{}}
	server := httptest.NewServer(crm)
	defer server.Close()
	b := &testBundle{T: t, url: database, redis: services.OwnRedis(t)}
	receivers := b.file(fmt.Sprintf(sharedRateReceivers, server.URL))
	b.env = []string{"WAYBILL_STORE=" + database, "WAYBILL_BACKEND=" + b.redis.URL, "WAYBILL_RECEIVERS=" + receivers}
	b.run("bridge", "migrate")
	var events []any
	for i := range 3 * each {
		events = append(events, waybill.Event{Name: []string{"import", "update", "delete"}[i%3], Payload: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	b.openWithFile(receivers)
	_, err := b.store.FireAll(t.Context(), events...)
	b.must(err)

	start := func() *process.Process {
		p := b.start("bridge", "run")
		b.up(p)
		return p
	}
	proceed := func(requests int) {
		before, _, _ := crm.counts()
		poll.Until(t, "more requests", func() bool { now, _, _ := crm.counts(); return now >= min(before+requests, len(events)) })
	}
	began, processes := time.Now(), []*process.Process{start(), start(), start()}
	for i, old := range slices.Clone(processes) {
		proceed(200)
		processes[i] = start()
		b.stop(old)
	}
	proceed(200)
	if _, repeated, refused := crm.counts(); repeated+refused > 0 {
		t.Errorf("during the rolling restart, %d requests were refused and %d repeated", refused, repeated)
	}
	processes[0].Kill()
	start()
	for range len(events) / 200 {
		proceed(200)
	}
	poll.Until(t, "all deliveries have finished", func() bool { return b.count(`SELECT count(*) FROM waybill.delivery`) == 0 })
	distinct, repeated, refused := crm.counts()
	t.Logf("%d requests in %s; %d were repeated and %d refused", distinct, time.Since(began).Round(time.Second), repeated, refused)
	if distinct != len(events) || refused > repeated {
		t.Errorf("want %d requests, and no more refusals than repeats", len(events))
	}
}

func (b *testBundle) openWithFile(receivers string) {
	if wire.IsMySQL(b.url) {
		b.openMySQL(receivers)
	} else {
		b.open(waybill.NewRegistry("shop"), receivers)
	}
}
