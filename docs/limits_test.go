package docs_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/text/parse"
)

const year = 365 * 24 * time.Hour

// limitTrials use a value in the unit of the page. The limit must pass, and one more must fail.
func limitTrials(t *testing.T) map[string]func(n int) error {
	text := func(n int) string { return strings.Repeat("a", n) }
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	event := waybill.Event{Name: "a", Payload: []byte("1")}
	fire := func(event any) error { return errorOf(waybill.NewRegistry().Plan(t.Context(), event)) }
	add := func(key string, options waybill.Options, targets ...waybill.Target) error {
		reg := waybill.NewRegistry()
		reg.Add(waybill.Receiver{
			Key: key, Event: "a", Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) { return targets, nil },
		})
		return errors.Join(reg.Err(), errorOf(reg.Plan(t.Context(), event)))
	}
	every := func(name, spec string) error {
		reg := waybill.NewRegistry()
		waybill.Every(reg, name, spec, func(time.Time) waybill.Event { return event })
		return reg.Err()
	}
	limit := func(l waybill.Limit) error { return add("a", waybill.Options{Flow: &waybill.Flow{Limit: l}}) }
	load := func(text, refusal string) error {
		path := filepath.Join(t.TempDir(), "receivers.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := declare.Load(waybill.NewRegistry(), path); strings.Contains(fmt.Sprint(err), refusal) {
			return err
		}
		return nil
	}
	return map[string]func(int) error{
		"event name":              func(n int) error { return fire(waybill.Event{Name: text(n), Payload: event.Payload}) },
		"dedupe key":              func(n int) error { return fire(waybill.Envelope{Event: event, DedupeKey: text(n)}) },
		"receiver key":            func(n int) error { return add(text(n), waybill.Options{}) },
		"lane name":               func(n int) error { return add("a", waybill.Options{Lane: text(n)}) },
		"namespace in PostgreSQL": func(n int) error { return errorOf(schema.InPostgres(text(n))) },
		"namespace in SQLite":     func(n int) error { return errorOf(schema.InSQLite(text(n))) },
		"nesting of a payload":    func(n int) error { return fire(waybill.Event{Name: "a", Payload: []byte(nested(n))}) },
		"version of an event":     func(n int) error { return fire(waybill.Event{Name: "a", Payload: event.Payload, Version: n}) },
		"`Keep` of an event":      func(n int) error { return fire(waybill.Envelope{Event: event, Keep: time.Duration(n) * year}) },
		"attempts of a delivery":  func(n int) error { return add("a", waybill.Options{MaxAttempts: n}) },
		"duration":                func(n int) error { return errorOf(parse.Duration(fmt.Sprint(365*n, "d"))) },
		"concurrency":             func(n int) error { return limit(waybill.Limit{Concurrency: n}) },
		"runs in a second":        func(n int) error { return limit(waybill.Limit{Rate: float64(n)}) },
		"burst":                   func(n int) error { return limit(waybill.Limit{Rate: 1, Burst: n}) },
		"year of a time": func(n int) error {
			return fire(waybill.Envelope{Event: event, OccurredAt: time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC)})
		},
		"backoff": func(n int) error {
			return add("a", waybill.Options{Backoff: waybill.Backoff{Max: time.Duration(n) * year}})
		},
		"unique keys of a delivery": func(n int) error {
			return add("a", waybill.Options{}, waybill.Target{Name: "a", UniqueKeys: make([]string, n)})
		},
		"schedule name":                         func(n int) error { return every(text(n), "@daily") },
		"spec of a schedule":                    func(n int) error { return every("a", strings.Repeat("0", n-8)+" * * * *") },
		"nesting of a receivers file":           func(n int) error { return load(nested(n), "max depth") },
		"reported mistakes of a receivers file": func(n int) error { return load("receivers:\n"+strings.Repeat("- a\n", n), "correct these first") },
	}
}

func errorOf[T any](_ T, err error) error { return err }

// limitConstants has the limits that need a server or much time for a trial.
var limitConstants = map[string]string{
	"line of a file":   "cli.maxLine",
	"`fire --max-mib`": "cli.maxEventMiB",
	"receivers file":   "declare.maxFile",
	"log lines that wait for a blocked reader":     "cli.maxLogQueue",
	"fields and items of a receivers file":         "declare.maxMarks",
	"values of a receivers file, with its aliases": "declare.maxValues",
	"text of a receivers file, with its aliases":   "declare.maxExpanded",
	"users file of the dashboard":                  "web.maxUsersFile",
	"certificate or key file":                      "internal/text/textfile.maxPEM",
	"events of `demo --file`":                      "cli.maxDemoEvents",
	"size of `demo --file`":                        "cli.maxDemoBytes",
	"rows of `simulate`":                           "sizing.mostRows",
	"lines of `--arrivals-from`":                   "cli.maxArrivals",
	"steps of `simulate`":                          "sizing.MaxEvents",
	"workers of `simulate`":                        "sizing.mostSimulated",
	"relays of `simulate`":                         "sizing.mostRelays",
	"lease that `size` calculates":                 "sizing.longest",
	"body of a request":                            "web.maxForm",
	"pages with live updates":                      "web.liveClients",
	"deliveries in the set of a dry run":           "ops.maxParsedSet",
	"`claimed_by` of a message":                    ".maxClaimedBy",
	"body in the outbox for RabbitMQ 3":            "backend/amqp.maxBody3",
	"body in the outbox for RabbitMQ 4":            "backend/amqp.maxBody4",
	"headers in the outbox for RabbitMQ":           "backend/amqp.maxHeaders",
	"names in the outbox for RabbitMQ":             "backend/amqp.maxText",
	"headers of an HTTP answer":                    "worker/httpreceiver.MaxResponseHeaderBytes",
	"body of an HTTP answer":                       "worker/httpreceiver.maxBody",
	"`Retry-After`":                                "worker/httpreceiver.longest",
	"each output of a command":                     "worker/execreceiver.keptOutput",
	"stored answer":                                "worker.maxAnswer",
	"stored error":                                 "store.maxTextLength",
	"payload on a page of the dashboard":           "web.shownPayload",
}

func TestLimits(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("limits.md")
	if err != nil {
		t.Fatal(err)
	}
	trials := limitTrials(t)
	rows := regexp.MustCompile(`(?m)^\| ([^|]+) \| ([\d,]+) ?(\w*) \|`).FindAllStringSubmatch(string(page), -1)
	if want := len(trials) + len(limitConstants); len(rows) != want {
		t.Errorf("the page has %d limits, and the test %d", len(rows), want)
	}
	units := map[string]int64{"": 1, "bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "hours": int64(time.Hour), "years": int64(year)}
	for _, row := range rows {
		what, unit := row[1], row[3]
		n, _ := strconv.Atoi(strings.ReplaceAll(row[2], ",", ""))
		if try := trials[what]; try != nil {
			if at, above := try(n), try(n+1); at != nil || above == nil {
				t.Errorf("%s: with %d: %v; with one more: %v", what, n, at, above)
			}
		} else if got := constantOf(t, limitConstants[what]); got != fmt.Sprint(int64(n)*units[unit]) {
			t.Errorf("%s: the page has %d %s, and the code %s", what, n, unit, got)
		}
	}
}

// constantOf returns the value of a constant, or of a field in a literal, as in cli.maxLine.
func constantOf(t *testing.T, name string) string {
	folder, name, _ := strings.Cut(name, ".")
	paths, _ := filepath.Glob(filepath.Join("..", folder, "*.go"))
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if value := valueIn(node, name); value != nil {
				text := strings.ReplaceAll(types.ExprString(value), "time.Hour", fmt.Sprint(int64(time.Hour)))
				if result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, text); err == nil {
					return fmt.Sprint(result.Value)
				}
			}
		}
	}
	return "has no constant " + name
}

func valueIn(node ast.Node, name string) ast.Expr {
	switch node := node.(type) {
	case *ast.ValueSpec:
		for i, value := range node.Values {
			if node.Names[i].Name == name {
				return value
			}
		}
	case *ast.KeyValueExpr:
		if types.ExprString(node.Key) == name {
			return node.Value
		}
	}
	return nil
}
