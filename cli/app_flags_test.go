package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/redis/go-redis/v9"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/connect/redisconn"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/files"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/spellings"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/web"
)

// place reads a text. It returns a nil value if it does not show its result.
type place func(text string) (value any, err error)

// spell tries all spellings in one place, except those that have their own meaning there.
func spell[T comparable](t *testing.T, name string, kind spellings.Kind[T], read place, except ...string) {
	t.Helper()
	for text, want := range kind.Right {
		if got, err := read(text); !slices.Contains(except, text) && (err != nil || (got != nil && fmt.Sprint(got) != fmt.Sprint(want))) {
			t.Errorf("%s: %q is %v, %v; want %v", name, text, got, err, want)
		}
	}
	for text, want := range kind.Wrong {
		if _, err := read(text); !slices.Contains(except, text) && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %q: %v, want an error with %q", name, text, err, want)
		}
	}
}

// eachFlag visits all flags of both programs.
func eachFlag(visit func(cmd *cobra.Command, flag *pflag.Flag)) {
	for _, cmd := range allCommands() {
		if !cmd.HasParent() {
			shareReaders(cmd)
		}
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) { visit(cmd, flag) })
	}
}

func spellFlag(t *testing.T, name string, flag *pflag.Flag, set func(string) error) {
	t.Helper()
	kind := flag.Value.Type()
	read := func(text string) (any, error) {
		if err := set(text); err != nil || kind == "func" {
			return nil, err
		}
		return flag.Value.String(), nil
	}
	is := func(names ...string) bool { return slices.Contains(names, flag.Name) }
	switch {
	case is("since", "until"):
		spell(t, name, spellings.Times, read)
		spell(t, name, spellings.Durations, read)
	case is("occurred-at"):
		spell(t, name, spellings.Times, read)
	case is("rate", "rate-limit", "arrivals"):
		spell(t, name, spellings.Rates, read)
	case kind == "duration", is("keep", "older-than", "prune-every", "notify-interval"):
		spell(t, name, spellings.Durations, read)
	case strings.Contains(kind, "int"), is("limit", "batch-size", "prune-batch-size", "burst", "concurrency"):
		spell(t, name, spellings.Counts, read)
	case is("slowdown", "growth"):
		spell(t, name, spellings.Shares, read, "99%", "99.9 %")
	case kind == "float64":
		spell(t, name, spellings.Shares, read)
	case kind == "bool":
		spell(t, name, spellings.Booleans, read)
	case strings.HasPrefix(kind, "string"), is("status", "receiver", "queue", "target", "key", "event", "event-name", "error"):
	case is("dedupe-key", "correlation-id", "message-id", "then", "batch", "parent", "batch-receiver"):
	case is("schedule", "from", "to", "as", "undo", "type", "payload"):
	default:
		t.Errorf("%s: add the flag to one of the cases above", name)
	}
}

func TestSpellingsInFlags(t *testing.T) {
	t.Parallel()
	eachFlag(func(cmd *cobra.Command, flag *pflag.Flag) {
		spellFlag(t, cmd.CommandPath()+" --"+flag.Name, flag, flag.Value.Set)
	})
	spell(t, "--stale-cost", spellings.Durations, func(text string) (any, error) { return parseStaleCost(text) })
	spell(t, "--arrivals-from", spellings.Times, func(text string) (any, error) {
		jobs, err := files.Read(strings.NewReader(text), "file", files.Format{})
		if err != nil {
			return nil, err
		}
		return jobs.Start, nil
	}, "1772616600")
}

func TestSpellingsInVariables(t *testing.T) {
	eachFlag(func(cmd *cobra.Command, flag *pflag.Flag) {
		for _, variable := range flag.Annotations[variables] {
			set := func(text string) error {
				t.Setenv(variable, `"`+text+"\"\r\n")
				defer os.Unsetenv(variable)
				return readEnvironment(cmd)
			}
			spellFlag(t, variable, flag, set)
			if err := set("secret"); err != nil && strings.Contains(err.Error(), "secret") {
				t.Errorf("the error quotes the value: %v", err)
			}
		}
	})
}

func TestSpellingsInYAML(t *testing.T) {
	t.Parallel()
	b := &testBundle{t: t, folder: t.TempDir()}
	type lane = waybill.LaneOptions
	type receiver = *waybill.Receiver
	field := func(format string, value func(receiver, lane) any) place {
		return func(text string) (any, error) {
			reg := waybill.NewRegistry("shop")
			file := "receivers:\n- key: a\n  event: x\n  exec:\n    command: [sh]\n" + fmt.Sprintf(format, text)
			if err := declare.Load(reg, b.file("r.yaml", file)); err != nil {
				return nil, err
			}
			return value(reg.Receiver("a"), reg.Lanes()["default"]), nil
		}
	}
	for format, value := range map[string]func(receiver, lane) any{
		"  delay: %q":                         func(r receiver, _ lane) any { return r.Delay },
		"  lease: %q":                         func(r receiver, _ lane) any { return r.Lease },
		"  timeout: %q":                       func(r receiver, _ lane) any { return r.Timeout },
		"  give_up_after: %q":                 func(r receiver, _ lane) any { return r.GiveUpAfter },
		"  backoff: {base: %q}":               func(r receiver, _ lane) any { return r.Backoff.Base },
		"  backoff: {max: %q}":                func(r receiver, _ lane) any { return r.Backoff.Max },
		"    defer_for: %q":                   func(receiver, lane) any { return nil },
		"events: {x: {keep: %q}}":             func(receiver, lane) any { return nil },
		"lanes: {default: {queue_lease: %q}}": func(_ receiver, l lane) any { return l.QueueLease },
	} {
		spell(t, format, spellings.Durations, field(format, value))
	}
	spell(t, "max_attempts", spellings.Counts, field("  max_attempts: %q", func(r receiver, _ lane) any { return r.MaxAttempts }))
	spell(t, "in_relay", spellings.Booleans, field("lanes: {default: {in_relay: %q}}", func(_ receiver, l lane) any { return l.InRelay }))
	spell(t, "ordered", spellings.Booleans, field("  flow: {by: id, ordered: %q}", func(r receiver, _ lane) any { return r.Flow.Ordered }))
	spell(t, "skip_failed", spellings.Booleans, field("  flow: {by: id, ordered: true, skip_failed: %q}", func(r receiver, _ lane) any { return r.Flow.SkipFailed }))
	for name, limit := range map[string]func(receiver) waybill.Limit{
		"limit": func(r receiver) waybill.Limit { return r.Flow.Limit }, "per_key": func(r receiver) waybill.Limit { return r.Flow.PerKey },
	} {
		start := "  flow:\n    by: id\n    " + name
		spell(t, name, spellings.Counts, field(start+": {concurrency: %q}", func(r receiver, _ lane) any { return limit(r).Concurrency }))
		spell(t, name, spellings.Rates, field(start+": {rate: %q}", func(r receiver, _ lane) any { return limit(r).Rate / limit(r).Per.Seconds() }))
		spell(t, name, spellings.Counts, field(start+": {rate: 1, burst: %q}", func(r receiver, _ lane) any { return limit(r).Burst }))
	}
}

func TestSpellingsInURLs(t *testing.T) {
	t.Parallel()
	option := func(name string, value func(*redis.Options) any) place {
		return func(text string) (any, error) {
			client, err := redisconn.Open("redis://127.0.0.1:9?" + name + "=" + url.QueryEscape(text))
			if err != nil {
				return nil, err
			}
			defer client.Close()
			return value(client.(*redis.Client).Options()), nil
		}
	}
	spell(t, "Redis", spellings.Durations, option("read_timeout", func(o *redis.Options) any { return o.ReadTimeout }), "30")
	spell(t, "Redis", spellings.Counts, option("pool_size", func(o *redis.Options) any { return o.PoolSize }))
	spell(t, "Redis", spellings.Booleans, option("pool_fifo", func(o *redis.Options) any { return o.PoolFIFO }))
	address := closedPort(t)
	spell(t, "RabbitMQ", spellings.Durations, func(text string) (any, error) {
		queue, err := amqp.Open("amqp://" + address + "?connection_timeout=" + url.QueryEscape(text))
		if err != nil {
			return nil, err
		}
		return nil, queue.Close()
	}, "30")
}

func TestSpellingsInEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		st, id := b.openSQLite(waybill.NewRegistry("shop")), int64(0)
		// fired puts the text into a flag, or into a field of a line.
		fired := func(name string, value func(*waybill.Event) any) place {
			return func(text string) (any, error) {
				args := []string{"fire", "--file", "-"}
				if strings.HasPrefix(name, "--") {
					args = []string{"fire", "x", "--payload", "1", name, text}
				}
				line := fmt.Sprintf(`{"name": "x", "payload": 1, %q: %q}`, name, text)
				if got := b.runIn(t.Context(), &output{}, line, args...); got.status != 0 {
					return nil, errors.New(got.err)
				}
				id++
				events, err := st.Events(t.Context(), store.EventFilter{IDs: []int64{id}})
				if len(events) != 1 {
					t.Fatalf("read event %d: %v", id, err)
				}
				return value(events[0]), nil
			}
		}
		for _, name := range []string{"occurred_at", "--occurred-at"} {
			spell(t, name, spellings.Times, fired(name, func(e *waybill.Event) any { return e.OccurredAt.UTC() }))
		}
		spell(t, "version", spellings.Counts, fired("version", func(e *waybill.Event) any { return e.Version }))
		spell(t, "--header", spellings.Headers, fired("--header", func(e *waybill.Event) any { return e.Headers["Token"] }))
		if got := b.succeeds("errors", "--since", "2026-03-04 09:30").out; !strings.Contains(got, "2026-03-04 09:30:00 UTC") {
			t.Errorf("errors --since: %s", got)
		}
	})
}

func TestSpellingsInAPIAndDashboard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		handler, err := web.New(web.Config{Store: b.openSQLite(waybill.NewRegistry("shop")), Who: owner, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		for _, root := range []string{"http://localhost/", "http://localhost/api/"} {
			at := func(path string) place {
				return func(text string) (any, error) {
					answer := httptest.NewRecorder()
					handler.ServeHTTP(answer, httptest.NewRequest("GET", root+fmt.Sprintf(path, url.QueryEscape(text)), nil))
					if answer.Code != http.StatusOK {
						return nil, errors.New(answer.Body.String())
					}
					return nil, nil
				}
			}
			const search = `deliveries?q=since:"%s"`
			for _, path := range []string{"prune?keep=%s", "pause?lane=default&for=%s", search} {
				spell(t, root+path, spellings.Durations, at(path))
			}
			spell(t, root+search, spellings.Times, at(search))
			spell(t, root+"limit", spellings.Counts, at("prune?limit=%s"))
			spell(t, root+"dry_run", spellings.Booleans, func(text string) (any, error) {
				_, err := at("prune?dry_run=%s")(text)
				if err != nil && strings.Contains(err.Error(), "use POST") {
					return false, nil
				}
				return true, err
			})
		}
	})
}

func TestPrintedValuesAreRead(t *testing.T) {
	t.Parallel()
	now := spellings.Moment
	for _, d := range []time.Duration{232 * time.Millisecond, 68 * time.Second, 15 * time.Minute, 39 * time.Hour, 2000 * 24 * time.Hour} {
		for _, text := range []string{d.String(), phrase.Span(d), planner.Span(d.Seconds()), planner.Length(d.Seconds()), planner.Short(d.Seconds())} {
			if got, err := parse.Duration(text); got != d {
				t.Errorf("%q is %s, %v; want %s", text, got, err, d)
			}
		}
		at := now.Add(-d).Truncate(time.Second)
		if got, err := parse.Since(phrase.Clock(at, now)+" UTC", now); !got.Equal(at) {
			t.Errorf("%q is %s, %v", phrase.Clock(at, now), got, err)
		}
		n := int(d.Seconds())
		if got, err := parse.Int(words.Grouped(n)); got != n || err != nil {
			t.Errorf("%q is %d, %v", words.Grouped(n), got, err)
		}
	}
}

func TestNotifyInterval(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{"2 s": 2 * time.Second, "0": -1, "-1s": 0} {
		a := newApp("bridge", waybill.NewRegistry("shop"))
		err := a.root.ParseFlags([]string{"--store=sqlite:a", "--notify-interval=" + text})
		if options, _ := a.storeOptions(0); options.NotifyInterval != want || (err != nil) != (want == 0) {
			t.Errorf("%s is %s, %v; want %s", text, options.NotifyInterval, err, want)
		}
	}
}

func TestHeadersArriveAsTyped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			flags   []string
			want    map[string]string
			warning string
		}{
			{[]string{`Link=</2>; rel="next"`}, map[string]string{"Link": `</2>; rel="next"`}, ""},
			{[]string{`Link=</2>; rel="next", </9>; rel="last"`}, map[string]string{"Link": `</2>; rel="next", </9>; rel="last"`}, ""},
			{[]string{`Accept=text/html;q=0.9,text/plain`}, map[string]string{"Accept": "text/html;q=0.9,text/plain"}, ""},
			{[]string{`Filter={"a":"b=c","d":1}`}, map[string]string{"Filter": `{"a":"b=c","d":1}`}, ""},
			{[]string{"Note=a=1\nb=2"}, map[string]string{"Note": "a=1\nb=2"}, ""},
			{[]string{"Tags: a=1,b=2"}, map[string]string{"Tags": "a=1,b=2"}, ""},
			{[]string{"Tags=a=1,b=secret"}, map[string]string{"Tags": "a=1", "b": "secret"}, "--header 'Tags: VALUE'"},
		} {
			b := setup(t, oneReceiver)
			args := []string{"fire", "a", "--payload", "1"}
			for _, flag := range c.flags {
				args = append(args, "--header", flag)
			}
			got := b.run(args...)
			if got.status != 0 || (got.err == "") != (c.warning == "") || !strings.Contains(got.err, c.warning) || strings.Contains(got.err, "secret") {
				t.Errorf("%q: exit status %d and the log %q, want %q", c.flags, got.status, got.err, c.warning)
			} else if diff := cmp.Diff(c.want, b.events()[0].Headers); diff != "" {
				t.Errorf("%q (-want +got):\n%s", c.flags, diff)
			}
		}
	})
}

// An empty value often is a variable of the shell that is not set.
func TestEmptyValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		for line, want := range map[string]string{
			"fire x --payload 1 --dedupe-key=":     "--dedupe-key",
			"fire x --payload 1 --correlation-id=": "",
			"resume mail --receiver=":              "--receiver",
			"relay --once --worker-id=":            "", // overrides its variable
		} {
			if args := append(strings.Fields(line), "--backend", "local:"); want == "" {
				b.succeeds(args...)
			} else {
				b.fails(2, []string{want + " is empty"}, args...)
			}
		}
	})
}

func TestNameOfTheReceiversFileArrivesAsTyped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		other := b.file("other.yaml", "receivers: [{key: other, event: x, exec: [sh]}]")
		for _, b.receivers = range []string{b.file("Acme, Inc.yaml", oneReceiver), b.file(`the "new".yaml`, oneReceiver), b.receivers + "," + other} {
			if got := b.run("fire", "a", "--payload", "1"); got.status != 0 || got.err != "" {
				t.Errorf("%s: %+v", b.receivers, got)
			}
		}
	})
}

func TestDismissingEveryFailureNeedsAll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupFailed(t, 2)
		b.fails(2, []string{"add --all"}, "cancel", "--status", "failed")
		b.prints("cancelled: 2", "cancel", "--status", "failed", "--all")
	})
}

func TestRunPolls(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers: [{key: crm, event: '*', exec: ['true']}]")
		b.fails(2, []string{"--poll", "above 0"}, "run", "--poll", "0")
		b.fire(1)
		_, stop := b.start("run", "--backend", "local:", "--poll", "200ms")
		b.awaitSuccess()
		stops(t, "run", stop)
	})
}
