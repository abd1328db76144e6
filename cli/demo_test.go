package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/cli/demo"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestDemo(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.store, b.backend, b.receivers = "", "", ""
	got := b.succeeds("demo")
	for _, want := range []string{
		"Redis is killed with ", "Redis is back, and it is empty", "No delivery was lost",
		"deliveries          333", "succeeded         325", "for 100 deliveries: exactly once", "bridge migrate",
	} {
		if !strings.Contains(got.err+got.out, want) {
			t.Errorf("%q is missing in\n%s%s", want, got.err, got.out)
		}
	}
	events := b.file("events.jsonl", strings.Repeat(`{"name":"x","payload":1}`+"\n", 12))
	var summary demo.Summary
	if err := json.Unmarshal([]byte(b.succeeds("demo", "--backend", "local", "--json", "--file", events).out), &summary); err != nil {
		t.Fatal(err)
	}
	if summary.Events != 12 || summary.Deliveries != 12+24+3+1 || summary.Failed != 1 || summary.LostMessages != 0 {
		t.Errorf("summary of 12 events: %+v", summary)
	}
}

func TestDemoLeavesNothingOnServers(t *testing.T) {
	t.Parallel()
	redis := miniredis.RunT(t)
	for name, backend := range map[string]string{"River": "river:", "Redis": "redis://" + redis.Addr() + "?read_timeout=10s"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, oneReceiver)
			b.store, b.backend, b.receivers = services.Postgres(t), backend, ""
			b.succeeds("demo", "--file", b.file("events.jsonl", strings.Repeat(`{"name":"x","payload":1}`+"\n", 20)))
			conn, err := pgx.Connect(t.Context(), b.store)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close(t.Context())
			var schemas int
			if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'waybill%'").Scan(&schemas); err != nil || schemas != 0 {
				t.Errorf("%d schemas are left, %v", schemas, err)
			}
			if keys := redis.Keys(); name == "Redis" && len(keys) != 0 {
				t.Errorf("keys are left in Redis: %v", keys)
			}
		})
	}
}
