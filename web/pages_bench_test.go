//go:build unix && (system || soak)

package web

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// BenchmarkPages loads pages from a new dashboard, so that nothing is cached. The store has 200,000 unfinished
// deliveries, and a million runs of 20 receivers in the last week. cpu-ms/op doesn't include a database server's time.
func BenchmarkPages(b *testing.B) {
	for _, kind := range stores.Kinds() {
		b.Run(kind.Name, func(b *testing.B) {
			db := kind.New(b, stores.Options{Shared: true})
			st := db.Open(waybill.NewRegistry("shop"))
			fillForPages(db)
			for _, page := range []string{
				"", "deliveries", "delivery/1", "receivers", "schedules", "subscriptions",
				"errors", "batches", "incoming", "limits", "sizing", "sizing/default",
				"deliveries?q=correlation_id:req-7", "deliveries?q=unknown",
				"receiver?name=r1", "receiver?name=r1&range=day", "receiver?name=r1&range=week", "receiver?name=r0&range=week",
			} {
				b.Run(page, func(b *testing.B) {
					began := cpuTime()
					for b.Loop() {
						dashboard, _ := New(Config{Store: st, Who: anyone})
						got := httptest.NewRecorder()
						dashboard.ServeHTTP(got, httptest.NewRequest("GET", "http://localhost/"+page, nil))
						if body := got.Body.String(); got.Code != 200 || strings.HasPrefix(page, "receiver?") != strings.Contains(body, "Based on") {
							b.Fatalf("status %d: %s", got.Code, answer{body: body}.text())
						}
					}
					b.ReportMetric(float64((cpuTime()-began).Milliseconds())/float64(b.N), "cpu-ms/op")
				})
			}
		})
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// fillForPages gives r0 half of all runs.
func fillForPages(db *stores.Database) {
	const digits = `(SELECT 0 AS n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 UNION SELECT 5
		UNION SELECT 6 UNION SELECT 7 UNION SELECT 8 UNION SELECT 9)`
	numbers := func(places int) string {
		sum, from := "1", ""
		for i := range places {
			sum, from = fmt.Sprintf("%s + d%d.n * 1%s", sum, i, strings.Repeat("0", i)), fmt.Sprintf("%s, %s AS d%d", from, digits, i)
		}
		return " FROM (SELECT " + sum + " AS i FROM " + from[1:] + ") AS numbers "
	}
	begin := time.Now().Truncate(time.Minute).Add(-7 * 24 * time.Hour)
	at := func(millis string) string {
		unit := stores.Pick(db, map[string]string{"postgres": "interval '1 ms'", "mysql": "1000", "sqlite": "1000"})
		return db.Time(begin) + " + (" + millis + ") * " + unit
	}
	digest := stores.Pick(db, map[string][2]string{
		"postgres": {", target_digest", ", ''"}, "sqlite": {", target_digest", ", x''"}, "mysql": {},
	})
	insert := func(table, rest string) { db.Exec("INSERT INTO " + db.Prefix + table + rest) }
	uid := stores.Pick(db, map[string]string{"postgres": "gen_random_uuid()", "sqlite": "i", "mysql": "uuid()"})
	insert("event", " (uid, name, version, payload, correlation_id, recorded_at) SELECT "+uid+", 'paid', 1, '{}', concat('req-', i), "+
		at("604000000")+numbers(6)+"WHERE i <= 200000")
	insert("delivery", " (event_id, receiver, target, max_attempts, available_at, due_at"+digest[0]+
		") SELECT id, concat('r', id % 20), '', 20, "+at("604000000")+", "+at("604000000")+digest[1]+" FROM "+db.Prefix+"event")
	insert("history", ` (delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, claimed_by,
		due_at, taken_at, ended_at`+digest[0]+`) SELECT 1000000 + i, 1000000 + i, concat('r', CASE WHEN i % 40 < 20 THEN i % 40 ELSE 0 END), '', 'succeeded', 1, 1, 20, '', `+
		at("i * 604 + 799000")+", "+at("i * 604 + 799500")+", "+at("i * 604 + 800000")+digest[1]+numbers(6)+"ORDER BY i")
	for receiver := range 20 {
		insert("tally", fmt.Sprintf(" (minute, receiver, succeeded) SELECT %s, 'r%d', 2 %s", at("i * 60000 + 4800000"), receiver, numbers(4)))
	}
	if db.Name == "postgres" {
		db.Exec("ANALYZE")
	}
}
