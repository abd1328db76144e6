//go:build unix

package sqlite_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

// BenchmarkCPU reports the CPU time of a process that runs bridge.Run with three lanes. At a low rate nothing is
// batched, so the fixed costs of each call count. To measure an older commit, copy this file into it.
func BenchmarkCPU(b *testing.B) {
	type placed struct{ ID int }

	// shop adds an ordered receiver, one with a rate and a schedule, as the demo's shop has.
	setup := func(b *testing.B, shop bool) (st *sqlite.Store, owed *sync.WaitGroup) {
		owed = new(sync.WaitGroup)
		reg := waybill.NewRegistry("shop")
		waybill.Declare[placed](reg, "placed")
		add := func(event string, options waybill.Options) {
			run := func(context.Context, *waybill.Delivery) error { owed.Done(); return nil }
			reg.Add(waybill.Receiver{Key: "on." + event, Event: event, Options: options, Run: run})
		}
		add("placed", waybill.Options{})
		add("paid", waybill.Options{Lane: "mail"})
		add("shipped", waybill.Options{Lane: "partners"})
		if shop {
			key := func(*waybill.Registry, *waybill.Event) (string, error) { return "key", nil }
			rate := waybill.Limit{Rate: 60, Per: time.Minute}
			add("booked", waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true}})
			add("changed", waybill.Options{Lane: "partners", Flow: &waybill.Flow{Key: key, PerKey: rate}})
			waybill.Every(reg, "yearly", "0 0 1 1 *", func(time.Time) placed { return placed{} })
		}
		slog.SetDefault(slog.New(slog.DiscardHandler))
		st, err := sqlite.Open(b.Context(), filepath.Join(b.TempDir(), "waybill.db"), reg)
		if err != nil {
			b.Fatal(err)
		}
		var running sync.WaitGroup
		running.Go(func() {
			if err := bridge.Run(b.Context(), st, local.New()); err != nil {
				b.Error(err)
			}
		})
		b.Cleanup(func() {
			running.Wait()
			st.Close()
		})
		time.Sleep(2 * time.Second) // the start is not measured
		return st, owed
	}

	b.Run("100 deliveries a second", func(b *testing.B) {
		st, owed := setup(b, false)
		ticker := time.NewTicker(10 * time.Millisecond)
		defer ticker.Stop()
		before := cpuTime(b)
		for b.Loop() {
			<-ticker.C
			owed.Add(1)
			tx, err := st.DB().BeginTx(b.Context(), nil)
			if err == nil {
				_, err = st.Fire(b.Context(), waybill.FromSQL(tx), placed{ID: 7})
			}
			if err == nil {
				err = tx.Commit()
			}
			if err != nil {
				b.Fatal(err)
			}
		}
		owed.Wait()
		b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(b.N), "CPU-µs/delivery")
	})

	for _, name := range []string{"idle", "idle shop"} {
		b.Run(name, func(b *testing.B) {
			setup(b, name == "idle shop")
			before := cpuTime(b)
			for b.Loop() {
				time.Sleep(time.Second)
			}
			b.ReportMetric(100*(cpuTime(b)-before).Seconds()/b.Elapsed().Seconds(), "%-of-a-core")
		})
	}
}

// cpuTime returns the user and system time of this process.
func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
