package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// cost has counters, or their growth for one delivery.
type cost struct {
	Postgres float64 `json:"postgres_cpu_us"`
	Process  float64 `json:"process_cpu_us"`
	Redis    float64 `json:"redis_cpu_us"`
	Buffers  float64 `json:"buffers"`
	WAL      float64 `json:"wal_bytes"`
	Disk     float64 `json:"disk_bytes"` // of events and history
}

func (c *cost) figures() []*float64 {
	return []*float64{&c.Postgres, &c.Process, &c.Redis, &c.Buffers, &c.WAL, &c.Disk}
}

func (c cost) plus(factor float64, other cost) cost {
	for i, figure := range c.figures() {
		*figure += factor * *other.figures()[i]
	}
	return c
}

// meter reads the counters of the servers and of this process.
type meter struct {
	conn       *pgx.Conn
	redis      *redis.Client
	postmaster string // its process id
}

func newMeter(ctx context.Context, c config, cleanup *scratch.Cleanup) (*meter, error) {
	options, err := redis.ParseURL(c.redis)
	if err != nil {
		return nil, errors.New("the URL of Redis is not valid")
	}
	conn, err := pgx.Connect(ctx, c.postgres)
	if err != nil { // it may contain the password
		return nil, errors.New("PostgreSQL does not answer: check WAYBILL_TEST_POSTGRES")
	}
	m := &meter{conn: conn, redis: redis.NewClient(options)}
	cleanup.OnEnd(func(ctx context.Context) error { return errors.Join(conn.Close(ctx), m.redis.Close()) })
	session := postgresStat(fmt.Sprintf("/proc/%d", conn.PgConn().PID()))
	if session == nil {
		return nil, errors.New("the processes of PostgreSQL are not in /proc: use a server on this machine, outside a container")
	}
	m.postmaster = session[statParent]
	return m, nil
}

// during returns how much the counters grow while f runs.
func (m *meter) during(ctx context.Context, databases []*database, f func() error) (cost, error) {
	var before, after cost
	if err := errors.Join(m.readTables(ctx, databases, &before), m.readCPU(ctx, &before)); err != nil {
		return cost{}, err
	}
	if err := f(); err != nil {
		return cost{}, err
	}
	err := errors.Join(m.readCPU(ctx, &after), m.readTables(ctx, databases, &after))
	return after.plus(-1, before), err
}

const countersSQL = `
SELECT blks_hit + blks_read, pg_total_relation_size('event') + pg_total_relation_size('history')
  FROM pg_stat_database WHERE datname = current_database()`

func (m *meter) readTables(ctx context.Context, databases []*database, c *cost) (err error) {
	for _, d := range databases {
		for _, conn := range d.pool.AcquireAllIdle(ctx) { // else a session reports up to 10 s later
			_, flushErr := conn.Exec(ctx, `SELECT pg_stat_force_next_flush()`)
			conn.Release()
			err = errors.Join(err, flushErr)
		}
		var own cost
		err = errors.Join(err, d.pool.QueryRow(ctx, countersSQL).Scan(&own.Buffers, &own.Disk))
		*c = c.plus(1, own)
	}
	return errors.Join(err, m.conn.QueryRow(ctx, `SELECT pg_current_wal_insert_lsn() - '0/0'`).Scan(&c.WAL))
}

func (m *meter) readCPU(ctx context.Context, c *cost) error {
	var own syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &own)
	c.Process = float64(own.Utime.Nano()+own.Stime.Nano()) / 1e3
	c.Postgres = float64(m.postgresCPU().Microseconds())
	info := m.redis.InfoMap(ctx, "cpu")
	c.Redis = 1e6 * (number(info.Item("CPU", "used_cpu_sys")) + number(info.Item("CPU", "used_cpu_user")))
	return errors.Join(err, info.Err())
}

// These are fields of /proc/PID/stat, and the unit of its times.
const (
	statName, statParent                 = 1, 3
	statChildrenUser, statChildrenSystem = 15, 16
	statTick                             = 10 * time.Millisecond
)

// postgresCPU returns the time of the server's processes, including those that have ended.
func (m *meter) postgresCPU() (sum time.Duration) {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		stat := postgresStat(dir)
		if stat == nil || (stat[0] != m.postmaster && stat[statParent] != m.postmaster) {
			continue
		}
		sum += time.Duration(number(stat[statChildrenUser])+number(stat[statChildrenSystem])) * statTick
		if nanoseconds := fieldsOf(dir + "/schedstat"); len(nanoseconds) > 0 {
			sum += time.Duration(number(nanoseconds[0]))
		}
	}
	return sum
}

// postgresStat returns nil for a process of another program.
func postgresStat(dir string) []string {
	if stat := fieldsOf(dir + "/stat"); len(stat) > statChildrenSystem && stat[statName] == "(postgres)" {
		return stat
	}
	return nil
}

// fieldsOf returns nothing for the file of a process that has ended.
func fieldsOf(path string) []string {
	text, _ := os.ReadFile(path)
	return strings.Fields(string(text))
}

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}
