//go:build system || soak

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// producer is a program that gives its events its own ids. Receiver a gets all orders, and b the placed ones.
type producer struct {
	*testBundle
	db *stores.Database

	mu  sync.Mutex
	got []string // the receiver and the payload of each request
}

func withProducer(t *testing.T, test func(p *producer)) {
	onEachStore(t, "", func(t *testing.T, b *testBundle, db *stores.Database) {
		p := &producer{testBundle: b, db: db}
		to := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.got = append(p.got, r.URL.Path[1:]+string(body))
			if string(body) == "400" {
				w.WriteHeader(http.StatusBadRequest)
			}
		}))
		t.Cleanup(to.Close)
		p.receivers = p.file("receivers.yaml", fmt.Sprintf(`receivers:
- {key: a, event: 'order.*', http: '%[1]s/a', max_attempts: 1}
- {key: b, event: order.placed, http: '%[1]s/b', subscribe: true}`, to.URL))
		p.backend = "local:"
		test(p)
	})
}

func (p *producer) order(name string, n int, flags ...string) {
	p.t.Helper()
	p.succeeds(append([]string{"fire", "order." + name, "--payload", fmt.Sprint(n)}, flags...)...)
}

// arrives delivers all that is due, and checks the requests since its last call.
func (p *producer) arrives(want string) {
	p.t.Helper()
	p.run("relay", "--once") // a failed delivery changes the exit status
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := strings.Join(slices.Sorted(slices.Values(p.got)), " "); got != want {
		p.t.Errorf("the receivers got %q, want %q", got, want)
	}
	p.got = nil
}

// finds checks the events that show prints, and those of the deliveries that list prints with the same flags.
func (p *producer) finds(want []int64, args ...string) (stderr string) {
	p.t.Helper()
	var events []ops.EventDetails
	var deliveries []store.Delivery
	var shown, listed []int64
	got := p.succeeds(append([]string{"show", "--json"}, args...)...)
	_ = json.Unmarshal([]byte(got.out), &events)
	for _, event := range events {
		shown = append(shown, event.ID)
	}
	listed = shown
	if strings.HasPrefix(args[0], "--") {
		_ = json.Unmarshal([]byte(p.succeeds(append([]string{"list", "--json"}, args...)...).out), &deliveries)
		listed = nil
		for _, d := range deliveries {
			listed = append(listed, d.EventID)
		}
	}
	if listed = slices.Compact(listed); !slices.Equal(shown, want) || !slices.Equal(listed, want) {
		p.t.Errorf("%q: show finds the events %v and list %v, want %v", args, shown, listed, want)
	}
	return got.err
}

func TestFindByOwnIDs(t *testing.T) {
	withProducer(t, func(p *producer) {
		// Event 1 has neither id, so "1" must not find it.
		p.order("placed", 0)
		values := []string{"req-77", "1", "007", "%", "req_77", `it's "a b"`, "Bestellung-ü-注文", "%s $1 @id waybill_event waybill.event"}
		for i, value := range values {
			p.order("placed", i, "--dedupe-key", value, "--correlation-id", "c"+value)
			p.order("paid", i, "--correlation-id", value)
		}
		for i, value := range values {
			keyed, correlated := int64(2*i+2), int64(2*i+3)
			if stderr := p.finds([]int64{keyed}, "--dedupe-key", value); stderr != "" {
				p.t.Errorf("a complete search prints %q", stderr)
			}
			p.finds([]int64{correlated}, "--correlation-id", value)
			if !isNumber(value) {
				p.finds([]int64{correlated, keyed}, value)
			}
		}
		p.finds([]int64{2}, "--dedupe-key", "req-77", "--correlation-id", "creq-77")
		p.outputHas("show creq-77", "event 2: order.placed", "delivery 3:", "delivery 4:")
		p.outputHas("show 1", "delivery 1 of event 1")

		p.succeeds("fire", "unwanted", "--payload", "1", "--dedupe-key", "alone")
		p.outputHas("show alone", "unwanted", "no deliveries")
		p.outputHas("list --dedupe-key alone", "no deliveries")
		p.outputHas("cancel --dedupe-key alone", "cancelled: 1") // it was waiting for its first receiver
		p.db.Exec(`UPDATE #event SET payload = NULL WHERE id = 2`)
		p.outputHas("show --dedupe-key req-77 --show-payload", "event 2", "payload deleted")

		p.fails(1, []string{`no matching event has the dedupe key or the correlation id "req"`, "no Asynq task"}, "show", "req")
		p.fails(2, []string{"--dedupe-key or --correlation-id"}, "cancel", "req-77")
		p.fails(2, []string{"remove one"}, "show", "1", "--dedupe-key", "1")
		p.fails(2, []string{"remove one"}, "show", "--payload", "a=1", "--dedupe-key", "1")
		for _, command := range []string{"show", "list", "cancel", "retry"} {
			p.fails(1, []string{`no matching event has the dedupe key "req-77" and the correlation id "1"`},
				command, "--dedupe-key", "req-77", "--correlation-id", "1")
			for _, flag := range []string{"--dedupe-key", "--correlation-id"} {
				p.fails(2, []string{"the value is empty"}, command, flag, "")
				p.fails(2, []string{"use the flag once"}, command, flag, "1", flag, "007")
				p.fails(1, []string{"no matching event has"}, command, flag, "REQ-77")
				p.fails(1, []string{"no matching event has"}, command, flag, "\xff")
			}
		}
		p.fails(2, []string{"the value is empty"}, "cancel", "--all", "--dedupe-key", "")
	})
}

func TestCancelAndRetryByOwnIDs(t *testing.T) {
	withProducer(t, func(p *producer) {
		p.arrives("") // b subscribes
		p.order("placed", 1, "--dedupe-key", "k1", "--correlation-id", "kept")
		p.order("placed", 2, "--dedupe-key", "k2")
		p.order("placed", 3, "--correlation-id", "req")
		p.order("paid", 4, "--correlation-id", "req")
		p.order("placed", 5, "--correlation-id", "part")
		p.order("paid", 6, "--correlation-id", "part")
		declared := p.receivers
		p.receivers = "" // so these events get placeholders
		p.order("placed", 7, "--correlation-id", "req")
		p.order("placed", 8)
		p.receivers = declared
		p.outputHas("list --correlation-id req --status unplanned", "unplanned")

		p.outputHas("cancel --correlation-id kept --dry-run", "would be cancelled: 2")
		p.outputHas("cancel --dedupe-key k2 --running --reason refund", "cancelled or interrupted: 2")
		p.outputHas("cancel --correlation-id req", "cancelled: 5")
		p.outputHas("cancel --correlation-id part --receiver b", "cancelled: 1")
		p.outputHas("cancel --correlation-id part --event order.paid", "cancelled: 1")
		p.outputHas("cancel 1 --dedupe-key k2", "cancelled: 0")
		p.fails(1, []string{"no matching event has"}, "cancel", "--dedupe-key", "k2", "--event", "1")
		p.fails(1, []string{"no matching event has"}, "cancel", "event", "1", "--dedupe-key", "k2")
		p.arrives("a1 a5 a8 b1 b8")
		p.outputHas("show 3", "refund")

		p.outputHas("retry --dedupe-key k2", "retried: 0")
		paid := strings.Fields(p.outputHas("show part"))[1] // as in "event 6:"
		p.outputHas("retry --correlation-id part --status cancelled --event 1,"+strings.TrimSuffix(paid, ":"), "retried: 1")
		p.outputHas("retry --dedupe-key k2 --status cancelled", "retried: 2")
		p.arrives("a2 a6 b2")
	})
}

func TestOwnIDsOfIncomingRows(t *testing.T) {
	withProducer(t, func(p *producer) {
		p.order("paid", 1, "--correlation-id", "req", "--dedupe-key", "used")
		p.db.Exec(`INSERT INTO #incoming (name, payload, dedupe_key, correlation_id, due_at) VALUES
			('order.paid', '2', '42', 'req', NULL), ('order.paid', '3', 'used', 'req', NULL), ('order.paid', '4', NULL, NULL, NULL),
			('order.paid', '5', 'friday', NULL, '2090-01-06T09:00:00Z'), ('', '6', 'broken', NULL, NULL)`)
		const remedy = "`bridge incoming delete 1`"
		for _, command := range []string{"show", "list", "cancel", "retry"} {
			p.fails(1, []string{"no relay has fired 1 incoming row", remedy}, command, "--dedupe-key", "42")
		}
		if stderr := p.finds([]int64{1}, "req"); !strings.Contains(stderr, remedy) {
			p.t.Errorf("show does not name the incoming row: %q", stderr)
		}
		got := p.run("cancel", "--correlation-id", "req")
		if got.status != 1 || got.out != "cancelled: 1\n" || !strings.Contains(got.err, remedy) {
			p.t.Errorf("a cancel that leaves an incoming row: %+v", got)
		}
		p.outputHas("cancel --dedupe-key used", "cancelled: 0") // row 2 is a duplicate, and gives no event
		p.outputHas("incoming delete 1", "deleted: 1")
		p.arrives("a4")

		p.fails(1, []string{"`bridge incoming delete 5`"}, "show", "broken")
		p.outputHas("cancel --dedupe-key friday", "cancelled: 1")
		p.outputHas("retry --early --receiver a", "retried: 0")
		p.arrives("")
	})
}

func TestOwnIDsOfOldEvents(t *testing.T) {
	withProducer(t, func(p *producer) {
		p.order("paid", 1, "--correlation-id", "req", "--dedupe-key", "old")
		p.order("paid", 400, "--correlation-id", "req")
		p.order("paid", 3, "--correlation-id", "done")
		p.db.Exec(`INSERT INTO #incoming (name, payload, correlation_id, due_at)
			VALUES ('order.paid', '4', 'req', '2090-01-06T09:00:00Z'), ('order.paid', '5', 'other', '2090-01-06T09:00:00Z')`)
		p.arrives("a1 a3 a400")
		month := stores.Pick(p.db, map[string]string{
			"postgres": "interval '30 days'", "mysql": "30 * 86400000000", "sqlite": "30 * 86400000000",
		})
		p.db.Exec(`UPDATE #event SET recorded_at = recorded_at - ` + month)
		p.db.Exec(`INSERT INTO #event (name, version, uid, correlation_id, recorded_at)
			WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10)
			SELECT 'filler', 1, uid, 'filler', recorded_at + ` + month + `
			  FROM n AS a, n AS b, n AS c, n AS d, n AS e, #event WHERE id = 1`)

		p.finds([]int64{1}, "--dedupe-key", "old")
		if stderr := p.finds([]int64{4, 2}, "--correlation-id", "req"); !strings.Contains(stderr, "newest 100,000 events") {
			p.t.Errorf("show does not say what it has searched: %q", stderr)
		}
		p.fails(1, []string{"newest 100,000 events", "--since"}, "list", "--correlation-id", "done")
		p.fails(1, []string{"newest 100,000 events", "all since 20"}, "show", "done", "--since", "7d")
		if stderr := p.finds([]int64{4, 2, 1}, "--correlation-id", "req", "--since", "40d"); stderr != "" {
			p.t.Errorf("a complete search prints %q", stderr)
		}
		if got := p.succeeds("cancel", "--correlation-id", "req"); got.out != "cancelled: 1\n" || strings.Contains(got.err, "searched") {
			p.t.Errorf("the cancel of an old event: %+v", got)
		}
		p.outputHas("retry --correlation-id req", "retried: 1")
		p.outputHas("retry --early --receiver a", "retried: 1")
		p.arrives("a400 a5")
	})
}
