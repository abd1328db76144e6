package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

func TestSizeText(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, test := range []struct{ args, want string }{
			{"--backlog 50000 --run 2s --within 30m", `Use 64 slots to end within 30m.
  50,000 rows are settled after about 26m16s, and in 99 of 100 cases within 26m59s.
  With several receivers, a worker keeps up to 2 slots free: give --receiver-count.

for 50,000 rows, 32 rows/s (slots ÷ run time), 64 slots, runs of 2s
`},
			{"--backlog 28000 --workers 20 --run 1s --lease 900s --stale-cost full --table", `28,000 rows are settled after about 23m25s, and in 99 of 100 cases within 23m56s.
  With several receivers, a worker keeps up to 2 slots free: give --receiver-count.

With --no-window: A queue lease of 900s (15m) is too short. Use 1590s (26m30s), or 36 slots.
  By calculation, the last message waits at most 26m19s in 99 of 100 cases.
  15,886 rows start in time
  about 12,000 messages are stale, and 18,020 if workers are a little slower
  a backlog of 36,000 rows or more never ends, because workers get only stale messages

Queue leases with --no-window:
 LEASE  ROWS IN TIME  STALE MESSAGES  ALL SETTLED AFTER
    1m           987             all              never
    5m         5,212             all              never
   10m        10,541             all              never
   15m        15,886          12,000             33m20s  yours
   20m        21,241           4,000             26m40s
26m30s        28,209               0             23m20s  recommended

for 28,000 rows, 20 rows/s (slots ÷ run time), 20 slots, runs of 1s
`},
		} {
			if diff := cmp.Diff(test.want, b.succeeds(append([]string{"size"}, strings.Fields(test.args)...)...).out); diff != "" {
				t.Errorf("size %s (-want +got):\n%s", test.args, diff)
			}
		}
	})
}

func TestSizeWithin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		const mails = "--backlog 50000 --run 2s --within 30m "
		for args, want := range map[string]string{
			mails + "--arrivals 10":                                            "Use 87 slots to end within 30m.\n",
			mails + "--workers 20":                                             "Use 64 slots to end within 30m.\n  With 20 slots: 50,000 rows are settled after about 1h23m29s",
			mails + "--workers 20 --arrivals 10":                               "Use 87 slots to end within 30m.\n  With 20 slots: Rows arrive about as fast",
			mails + "--workers 100":                                            "The slots are enough to end within 30m. That needs 64 slots.\n",
			"--backlog 50000 --rate 10 --workers 20 --within 30m":              "Use 64 slots",
			"--backlog 10 --run 1m --cv 0 --within 90s":                        "Use 10 slots",
			"--backlog 100 --run 5m --within 20m --workers 50":                 "Allow more time: no number of slots ends within 20m",
			"--backlog 5000000 --run 20ms --within 1m":                         "Check that the database and the queue are that fast.",
			"--backlog 50000 --workers 20 --run 2s --lease 1h34m --arrivals 5": "50,000 rows is gone after about 2h46m",
			mails + "--no-window":                                              "With --no-window: Use a queue lease of 1770s (29m30s).\n",
		} {
			if out := b.succeeds(strings.Fields("size " + args)...).out; !strings.Contains(out, want) {
				t.Errorf("size %s: %q is missing in\n%s", args, want, out)
			}
		}
		b.fails(1, []string{"no number of slots", "--cv"}, strings.Fields("size --backlog 100 --run 5m --within 20m")...)
	})
}

func TestSizeExitStatus(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for _, test := range []struct {
			args   string
			status int
		}{
			{"size --check --backlog 28000 --rate 20 --lease 1h", 0},
			{"size --check --backlog 28000 --rate 20 --lease 30m", 4},
			{"size --check --backlog 28000 --rate 20 --lease 15m", 5},
			{"size --check --backlog 28000 --rate 20 --arrivals 30 --lease 1h", 5},
			{"size --backlog 28000 --rate 20 --lease 15m", 0},
			{"size --backlog 28000 --rate 20 --arrivals 30", 1},
			{"size --check --backlog 50000 --workers 20 --run 2s --lease 5m", 5},
			{"size --check --backlog 50000 --workers 64 --run 2s --within 30m", 0},
			{"size --check --backlog 50000 --workers 63 --run 2s --within 30m", 5},
			{"simulate --backlog 2000", 0},
			{"simulate --backlog 40000 --lease 15m --stale-cost full --no-window", 5},
		} {
			if got := b.run(strings.Fields(test.args)...); got.status != test.status {
				t.Errorf("%s: exit status %d, want %d: %s", test.args, got.status, test.status, got.err)
			}
		}
		for args, want := range map[string]string{
			"size":                                   "--backlog is missing",
			"size --backlog 10":                      "--run is missing",
			"size --backlog 10 --rate 1 --check":     "--check needs --lease",
			"size --backlog 10 --rate 1 --lane mail": "--lane needs --live",
			"size --backlog 10 --rate 1 --plot a":    "the name must end with .svg",
			"size --backlog -10 --rate 1":            "backlog -10: the value is out of range",
			"size --backlog 1 --rate 1 --stale-cost": "flag needs an argument",
			"size --backlog 10 --within 1m":          "--within needs --run",
			"size --backlog 10 --run 1s --within 0s": "use a time above 0",
			"size --lease 1m --run 1s --within 1m":   "--backlog is missing",
			"simulate --scenario x":                  "--scenario x: use one of burst, steady",
			"simulate --slowdown 3":                  "the scenario burst has no failure",
			"simulate --plot a":                      "the name must end with .svg",
			"simulate --workers 0":                   "the value is out of range",
			"simulate --lane mail":                   "--lane needs --arrivals-from store",
		} {
			bare := *b
			bare.store, bare.backend, bare.receivers = "", "", ""
			bare.fails(2, []string{want}, strings.Fields(args)...)
		}
	})
}

func TestSizePlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		path := filepath.Join(b.folder, "lease.svg")
		b.succeeds("size", "--backlog", "28000", "--rate", "20", "--lease", "15m", "--plot", path)
		chart, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(chart), "yours: 900s (15m)") || !strings.Contains(string(chart), "</svg>") {
			t.Errorf("chart: %v, %.200s", err, chart)
		}
	})
}

func TestSizeLive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: '*', exec: ['true']}\n")
		b.fire(10)
		b.backend = "local:"
		b.fails(1, []string{"too few ended runs"}, "size", "--live")
		b.fire(200)
		b.succeeds("relay", "--once")
		b.succeeds("size", "--live", "--check")
		large := []string{"size", "--live", "--backlog", "28000", "--rate", "20", "--check"}
		out := b.succeeds(large...).out
		for _, want := range []string{
			"A queue lease of 300s (5m) is long enough", "lane default: 0 messages in the queue",
			"the last 210 runs waited", "a: Use a Lease of ",
		} {
			if !strings.Contains(out, want) {
				t.Errorf("%q is missing in\n%s", want, out)
			}
		}
		relay := store.Process{ID: "host:1:a", Kind: "relay", Lanes: []string{"default"}, Queue: &store.QueueState{NoWindow: true}}
		if err := b.openSQLite(waybill.NewRegistry()).Heartbeat(t.Context(), relay); err != nil {
			t.Fatal(err)
		}
		if got := b.run(large...); got.status != 5 || !strings.Contains(got.out, "as a relay runs now: A queue lease of 300s (5m) is too short") {
			t.Errorf("alongside a relay without a window: exit status %d, %s%s", got.status, got.out, got.err)
		}
	})
}

func TestSizeLiveSaysFirstThatDeliveriesWaitForALimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers:\n- {key: a, event: '*', exec: ['true'], flow: {limit: {rate: 1/h}}}\n")
		b.backend = "local:"
		b.fire(3)
		b.succeeds("relay", "--once")
		out := b.succeeds("size", "--live", "--slots", "2", "--run", "1s").out
		if !strings.HasPrefix(out, "a: 2 deliveries are waiting for the rate limit of 1/h") {
			t.Errorf("the answer is:\n%s", out)
		}
	})
}

func TestSimulateText(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		want := `incident: 28,000 rows, 20 slots, runs of 1s, a queue lease of 15m, no window

all rows settled after      23m23s
stale messages              10,000 (predicted: 10,000)
most messages in the queue  28,000
longest wait in the queue   15m
writes per row              3.36
`
		if diff := cmp.Diff(want, b.succeeds("simulate", "--scenario", "incident").out); diff != "" {
			t.Errorf("simulate (-want +got):\n%s", diff)
		}
	})
}

func TestSimulatePlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		path := filepath.Join(b.folder, "chart.svg")
		for _, test := range []struct {
			args   string
			status int
			want   string
		}{
			{"--scenario incident", 0, "without the window: 28,000 rows after 23m23s. With the window: 28,000 rows"},
			{"--scenario incident --backlog 40000 --stale-cost full", 5, "With the window: 40,000 rows"},
			{"--backlog 1", 0, "time (seconds)"},
			{"--backlog 0", 0, "</svg>"},
		} {
			got := b.run(append([]string{"simulate", "--plot", path}, strings.Fields(test.args)...)...)
			data, err := os.ReadFile(path)
			if got.status != test.status || err != nil {
				t.Fatalf("%s: exit status %d, want %d: %s, %v", test.args, got.status, test.status, got.err, err)
			}
			chart := string(data)
			if !strings.Contains(chart, test.want) || strings.Contains(chart, "NaN") || len(chart) > 50_000 {
				t.Errorf("%s: want a small chart with %q, got %d bytes: %.500s", test.args, test.want, len(chart), chart)
			}
		}
		b.fails(1, []string{"--plot"}, "simulate", "--backlog", "1", "--plot", filepath.Join(b.folder, "missing", "a.svg"))
	})
}

func TestSimulateArrivals(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fire(12)
		if got := b.succeeds("simulate", "--arrivals-from", "store", "--lane", "mail").out; !strings.HasPrefix(got, "burst: 12 rows") {
			t.Errorf("simulate with rows of the store:\n%s", got)
		}
		for i, test := range []struct{ text, want string }{
			{"2026-01-31T12:00:00Z\n2026-01-31T12:00:01.5Z\n", ""},
			{"0\n0.5\n3\n", ""},
			{"1\n0\n", ":2: the time is earlier than in the line above"},
			{"soon\n", ":1: soon is not a time"},
			{"", "is empty"},
		} {
			path := b.file(fmt.Sprintf("arrivals%d", i), test.text)
			if test.want == "" {
				b.succeeds("simulate", "--arrivals-from", path)
			} else {
				b.fails(1, []string{path, test.want}, "simulate", "--arrivals-from", path)
			}
		}
	})
}

func TestSignalEndsASimulation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, err := sizing.Scenario("burst")
		if err != nil {
			t.Fatal(err)
		}
		ctx, interrupt := context.WithCancel(t.Context())
		s.MaxEvents, s.Watch = 1, func(sizing.Sample) {
			interrupt()
			select {
			case <-t.Context().Done():
			case <-time.After(time.Minute):
			}
		}
		if _, err := simulateUntil(ctx, s); !errors.Is(err, context.Canceled) {
			t.Errorf("the error is %v, want that of the signal", err)
		}
	})
}
