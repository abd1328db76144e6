package figures_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// backlog is a store with random deliveries.
type backlog struct {
	*testing.T
	store.Store
	random *rand.Rand
	db     *stores.Database
	lastID int
}

var (
	tasks       = stored.AsynqOutbox("default")
	placeholder = stored.PlaceholderReceiver("plain")
	declared    = []string{"plain", "ordered", tasks}
)

func openBacklog(t *testing.T, db *stores.Database, seed int) *backlog {
	reg := waybill.NewRegistry("shop")
	run := func(context.Context, *waybill.Delivery) error { return nil }
	flow := waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(key string) string { return key })}
	reg.Add(waybill.Receiver{Key: "plain", Event: "a", Run: run})
	reg.Add(waybill.Receiver{Key: "ordered", Event: "b", Run: run, Options: waybill.Options{Flow: &flow}})
	return &backlog{T: t, Store: db.Open(reg), db: db, random: rand.New(rand.NewPCG(uint64(seed), 0)), lastID: 100}
}

func (b *backlog) must(_ any, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func pick[T any](b *backlog, values ...T) T { return values[b.random.IntN(len(values))] }

// class is a number of equal deliveries.
type class struct {
	receiver, target, lastError string
	rows                        int
	due, next                   time.Duration // from now
	held, queued, running       bool
}

func (b *backlog) add(c class) {
	b.Helper()
	b.Logf("%+v", c)
	after := func(d time.Duration) string { return b.db.Time(time.Now().Add(d)) }
	available, status, taken := after(c.next), "pending", "NULL"
	switch {
	case c.running:
		status, taken = "claimed", after(0)
	case c.queued:
		status = "claimed"
	case c.held:
		available = b.db.Time(time.UnixMicro(int64(stored.KeyOf(c.target))))
	}
	// MySQL limits the depth of a recursion to 1,000.
	ids := fmt.Sprintf(`(WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 39)
SELECT %d + 40 * a.i + b.i AS i FROM n AS a, n AS b WHERE 40 * a.i + b.i < %d) AS s`, b.lastID+1, c.rows)
	b.lastID += c.rows
	uid := stores.Pick(b.db, map[string]string{"postgres": `gen_random_uuid()`, "mysql": `UUID()`, "sqlite": `'u' || i`})
	digest := stores.Pick(b.db, map[string][2]string{
		"postgres": {`target_digest`, `''`}, "mysql": {`attempts`, `0`}, "sqlite": {`target_digest`, `x''`}, // MySQL has none
	})
	b.db.Exec(fmt.Sprintf(`
INSERT INTO #event (id, uid, name, version, payload, recorded_at, correlation_id) SELECT i, %[2]s, 'a', 1, '{}', %[3]s, '' FROM %[1]s;
INSERT INTO #delivery (id, event_id, receiver, target, %[4]s, max_attempts, last_error, status, available_at, due_at, taken_at)
SELECT i, i, '%[5]s', '%[6]s', %[7]s, 20, '%[8]s', '%[9]s', %[10]s, %[11]s, %[12]s FROM %[1]s`,
		ids, uid, after(-2*time.Hour), digest[0], c.receiver, c.target, digest[1], c.lastError, status, available, after(c.due), taken))
}

func (b *backlog) randomClass(receiver string, rows int) class {
	c := class{receiver: receiver, rows: rows, target: pick(b, "a", "b", "c")}
	c.due = pick(b, -time.Hour, -12*time.Minute, -time.Minute, -time.Second, time.Hour, time.Hour)
	c.next = c.due
	switch kind := b.random.IntN(10); {
	case receiver == placeholder:
	case kind < 3 && c.due < 0:
		c.lastError, c.next = "refused", pick(b, -time.Second, time.Minute)
	case kind == 3 && c.due < 0 && rows < 100:
		c.queued, c.running = true, pick(b, false, true)
	case receiver == "ordered":
		c.held = kind < 9
	}
	return c
}

// fill adds a few large classes, and small ones of the same receivers, in any order.
func (b *backlog) fill() {
	ctx := b.Context()
	b.must(b.FireAll(ctx, waybill.Event{Name: "b", Payload: []byte(`"a"`)}))
	time.Sleep(time.Second)
	request := store.ClaimRequest{Relay: "relay", Receivers: []string{"ordered"}, Limit: 100, Lease: time.Hour}
	var claimed []store.Claimed
	poll.Until(b, "a claim", func() bool {
		var err error
		claimed, err = b.Claim(ctx, request)
		b.must(nil, err)
		return len(claimed) > 0
	})
	taken, err := b.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed[0].Message}})
	b.must(nil, err)
	outcome := pick(b, waybill.Succeeded, waybill.Succeeded, waybill.Succeeded, waybill.Failed) // a failure blocks the key
	b.must(b.Ack(ctx, []store.Ack{{Message: taken[0].Claim(), Status: outcome}}))
	time.Sleep(time.Second)
	b.must(b.Claim(ctx, request))

	receivers := []string{"plain", "plain", "ordered", "ordered", tasks, tasks, placeholder}
	main := pick(b, receivers...)
	classes := []class{b.randomClass(main, 1000+b.random.IntN(300))}
	for range b.random.IntN(2) {
		classes = append(classes, b.randomClass(pick(b, receivers...), 100+b.random.IntN(400)))
	}
	for range 1 + b.random.IntN(4) {
		classes = append(classes, b.randomClass(pick(b, main, main, pick(b, receivers...)), 1+b.random.IntN(3)))
	}
	b.random.Shuffle(len(classes), func(i, j int) { classes[i], classes[j] = classes[j], classes[i] })
	for _, c := range classes {
		b.add(c)
	}

	by := ops.Action{By: "ann", Reason: "a test"}
	switch b.random.IntN(8) {
	case 0:
		b.must(ops.PauseKey(ctx, b, "ordered", "b", 0, by))
	case 1:
		b.must(b.Pause(ctx, store.PauseRequest{Lane: "default", Receiver: main, By: by.By, Reason: by.Reason}))
	}
	if pick(b, false, true) {
		b.serve(main, int64(b.random.IntN(300)))
	}
}

// serve lets a relay and a worker seem to run for five minutes, in which some deliveries have succeeded.
func (b *backlog) serve(receiver string, succeeded int64) {
	beat := func() {
		for _, kind := range []string{"relay", "worker"} {
			b.must(nil, b.Heartbeat(b.Context(), store.Process{
				ID: kind, Kind: kind, Lanes: []string{"default"}, Receivers: declared, Slots: 2,
				Queue: &store.QueueState{Receivers: declared},
			}))
		}
	}
	beat()
	for range 5 {
		b.must(nil, b.AddTally(b.Context(), []store.Tally{{Receiver: receiver, Succeeded: succeeded / 5}}))
		time.Sleep(time.Minute)
	}
	beat()
}

// verdict returns the problems, and the classes that have rows.
func (b *backlog) verdict(threshold int64) (lines []string, estimated bool) {
	b.Helper()
	var report *ops.Report
	withThreshold(threshold, func() {
		var err error
		report, err = ops.Status(b.Context(), b.Store, nil)
		b.must(nil, err)
	})
	for _, p := range report.Problems {
		lines = append(lines, fmt.Sprint("problem ", p.Kind, " of ", p.Receiver, " since ", p.Since))
	}
	classes := func(of string, waiting, scheduled, running, retrying, failed int64) {
		lines = append(lines, fmt.Sprintf("%s has waiting %t, scheduled %t, running %t, retrying %t, failed %t",
			of, waiting > 0, scheduled > 0, running > 0, retrying > 0, failed > 0))
	}
	for _, r := range report.Receivers {
		classes(r.Key, r.Waiting, r.Scheduled, r.Running, r.Retrying, r.Failed)
		lines = append(lines, fmt.Sprint(r.Key, " has the oldest of ", r.Oldest, ", unplanned ", r.Unplanned > 0))
		for _, t := range r.TaskTypes {
			classes(r.Key+" "+t.Type, t.Waiting, t.Scheduled, t.Running, t.Retrying, t.Failed)
		}
	}
	slices.Sort(lines) // the numbers decide the order of problems of one kind
	return append(lines, report.Warnings...), report.Estimated
}

func (b *backlog) compare() (verdict string, estimated bool) {
	b.Helper()
	want, _ := b.verdict(math.MaxInt32)
	got, estimated := b.verdict(100)
	if diff := cmp.Diff(want, got); diff != "" {
		b.Errorf("-counted +estimated:\n%s", diff)
	}
	b.compareReceivers()
	return strings.Join(got, "\n"), estimated
}

func (b *backlog) compareReceivers() {
	b.Helper()
	got, err := figures.TableOf(b.Store).Receivers(b.Context())
	b.must(got, err)
	counts, err := b.Store.Counts(b.Context())
	b.must(counts, err)
	var want []string
	for _, count := range counts {
		want = append(want, count.Receiver)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(slices.Compact(got), slices.Compact(want)) {
		b.Errorf("the receivers with deliveries are %q, but the counts have %q", got, want)
	}
}

// inTurn is bubble.Run for subtests that cannot be parallel, because they change the threshold.
func inTurn(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { bubble.Test(t, test) })
}

func TestAnEstimateNeverChangesAVerdict(t *testing.T) {
	bubble.Slow(t)
	for _, kind := range stores.Kinds() {
		seeds, opened, estimates := soak.Size(30, 400), 0, 0
		for seed := range seeds {
			inTurn(t, fmt.Sprint(kind.Name, "/", seed), func(t *testing.T) {
				b := openBacklog(t, kind.New(t), seed)
				opened++
				b.fill()
				if _, estimated := b.compare(); estimated {
					estimates++
				}
			})
		}
		if estimates < opened/4 {
			t.Errorf("%s: only %d of %d stores were estimated", kind.Name, estimates, opened)
		}
	}
}

// A backlog is late if it needs more than 30 minutes. Near that time, a small error of its size would decide.
func TestAnEstimateDoesNotDecideWhetherABacklogIsLate(t *testing.T) {
	late := map[bool]bool{}
	for rows := 1170; rows < 1230; rows += 3 {
		inTurn(t, fmt.Sprint(rows), func(t *testing.T) {
			b := openBacklog(t, stores.SQLite(t), 0)
			for i := range 10 {
				b.add(class{receiver: "plain", rows: (rows + i) / 10, due: -time.Minute, next: -time.Minute})
				b.add(class{receiver: "ordered", rows: 27, due: time.Hour, next: time.Hour})
			}
			b.serve("plain", 200)
			verdict, _ := b.compare()
			late[strings.Contains(verdict, "problem late")] = true
		})
	}
	if len(late) == 1 { // it is empty if the subtests were skipped
		t.Errorf("the backlogs are all on one side of the limit: %v", late)
	}
}

// withThreshold calls f while backlogs of more than rows deliveries are estimated, from few probes.
func withThreshold(rows int64, f func()) {
	counted, oldest, probed := figures.CountedUpTo, figures.OldestRows, figures.ProbedIDs
	defer func() { figures.CountedUpTo, figures.OldestRows, figures.ProbedIDs = counted, oldest, probed }()
	figures.CountedUpTo, figures.OldestRows, figures.ProbedIDs = rows, 5, 250
	f()
}
