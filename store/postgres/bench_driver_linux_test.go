package postgres

import (
	"database/sql"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/services"
)

// BenchmarkFireByDriver commits transactions with one Fire each, on each driver of database/sql in turns. It reports the CPU
// time of this process and of the server's, which has to run on the same machine.
func BenchmarkFireByDriver(b *testing.B) {
	s, pool := benchStore(b, "mail")
	spent := map[string]time.Duration{}
	turns := map[string]func(){}
	for name, connect := range sqlDrivers {
		connector, err := connect(services.PoolConfig(b, pool.Config().ConnString()).ConnConfig)
		if err != nil {
			b.Fatal(err)
		}
		db := sql.OpenDB(connector)
		defer db.Close()
		db.SetMaxOpenConns(1)
		var pid int
		if err := db.QueryRow(`SELECT pg_backend_pid()`).Scan(&pid); err != nil {
			b.Fatal(err)
		}
		turns[name] = func() {
			before := cpuWith(b, pid)
			for i := range benchBatch {
				tx, err := db.BeginTx(b.Context(), nil)
				if err == nil {
					_, err = s.Fire(b.Context(), waybill.FromSQL(tx), benchEvent(i))
				}
				if err != nil || tx.Commit() != nil {
					b.Fatal("fire and commit:", err)
				}
			}
			spent[name] += cpuWith(b, pid) - before
		}
		turns[name]() // prepares the statements
	}
	clear(spent)
	for b.Loop() {
		for _, turn := range turns {
			turn()
		}
	}
	for name, cpu := range spent {
		b.ReportMetric(float64(cpu.Microseconds())/float64(b.N*benchBatch), name+"-cpu-µs/tx")
	}
}

func cpuWith(b *testing.B, pid int) time.Duration {
	var own syscall.Rusage
	var server time.Duration
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &own) // cannot fail with these arguments
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
	if _, scanErr := fmt.Sscan(string(text), &server); err != nil || scanErr != nil {
		b.Skip("the server isn't on this machine")
	}
	return server + time.Duration(own.Utime.Nano()+own.Stime.Nano())
}
