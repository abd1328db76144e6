//go:build soak

package upgrade_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Programs of the last release and of today fire and deliver the same ordered keys at once.
func TestOrderBesideAnEarlierRelease(t *testing.T) {
	b := setup(t, "postgres")
	b.migrate()
	released, current := buildBoth(t, "ledger")
	b.exec(`CREATE TABLE entry (id bigint PRIMARY KEY, n bigserial); CREATE TABLE open AS SELECT true`)
	book := &ledger{t: t, last: map[string]int{}, running: map[string]bool{}, pairs: map[string]int{}}
	destination := httptest.NewServer(book)
	t.Cleanup(destination.Close)
	redis := services.OwnRedis(t)
	start := func(name, program string) *process.Process {
		p, err := process.Start(exec.Command(program, name, b.source, redis.URL, destination.URL))
		b.must(err)
		t.Cleanup(p.Kill)
		return p
	}
	stop := func(p *process.Process) {
		p.Signal(syscall.SIGTERM)
		if !p.Wait(time.Minute) || p.Status() != 0 {
			t.Fatalf("the program failed: %s", p.Log())
		}
	}
	awaitEachPair := func(n int) {
		poll.Until(t, "each program has delivered entries of both", func() bool { return book.fewestOfAPair() >= n })
	}

	old, today := start("old", released), start("new", current)
	awaitEachPair(50)
	stop(old)
	old = start("old", released)
	awaitEachPair(book.fewestOfAPair() + 50)
	stop(today)
	today = start("new", current)
	awaitEachPair(book.fewestOfAPair() + 50)

	b.exec("TRUNCATE open") // waits for the transactions that fire
	poll.Until(t, "all entries have arrived", func() bool {
		return b.rows("SELECT count(*) FROM entry")[0] == strconv.Itoa(book.total())
	})
	stop(old)
	stop(today)
	t.Logf("entries by the programs that fired and delivered them: %v", book.pairs)
}

// ledger is the destination. It checks the order of each key, and that its runs do not overlap.
type ledger struct {
	t *testing.T

	mu       sync.Mutex
	requests int
	last     map[string]int  // by key: the number of the last entry that was accepted
	running  map[string]bool // by key
	pairs    map[string]int  // accepted entries, by the programs that fired and delivered them
}

// ServeHTTP refuses some entries, so that later ones could pass their retries.
func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var key, firedBy, deliveredBy string
	var n int
	body, _ := io.ReadAll(r.Body)
	if _, err := fmt.Sscan(string(body), &key, &n, &firedBy, &deliveredBy); err != nil {
		l.t.Errorf("request %q: %v", body, err)
		return
	}
	l.begin(key, n)
	time.Sleep(5 * time.Millisecond) // the length of the run

	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[key] = false
	l.requests++
	if l.requests%50 == 0 {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	l.last[key] = n
	l.pairs[firedBy+" to "+deliveredBy]++
}

func (l *ledger) begin(key string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running[key] {
		l.t.Errorf("entry %d overlaps another run of key %s", n, key)
	}
	if n <= l.last[key] {
		l.t.Errorf("entry %d of key %s came after entry %d", n, key, l.last[key])
	}
	l.running[key] = true
}

func (l *ledger) fewestOfAPair() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pairs) < 4 {
		return 0
	}
	return slices.Min(slices.Collect(maps.Values(l.pairs)))
}

func (l *ledger) total() (sum int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.pairs {
		sum += n
	}
	return sum
}
