package load

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/store"
)

func (r *run) connectMySQL(ctx context.Context) (err error) {
	if r.env.DSN, err = r.env.MySQL(ctx, r.MySQL); err != nil {
		return err
	}
	if r.env.DB, err = r.env.MySQLPool(r.env.DSN, poolSize); err != nil {
		return err
	}
	for range writers { // logins are not part of a measurement
		conn, err := r.env.DB.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
	}
	_, err = r.env.DB.ExecContext(ctx, "CREATE TABLE orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, note TEXT)")
	return err
}

// DescribeMySQL returns the version and the durability of MySQL.
func (l Load) DescribeMySQL(ctx context.Context) (text string, err error) {
	l.OnMySQL = true
	_, err = l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		return nil, r.env.DB.QueryRowContext(ctx, `SELECT CONCAT(VERSION(), ', innodb_flush_log_at_trx_commit=',
			@@innodb_flush_log_at_trx_commit, ', log_bin=', @@log_bin, ', sync_binlog=', @@sync_binlog)`).Scan(&text)
	})
	return text, err
}

// statusOfMySQL returns a counter of the whole server.
func (r *run) statusOfMySQL(ctx context.Context, name string) (value float64, err error) {
	err = r.env.DB.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE '"+name+"'").Scan(new(string), &value)
	return value, err
}

// pageBytes returns how much the server has written to its data files, without the copies in the doublewrite buffer.
func (r *run) pageBytes(ctx context.Context) (float64, error) {
	pages, err := r.statusOfMySQL(ctx, "Innodb_pages_written")
	if err != nil {
		return 0, err
	}
	size, err := r.statusOfMySQL(ctx, "Innodb_page_size")
	return pages * size, err
}

func (r *run) placeOrderInMySQL(ctx context.Context, app system.Instance) (int, error) {
	tx, err := r.env.DB.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	result, err := tx.ExecContext(ctx, "INSERT INTO orders (note) VALUES ('x')")
	if err != nil {
		return 0, err
	}
	id, _ := result.LastInsertId() // this driver returns no error
	if err := app.AddSQL(ctx, tx, r.order(int(id))); err != nil {
		return 0, err
	}
	return int(id), tx.Commit()
}

// Tables is how many rows a store has besides the due ones.
type Tables struct{ Scheduled, Settled int }

// Claim measures the time of a claim of one batch in MySQL. Each batch is fired before it and acknowledged after it.
func (l Load) Claim(ctx context.Context, tables Tables) (Sample, error) {
	const claims = 40
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		r.Jobs = batch
		lane, err := r.openLane(ctx, Local)
		if err != nil {
			return nil, err
		}
		if err := lane.fill(ctx, tables); err != nil {
			return nil, err
		}
		times := make([]time.Duration, claims)
		for i := range times {
			if times[i], err = lane.timeClaim(ctx); err != nil {
				return nil, err
			}
		}
		p50, p99 := percentiles(times)
		return Sample{P50: p50, P99: p99}, nil
	})
}

// fill adds rows of the lane's receiver. They share one event, because a claim reads no events.
func (l *lane) fill(ctx context.Context, tables Tables) error {
	const numbers = `(WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 999)
		SELECT a.i * 1000 + b.i AS i FROM n AS a, n AS b WHERE a.i < %d) AS numbers`
	due, ended := time.Now().Add(time.Hour).UnixMicro(), time.Now().UnixMicro()
	for text, rows := range map[string]int{
		fmt.Sprintf(`INSERT INTO %s_delivery (event_id, receiver, target, max_attempts, available_at, due_at)
			SELECT 1, '%s', '', 20, %[3]d + i, %[3]d + i FROM `, l.env.Name, name, due): tables.Scheduled,
		fmt.Sprintf(`INSERT INTO %s_history (delivery_id, event_id, receiver, target, outcome, attempts, starts,
			max_attempts, due_at, claimed_by, ended_at)
			SELECT i - 1000000, 1, '%s', '', 'succeeded', 1, 1, 20, %[3]d, '', %[3]d FROM `, l.env.Name, name, ended): tables.Settled,
	} {
		if _, err := l.env.DB.ExecContext(ctx, text+fmt.Sprintf(numbers, rows/1000)); err != nil {
			return err
		}
	}
	return nil
}

func (l *lane) timeClaim(ctx context.Context) (time.Duration, error) {
	if _, err := l.store.FireAll(ctx, slices.Repeat([]any{l.event(0)}, batch)...); err != nil {
		return 0, err
	}
	request := store.ClaimRequest{Relay: "bench relay", Receivers: []string{name}, Limit: batch, Lease: time.Minute}
	began := time.Now()
	rows, err := l.store.Claim(ctx, request)
	took := time.Since(began)
	if err != nil {
		return 0, err
	}
	if len(rows) != batch {
		return 0, fmt.Errorf("a claim returned %d of %d due rows", len(rows), batch)
	}
	messages := make([]waybill.Message, len(rows))
	for i, row := range rows {
		messages[i] = row.Message
	}
	return took, l.takeAndAck(ctx, messages)
}
