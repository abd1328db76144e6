package load

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"syscall"
	"time"
)

// Sample is the result of one run.
type Sample map[Figure]float64

// Figure is a measured quantity. Its text is the key in JSON.
type Figure string

// CPU counts only this process, and MachineCPU all processes. WAL, Statements and RedisCommands count the whole
// server. The WAL of MySQL is its redo log.
const (
	Rate          Figure = "jobs_per_second"
	CPU           Figure = "cpu_us_per_job"
	MachineCPU    Figure = "machine_cpu_us_per_job"
	PerCPU        Figure = "jobs_per_machine_cpu_second"
	WAL           Figure = "wal_bytes_per_job"
	P50           Figure = "p50_ms"
	P99           Figure = "p99_ms"
	Transactions  Figure = "transactions_per_second"
	Statements    Figure = "statements_per_second"
	RedisCommands Figure = "redis_commands_per_second"
)

// sample returns the rate and the costs of f, which returns the time of all jobs.
func (r *run) sample(ctx context.Context, f func() (time.Duration, error)) (Sample, error) {
	if r.Profile != "" {
		file, err := os.Create(r.Profile)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return nil, err
		}
		defer pprof.StopCPUProfile()
	}
	before, err := r.costs(ctx)
	if err != nil {
		return nil, err
	}
	took, err := f()
	if err != nil {
		return nil, err
	}
	after, err := r.costs(ctx)
	sample := growth(before, after, float64(r.Jobs))
	sample[Rate] = float64(r.Jobs) / max(took, time.Microsecond).Seconds()
	return sample, err
}

// costs returns the totals so far.
func (r *run) costs(ctx context.Context) (Sample, error) {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return nil, err
	}
	var wal float64
	var err error
	if r.OnMySQL {
		wal, err = r.statusOfMySQL(ctx, "Innodb_os_log_written")
	} else {
		err = r.env.Pool.QueryRow(ctx, "SELECT (pg_current_wal_insert_lsn() - '0/0')::float8").Scan(&wal)
	}
	costs := Sample{WAL: wal, CPU: float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000}
	if busy, known := r.machineBusy(); known {
		costs[MachineCPU] = float64(busy.Microseconds())
	}
	return costs, err
}

// machineBusy returns how long the threads of all processes have worked. Only Linux reports that.
// Its totals in /proc/stat are samples at the ticks of a clock, which misjudge a load that follows a clock too.
func (r *run) machineBusy() (busy time.Duration, known bool) {
	threads, _ := filepath.Glob("/proc/[0-9]*/task/*/schedstat") // the pattern is valid
	for _, path := range threads {
		var worked time.Duration
		if stat, err := os.ReadFile(path); err == nil { // otherwise the thread has just ended
			_, _ = fmt.Sscan(string(stat), &worked)
			r.worked[path] = worked
		}
	}
	for _, worked := range r.worked {
		busy += worked
	}
	return busy, busy > 0
}

// growth returns the differences of totals, divided by per.
func growth(before, after Sample, per float64) Sample {
	sample := Sample{}
	for figure := range after {
		sample[figure] = (after[figure] - before[figure]) / per
	}
	return sample
}
