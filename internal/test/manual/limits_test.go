package manual_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/documented"
	"github.com/waybill-go/waybill/internal/text/parse"
)

const year = 365 * 24 * time.Hour

// limitTrials use a value in the unit of the page. The limit must pass, and one more must fail.
func limitTrials(t *testing.T) map[string]func(n int) error {
	text := func(n int) string { return strings.Repeat("a", n) }
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	event := waybill.Event{Name: "a", Payload: []byte("1")}
	fire := func(event any) error { return errorOf(waybill.NewRegistry("shop").Plan(t.Context(), event)) }
	add := func(key string, options waybill.Options, targets ...waybill.Target) error {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: key, Event: "a", Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) { return targets, nil },
		})
		return errors.Join(reg.Err(), errorOf(reg.Plan(t.Context(), event)))
	}
	every := func(name, spec string) error {
		reg := waybill.NewRegistry("shop")
		waybill.Every(reg, name, spec, func(time.Time) waybill.Event { return event })
		return reg.Err()
	}
	limit := func(l waybill.Limit) error { return add("a", waybill.Options{Flow: &waybill.Flow{Limit: l}}) }
	load := func(text, refusal string) error {
		path := filepath.Join(t.TempDir(), "receivers.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := declare.Load(waybill.NewRegistry("shop"), path); strings.Contains(fmt.Sprint(err), refusal) {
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
		"namespace in MySQL":      func(n int) error { return errorOf(schema.InMySQL(text(n))) },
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
		"schedule name":                          func(n int) error { return every(text(n), "@daily") },
		"spec of a schedule":                     func(n int) error { return every("a", strings.Repeat("0", n-8)+" * * * *") },
		"nesting of a receivers file":            func(n int) error { return load(nested(n), "max depth") },
		"errors reported for one receivers file": func(n int) error { return load("receivers:\n"+strings.Repeat("- a\n", n), "correct these first") },
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestLimits(t *testing.T) {
	t.Parallel()
	trials := limitTrials(t)
	for _, limit := range documented.Limits(t) {
		try := trials[limit.What]
		delete(trials, limit.What)
		if try == nil {
			if !limit.Compared {
				t.Errorf("%s: add a trial, or add it to package documented", limit.What)
			}
			continue
		}
		if at, above := try(limit.Number), try(limit.Number+1); at != nil || above == nil {
			t.Errorf("%s: with %d: %v; with one more: %v", limit.What, limit.Number, at, above)
		}
	}
	for what := range trials {
		t.Errorf("the page lacks the limit %q", what)
	}
}
