package web

import (
	"context"
	"encoding/json"
	"html"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// sizingBundle is a dashboard for the lane mail, with a queue lease of 15 minutes.
type sizingBundle struct {
	t       *testing.T
	store   *sqlite.Store
	path    string // of the store
	handler http.Handler
}

func setupSizing(t *testing.T) *sizingBundle {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail.receipt", Event: "*", Options: waybill.Options{Lane: "mail"}, Run: func(context.Context, *waybill.Delivery) error {
		time.Sleep(time.Second)
		return nil
	}})
	reg.AddLane("mail", waybill.LaneOptions{QueueLease: 15 * time.Minute})
	logger, _ := logtest.New()
	b := &sizingBundle{t: t, path: filepath.Join(t.TempDir(), "waybill.db")}
	b.store = sqlitetest.File(t, b.path, reg)
	var err error
	if b.handler, err = New(Config{Store: b.store, Who: anyone, Logger: logger}); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *sizingBundle) get(status int, path string) string {
	b.t.Helper()
	answer := httptest.NewRecorder()
	b.handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	if answer.Code != status {
		b.t.Fatalf("GET %s: status %d, want %d: %s", path, answer.Code, status, answer.Body)
	}
	return answer.Body.String()
}

// has checks that a page has texts.
func (b *sizingBundle) has(path string, texts ...string) string {
	b.t.Helper()
	page := b.get(http.StatusOK, path)
	for _, text := range texts {
		if !strings.Contains(html.UnescapeString(page), text) {
			b.t.Errorf("GET %s: %q is missing in\n%s", path, text, page)
		}
	}
	return page
}

func TestSizingMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		for range 200 {
			if _, err := b.store.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
		}
		ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
		defer stop()
		logger, _ := logtest.New()
		if err := bridge.Run(ctx, b.store, local.New(), bridge.Options{Logger: logger}); err != nil {
			t.Fatal(err)
		}
		b.has("/sizing", `<a href="./sizing/mail">mail</a>`, "15 min", ">long enough<", "200</td>")
		b.has("/sizing/mail", "A queue lease of 900s (15m) is long enough", "This replays 200 deliveries",
			"mail.receipt: Use a Timeout of 30s.")
		b.has("/sizing/mail?question=burst", `name="run" value="1s"`, "the last 200 runs, the median wait")
		var lane laneData
		if err := json.Unmarshal([]byte(b.get(http.StatusOK, "/api/sizing/mail")), &lane); err != nil {
			t.Fatal(err)
		}
		if lane.Runs != 200 || lane.QueueLease != 900 || lane.Advice.Verdict != "long enough" || lane.Plan.Run != 1 {
			t.Errorf("as JSON: %+v", lane)
		}
	})
}

// The dashboard, like size --live, needs no declarations to find the limit and the receivers.
func TestSizingReadsLimitsAndReceivers(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for name, test := range map[string]struct {
		limit waybill.Limit
		want  []string
	}{ // 400 runs of 4 s have had 100 s
		"no limit":    {waybill.Limit{}, []string{"Forecast for 10 slots: 192 deliveries finish in about 1m4", "up to 2 of the 10 slots"}},
		"rate":        {waybill.Limit{Rate: 1}, []string{"finish in about 5m", "With a limit of 1/s, more than 6 slots"}},
		"concurrency": {waybill.Limit{Concurrency: 2}, []string{"finish in about 12m", "With a limit of 30/min"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				reg := waybill.NewRegistry("shop")
				for _, key := range []string{"crm", "mail", "search"} {
					receiver := waybill.Receiver{Key: key, Event: key, Run: func(context.Context, *waybill.Delivery) error {
						time.Sleep(4 * time.Second)
						return nil
					}}
					if key == "crm" && test.limit != (waybill.Limit{}) {
						receiver.Flow = &waybill.Flow{Limit: test.limit}
					}
					reg.Add(receiver)
				}
				b := &sizingBundle{t: t, path: filepath.Join(t.TempDir(), "waybill.db")}
				b.store = sqlitetest.File(t, b.path, reg)
				_, err := b.store.FireAll(t.Context(), slices.Repeat([]any{waybill.Event{Name: "crm", Payload: []byte("{}")}}, 400)...)
				if err != nil {
					t.Fatal(err)
				}
				if b.handler, err = New(Config{Store: sqlitetest.File(t, b.path, waybill.NewRegistry("shop")), Who: anyone}); err != nil {
					t.Fatal(err)
				}
				ctx, stop := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer stop()
				logger, _ := logtest.New()
				running.Go(func() { _ = bridge.Run(ctx, b.store, local.New(), bridge.Options{Logger: logger}) })
				time.Sleep(101500 * time.Millisecond)
				b.has("/sizing/default?question=steady", test.want...)
			})
		})
	}
}

// A key's rate holds back a backlog while slots are free, and other keys send a delivery every two seconds.
func TestSizingSaysFirstThatDeliveriesWaitForALimit(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		type changed struct{ Seller int }
		waybill.Declare[changed](reg, "changed")
		waybill.On(reg, "partner", func(context.Context, changed) error {
			time.Sleep(time.Second)
			return nil
		}, waybill.Options{Flow: &waybill.Flow{
			Key:    waybill.KeyOf(func(e changed) string { return strconv.Itoa(e.Seller) }),
			PerKey: waybill.Limit{Rate: 1, Per: time.Hour},
		}})
		b := &sizingBundle{t: t, path: filepath.Join(t.TempDir(), "waybill.db")}
		b.store = sqlitetest.File(t, b.path, reg)
		var err error
		if b.handler, err = New(Config{Store: b.store, Who: anyone}); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		logger, _ := logtest.New()
		running.Go(func() { _ = bridge.Run(ctx, b.store, local.New(), bridge.Options{Logger: logger}) })
		fire := func(seller int) {
			if _, err := b.store.FireAll(t.Context(), changed{seller}); err != nil {
				t.Fatal(err)
			}
		}
		saysFirst := func(path, want string) string {
			page := b.has(path)
			_, first, _ := strings.Cut(page, `class="notice`)
			if first, _, _ = strings.Cut(first, "</"); !strings.Contains(first, want) {
				t.Errorf("GET %s: the first notice is %q", path, first)
			}
			return page
		}
		const waiting = "50 deliveries are waiting for the rate"
		for range 51 {
			fire(0)
		}
		time.Sleep(30 * time.Second)
		saysFirst("/sizing/default", waiting) // too few runs for advice
		for seller := range 100 {
			fire(seller + 1)
			time.Sleep(2 * time.Second)
		}
		saysFirst("/sizing", waiting)
		b.has("/sizing/default", waiting)
		measured, _, _ := strings.Cut(saysFirst("/sizing/default", "the order or limit of partner alone"), `<form id="scenario"`)
		if !strings.Contains(measured, `question=today" aria-current`) || !strings.Contains(measured, "Today: ") {
			t.Errorf("the page doesn't start with today's load and slots:\n%s", measured)
		}
		if form := b.has("/sizing/default?question=steady"); !regexp.MustCompile(`name="arrivals" value="0\.(49\d?|5|50\d)"`).MatchString(form) {
			t.Errorf("the form does not start with about 0.5 arrivals per second:\n%s", form)
		}
	})
}

// One delivery arrives each second, and their runs begin to take 40 s instead of 1 s. Most of the recorded runs can still
// be fast ones then, and most of the arrivals haven't run yet. An import in between is not steady traffic.
func TestSizingMeasuresALaneThatFallsBehind(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		fastFor time.Duration
		steps   int // of 5 s
	}{"after two good minutes": {2 * time.Minute, 100}, "since its start": {0, 35}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				time.Sleep(55 * time.Second) // the relay only sees the end of its first minute
				reg, began := waybill.NewRegistry("shop"), time.Now()
				reg.Add(waybill.Receiver{Key: "crm", Event: "*", Run: func(context.Context, *waybill.Delivery) error {
					if time.Since(began) >= c.fastFor {
						time.Sleep(39 * time.Second)
					}
					time.Sleep(time.Second)
					return nil
				}})
				b := &sizingBundle{t: t, store: sqlitetest.File(t, filepath.Join(t.TempDir(), "waybill.db"), reg)}
				var err error
				if b.handler, err = New(Config{Store: b.store, Who: anyone}); err != nil {
					t.Fatal(err)
				}
				ctx, stop := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer stop()
				logger, _ := logtest.New()
				running.Go(func() { _ = bridge.Run(ctx, b.store, local.New(), bridge.Options{Logger: logger}) })
				for step := range c.steps {
					events := 5
					if step == 80 {
						events += 200
					}
					if _, err := b.store.FireAll(t.Context(), slices.Repeat([]any{order}, events)...); err != nil {
						t.Fatal(err)
					}
					time.Sleep(5 * time.Second)
				}
				var lane laneData
				if err := json.Unmarshal([]byte(b.get(http.StatusOK, "/api/sizing/default")), &lane); err != nil {
					t.Fatal(err)
				}
				if math.Abs(lane.Arrivals-1) > 0.2 || lane.Plan.Run != 40 {
					t.Errorf("measured %g arrivals per second and runs of %g s, want 1 and 40", lane.Arrivals, lane.Plan.Run)
				}
				b.has("/sizing/default?question=steady", "so a backlog never clears")
			})
		})
	}
}

// Each lane alone would need 7 of the worker's 10 slots.
func TestSizingKnowsThatLanesShareTheirSlots(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		for _, lane := range []string{"a", "b"} {
			reg.Add(waybill.Receiver{Key: lane, Event: "*", Options: waybill.Options{Lane: lane}, Run: func(context.Context, *waybill.Delivery) error {
				time.Sleep(7 * time.Second)
				return nil
			}})
		}
		b := &sizingBundle{t: t, store: sqlitetest.Memory(t, reg)}
		var err error
		if b.handler, err = New(Config{Store: b.store, Who: anyone}); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		logger, _ := logtest.New()
		running.Go(func() { _ = bridge.Run(ctx, b.store, local.New(), bridge.Options{Slots: 10, Logger: logger}) })
		for range 150 {
			if _, err := b.store.FireAll(t.Context(), order); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		b.has("/sizing/a", "for this lane alone")
		b.has("/sizing/a?question=steady", "so a backlog never clears", "of its 10 slots busy")
	})
}

func TestSizingWarnsWhileNothingIsDelivered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		warns := func(text string, err error) {
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(liveEvery)
			b.has("/sizing/mail", text)
		}
		warns("No worker is running for this lane", nil)
		worker := store.Process{ID: "host:1:aa", Kind: "worker", Lanes: []string{"mail"}, Receivers: []string{"mail.receipt"}}
		warns("workers are running, but", b.store.Heartbeat(t.Context(), worker))
		worker.Slots = 20
		if err := b.store.Heartbeat(t.Context(), worker); err != nil {
			t.Fatal(err)
		}
		time.Sleep(liveEvery)
		if page := b.has("/sizing/mail"); strings.Contains(page, "The forecast assumes") {
			t.Errorf("the page still warns with a worker: %s", page)
		}
		for receiver, text := range map[string]string{"": "This lane is paused", "mail.receipt": "mail.receipt is paused"} {
			_, err := b.store.Pause(t.Context(), store.PauseRequest{Lane: "mail", Receiver: receiver})
			warns(text, err)
		}
		if page := b.get(http.StatusBadRequest, "/sizing/mail?p50=1s"); !strings.Contains(page, "needs a p99") {
			t.Errorf("a median alone gets no advice: %s", page)
		}
	})
}

func TestSizingCanAskAboutTurningTheWindowOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		relay := store.Process{ID: "host:1:aa", Kind: "relay", Lanes: []string{"mail"}, Queue: &store.QueueState{Lease: 600, NoWindow: true}}
		if err := b.store.Heartbeat(t.Context(), relay); err != nil {
			t.Fatal(err)
		}
		b.has("/sizing/mail", "With --no-window: A queue lease of 600s")
		b.has("/sizing/mail?no_window=false", `name="no_window" value="false"`, "long enough, because a backlog waits in the database")
	})
}

func TestSizingShowsTheWaitOfAMessageNotOfItsRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		if _, err := b.store.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		claim := store.ClaimRequest{Relay: "relay", Receivers: []string{"mail.receipt"}, Limit: 1, Lease: time.Hour}
		if _, err := b.store.Claim(t.Context(), claim); err != nil {
			t.Fatal(err)
		}
		time.Sleep(7 * time.Second)
		b.has("/sizing/mail", "The oldest message has waited 7s")
	})
}

func TestSizingWithoutRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		b.has("/sizing", "not measured")
		b.has("/sizing/mail", "a measurement needs 30 runs, and this lane has finished 0 runs", "start with examples",
			`name="backlog" value="10000"`, `name="workers" value="20"`)
		if page := b.has("/sizing/mail"); strings.Contains(page, "ith --no-window") {
			t.Errorf("the page is about --no-window, although the lane has a window:\n%s", page)
		}
		b.has("/sizing/mail?no_window=true", "With --no-window")
	})
}

// The advice is that of the command size, for the same values.
func TestSizingInputs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		page := b.has("/sizing/mail?backlog=28000&workers=20&run=1s&no_window=true", "A queue lease of 900s (15m) is too short. Use 1590s (26m30s), or 36 slots.",
			"The last message waits about 23m20s")
		for _, prefix := range []string{"", "/api"} {
			b.has(prefix+"/sizing/mail?backlog=28000&workers=20&run=1s&no_window=true",
				"bridge size --backlog 28000 --slots 20 --run 1s --within 30m --receiver-count 1 --lease 15m --no-window")
		}
		if inline := regexp.MustCompile(`style=|<style|<script>| on[a-z]+=`).FindString(page); inline != "" {
			t.Errorf("the page has %q, which its policy forbids", inline)
		}
		style := b.get(http.StatusOK, "/static/charts.css")
		_, charts, _ := strings.Cut(page, "<main") // the mark has its own colours
		for _, color := range regexp.MustCompile(`(fill|stroke)="#[0-9a-f]+"`).FindAllString(charts, -1) {
			if !strings.Contains(style, "["+color+"]") {
				t.Errorf("%s of a chart is not in charts.css, so it stays the same in the dark", color)
			}
		}
		for _, query := range []string{"backlog=-1", "backlog=28.000", "workers=2.5", "since=soon", "backlog=1e9", "backlog=NaN", "workers=many", "run=-1s", "run=0", "within=0&workers=0", "p50=1s", "outage=1h", "rate_limit=-1", "processes=-1", "no_window=2", "question=why", "growth=0", "cv=-1", "arrivals=-1", "backlog=1000000&workers=1&run=1h"} {
			b.get(http.StatusBadRequest, "/sizing/mail?"+query)
		}
		if page := b.has("/sizing/mail?backlog=0&no_window=true"); regexp.MustCompile(`[", ]NaN`).MatchString(page) {
			t.Errorf("the charts of an empty lane have NaN:\n%s", page)
		}
		b.get(http.StatusNotFound, "/sizing/crm")
	})
}

// Each worker that a team adds keeps slots free too.
func TestSizingAddsWorkersOfTodaysSize(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		worker := store.Process{ID: "host:2:bb", Kind: "worker", Lanes: []string{"mail"}, Slots: 8, Receivers: []string{"mail.receipt", "a", "b"}}
		if err := b.store.Heartbeat(t.Context(), worker); err != nil {
			t.Fatal(err)
		}
		b.has("/sizing/mail?question=steady&arrivals=50&run=1s&receiver_count=3", "run 10 workers with 8 slots each")
		b.has("/sizing/mail?question=steady&arrivals=50&run=1s&receiver_count=3&processes=1", "Use 58 slots")
	})
}

func TestSizingAnswersThePlanner(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		const path = "/sizing/mail?backlog=50000&run=2s&within=30m&arrivals=10"
		load := sizing.NewLoad(50_000)
		load.Workers, load.Run, load.Arrivals, load.Lease = 87, 2*time.Second, 10, 15*time.Minute
		q := planner.Question{Load: load, Workers: planner.Workers{Receivers: 1}, Within: 30 * time.Minute}
		want, err := planner.Answer(t.Context(), planner.Source{}, planner.Request{Question: q})
		if err != nil {
			t.Fatal(err)
		}
		b.has(path+"&workers=87", slices.Concat(want.Paragraphs()...)...)
		b.has(path, "Use 87 slots to finish within 30m.", "With 20 slots, deliveries arrive at least as fast")
		b.has("/api"+path, `"slots_needed"`, `"latest_end_seconds"`)
		b.has("/sizing/mail?backlog=100&run=10m", "Allow more time")
		for query, want := range map[string][]string{ // TestPlannersQuestions of package cli has these commands
			"backlog=0&within=0&arrivals=50":                              {"Use 56 slots to keep up with 50 deliveries/s."},
			"backlog=200000&arrivals=20/s&within=6h":                      {"Use 33 slots", "up to 1h41m"},
			"backlog=100000&p50=1s&p99=20s&within=1h":                     {"Use 38 slots"},
			"backlog=1e5&run=0.3s&rate_limit=20&within=1h":                {"You need 28/s"},
			"backlog=0&outage=1h&arrivals=20&run=0.5s":                    {"Use 34 slots", "outage's 72,000 deliveries"},
			"backlog=0&within=0&arrivals=50&receiver_count=3&processes=4": {"Use 64 slots"},
		} {
			b.has("/sizing/mail?workers=0&"+query, want...)
		}
	})
}

// 20 slots finish 40 runs of 500 ms per second, and half of that is left for the 72,000 deliveries of the outage.
func TestSizingForecastsAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		if err := b.store.Heartbeat(t.Context(), store.Process{ID: "host:2:bb", Kind: "worker", Lanes: []string{"mail"}, Slots: 20}); err != nil {
			t.Fatal(err)
		}
		const path = "/sizing/mail?question=outage&arrivals=20&run=500ms"
		b.has(path, "Use 34 slots", "takes about 1h (p99: 1h1m)", ">Deadline<", ">Outage ends<", ">99% of cases<")
	})
}

func TestSizingPresetsShowOnlyTheirInputs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		for query, want := range map[string]string{
			"question=today":                 "workers backlog within arrivals run",
			"question=burst":                 "workers backlog within arrivals run",
			"question=outage":                "workers outage within arrivals run",
			"question=growth":                "workers growth arrivals run",
			"question=today&rate_limit=5":    "workers backlog within arrivals run rate_limit",
			"backlog=5&outage=1s&arrivals=1": "workers backlog outage within arrivals run",
		} {
			shown := b.has("/sizing/mail?" + query)
			var got []string
			for _, input := range regexp.MustCompile(`type="text" id="(\w+)"`).FindAllStringSubmatch(shown, -1) {
				got = append(got, input[1])
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s shows %v, want %s", query, got, want)
			}
		}
		b.has("/sizing/mail?question=growth&arrivals=0.1", "arrivals of 18/min")
		b.has("/api/sizing/mail", `"backlog":10000`, `"within_seconds":1800`)
	})
}

// countingStore counts how often all deliveries are counted, which is the slowest part of a measurement.
type countingStore struct {
	*sqlite.Store
	counted *int
}

func (s countingStore) Counts(ctx context.Context) ([]store.Count, error) {
	*s.counted++
	return s.Store.Counts(ctx)
}

func TestSizingCountsOnceForAllLanes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, counted := setupSizing(t), 0
		for _, lane := range []string{"crm", "search"} {
			relay := store.Process{ID: "host:1:" + lane, Kind: "relay", Lanes: []string{lane}, Queue: &store.QueueState{Lease: 600}}
			if err := b.store.Heartbeat(t.Context(), relay); err != nil {
				t.Fatal(err)
			}
		}
		var err error
		if b.handler, err = New(Config{Store: countingStore{b.store, &counted}, Who: anyone}); err != nil {
			t.Fatal(err)
		}
		if b.has("/api/sizing", `"lane":"crm"`, `"lane":"mail"`, `"lane":"search"`); counted != 1 {
			t.Errorf("the deliveries were counted %d times", counted)
		}
	})
}

func TestSizingRemedy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		for _, button := range (problem.Finding{Kind: problem.LeaseTooShort, Lane: "mail", Remedy: problem.Remedy{Command: "x"}}).Buttons() {
			b.has("/"+button.Path, "Workers and leases of the lane mail")
		}
	})
}

// The program of the dashboard need not declare receivers. Running relays say which lanes there are.
func TestSizingOfOtherPrograms(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupSizing(t)
		for _, process := range []store.Process{
			{ID: "host:1:aa", Kind: "relay", Lanes: []string{"mail"}, Queue: &store.QueueState{Lease: 600, Receivers: []string{"mail.receipt"}}},
			{ID: "host:2:bb", Kind: "worker", Lanes: []string{"mail"}, Slots: 7},
			{ID: "host:3:cc", Kind: "worker", Lanes: []string{"crm"}, Slots: 9},
		} {
			if err := b.store.Heartbeat(t.Context(), process); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := b.store.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		var err error
		if b.handler, err = New(Config{Store: sqlitetest.File(t, b.path, waybill.NewRegistry("shop")), Who: anyone}); err != nil {
			t.Fatal(err)
		}
		b.has("/sizing", `<a href="./sizing/mail">mail</a>`, "10 min")
		b.has("/sizing/mail", "The queue lease is 600s (10m)", "1 more delivery is due", `name="workers" value="7"`)
		b.get(http.StatusNotFound, "/sizing/male")
	})
}
