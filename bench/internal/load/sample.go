package load

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"syscall"
	"time"
)

// Sample is the result of one run.
type Sample map[Figure]float64

// Figure is a measured quantity. Its text is the key in JSON.
type Figure string

// CPU and Allocations count only this process, CPUWithDatabase also the database server, and MachineCPU all processes.
// WAL, Pages, Statements and RedisCommands count the whole server. The WAL of MySQL is its redo log.
const (
	Rate            Figure = "jobs_per_second"
	CPU             Figure = "cpu_us_per_job"
	CPUWithDatabase Figure = "cpu_with_database_us_per_job"
	DatabaseCPU     Figure = "database_cpu_us_per_job"
	MachineCPU      Figure = "machine_cpu_us_per_job"
	PerCPU          Figure = "jobs_per_machine_cpu_second"
	Allocations     Figure = "allocations_per_job"
	WAL             Figure = "wal_bytes_per_job"
	Pages           Figure = "page_bytes_per_job"
	P50             Figure = "p50_ms"
	P99             Figure = "p99_ms"
	Transactions    Figure = "transactions_per_second"
	RoundTrips      Figure = "round_trips_per_job"
	Statements      Figure = "statements_per_second"
	RedisCommands   Figure = "redis_commands_per_second"
	Claims          Figure = "claims_per_job"
	SlowClaims      Figure = "claims_per_job_at_1_per_second"
	Connections     Figure = "idle_connections"
	BusyP99         Figure = "busy_p99_ms"
	OthersP99       Figure = "others_p99_ms"
	Messages        Figure = "messages_per_job"
	KeyIdle         Figure = "key_idle_ms"
	Unstarted       Figure = "jobs_not_started"
)

// sample returns the rate and the costs of f, which returns the time of all jobs. It may set their number in r.Jobs.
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
	allocated := allocations() // not among the costs, because reading those allocates a lot
	took, err := f()
	if err != nil {
		return nil, err
	}
	allocated = allocations() - allocated
	after, err := r.costs(ctx)
	sample := growth(before, after, float64(r.Jobs))
	sample[Allocations] = float64(allocated) / float64(r.Jobs)
	sample[Rate] = float64(r.Jobs) / max(took, time.Microsecond).Seconds()
	return sample, err
}

// costs returns the totals so far.
func (r *run) costs(ctx context.Context) (Sample, error) {
	used := ownCPU()
	defer func() { r.metering += ownCPU() - used }()
	var wal float64
	var err error
	if r.OnMySQL {
		wal, err = r.statusOfMySQL(ctx, "Innodb_os_log_written")
	} else {
		err = r.env.Pool.QueryRow(ctx, "SELECT (pg_current_wal_insert_lsn() - '0/0')::float8").Scan(&wal)
	}
	costs := Sample{WAL: wal, CPU: float64((used - r.metering).Microseconds())}
	if r.CountsTrips {
		costs[RoundTrips] = float64(r.trips.Load())
	}
	if r.countsPages && err == nil {
		costs[Pages], err = r.pageBytes(ctx)
	}
	machine, database := r.busy()
	if machine > 0 {
		costs[MachineCPU] = float64(machine.Microseconds())
	}
	if database > 0 {
		costs[CPUWithDatabase] = costs[CPU] + float64(database.Microseconds())
	}
	return costs, err
}

func ownCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only with wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func allocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}

type thread struct {
	worked     time.Duration
	ofDatabase bool
}

// busy returns how long the threads of all processes have worked, and those of the database server. Only Linux reports
// that. Its totals in /proc/stat are samples at the ticks of a clock, which misjudge a load that follows a clock too.
func (r *run) busy() (machine, database time.Duration) {
	servers := []string{"postgres\n"}
	if r.OnMySQL {
		servers = []string{"mysqld\n", "mariadbd\n"}
	}
	processes, _ := filepath.Glob("/proc/[0-9]*") // the patterns are valid
	for _, process := range processes {
		program, _ := os.ReadFile(process + "/comm")
		paths, _ := filepath.Glob(process + "/task/*/schedstat")
		for _, path := range paths {
			if stat, err := os.ReadFile(path); err == nil { // otherwise the thread has just ended
				t := thread{ofDatabase: slices.Contains(servers, string(program))}
				_, _ = fmt.Sscan(string(stat), &t.worked)
				r.threads[path] = t
			}
		}
	}
	for _, t := range r.threads {
		if machine += t.worked; t.ofDatabase {
			database += t.worked
		}
	}
	return machine, database
}

// growth returns the differences of totals, divided by per.
func growth(before, after Sample, per float64) Sample {
	sample := Sample{}
	for figure := range after {
		sample[figure] = (after[figure] - before[figure]) / per
	}
	return sample
}
