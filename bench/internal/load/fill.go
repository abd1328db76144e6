package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// Running a million tasks would take half an hour, and rows written by hand would not follow a change of the product.
// So the Outbox runs one task, and its rows in the tables event and history are copied in bulk. For each copy the Outbox
// composes another task, which supplies the task id and the dedupe key. The indexes stay in place meanwhile, so that
// their pages are split and filled as they are in use.

// oldAge is below the default Keep, so the Outbox's own prune leaves the old events to that of the measurement.
const oldAge = 48 * time.Hour

// History is a database with old tasks of the Asynq Outbox. The first run fills it, and later runs share it.
type History struct {
	Events int
	filled *run
}

// Close removes the database.
func (h *History) Close() error {
	if h.filled == nil {
		return nil
	}
	defer func() { h.filled = nil }()
	return h.filled.env.End()
}

// use returns the load with the history's database instead of an empty one.
func (h *History) use(ctx context.Context, l Load) (Load, error) {
	if h.filled == nil {
		limit := 2*time.Minute + time.Duration(h.Events)*time.Millisecond
		ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("it did not end within %s", limit))
		defer cancel()
		h.filled = l.interpolating().newRun()
		h.filled.Payloads = nil // a million real ones would need too much space
		if err := h.filled.fillHistory(ctx, h.Events); err != nil {
			return l, errors.Join(fmt.Errorf("add %d old events: %w", h.Events, err), context.Cause(ctx), h.Close())
		}
	}
	l.shared = h.filled
	return l, nil
}

func (r *run) fillHistory(ctx context.Context, n int) error {
	if err := r.connect(ctx); err != nil {
		return err
	}
	r.env.TaskCheck = QuickCheck
	err := r.runShop(ctx, system.AsynqOutbox, func(ctx context.Context, s *shop) error {
		_, err := s.deliverN(ctx, 1)
		sleep(ctx, afterwork)
		return err
	})
	if err != nil {
		return err
	}
	attempt, err := r.takeModel(ctx, "history")
	if err != nil {
		return err
	}
	event, err := r.takeModel(ctx, "event")
	if err != nil {
		return err
	}
	composer, err := r.env.NewComposer(ctx)
	if err != nil {
		return err
	}
	group, copying := errgroup.WithContext(ctx)
	group.Go(func() error {
		return r.insertCopies(copying, event, n, func(c modelRow) error { return r.renewTask(copying, c, composer) })
	})
	group.Go(func() error { return r.insertCopies(copying, attempt, n, func(modelRow) error { return nil }) })
	if err := group.Wait(); err != nil {
		return err
	}
	return r.finishFill(ctx, n)
}

// modelRow is a row that the product has written, or a copy of it.
type modelRow struct {
	table   string
	columns []string
	values  []any
}

// set ignores a column that the table doesn't have.
func (m modelRow) set(column string, value any) {
	if i := slices.Index(m.columns, column); i >= 0 {
		m.values[i] = value
	}
}

// takeModel removes the only row of a table, and returns it with times that are oldAge earlier.
func (r *run) takeModel(ctx context.Context, table string) (m modelRow, err error) {
	m.table = table
	if r.OnMySQL {
		err = r.readModelInMySQL(ctx, &m)
	} else {
		err = r.readModel(ctx, &m)
	}
	if err != nil {
		return m, fmt.Errorf("read the row of a task in table %s: %w", table, err)
	}
	for i, column := range m.columns {
		switch value := m.values[i].(type) {
		case time.Time:
			m.values[i] = value.Add(-oldAge)
		case int64: // MySQL has times as microseconds
			if strings.HasSuffix(column, "_at") {
				m.values[i] = value - oldAge.Microseconds()
			}
		}
	}
	return m, r.exec(ctx, "DELETE FROM "+r.table(table))
}

func (r *run) readModel(ctx context.Context, m *modelRow) (err error) {
	rows, _ := r.env.Pool.Query(ctx, "SELECT * FROM "+r.table(m.table)) // CollectExactlyOneRow returns the error
	m.values, err = pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) ([]any, error) {
		values, err := row.Values()
		for i, field := range row.FieldDescriptions() {
			m.columns = append(m.columns, field.Name)
			if err == nil && values[i] != nil && field.DataTypeOID == pgtype.JSONOID {
				values[i] = slices.Clone(row.RawValues()[i]) // or each copy would encode it again
			}
		}
		return values, err
	})
	return err
}

func (r *run) readModelInMySQL(ctx context.Context, m *modelRow) error {
	var columns string
	err := r.env.DB.QueryRowContext(ctx, `SELECT GROUP_CONCAT(column_name) FROM information_schema.columns
		WHERE table_schema = DATABASE() AND table_name = ? AND COALESCE(generation_expression, '') = ''`,
		r.table(m.table)).Scan(&columns)
	if err != nil {
		return err
	}
	m.columns = strings.Split(columns, ",")
	m.values = make([]any, len(m.columns))
	targets := make([]any, len(m.columns))
	for i := range targets {
		targets[i] = &m.values[i]
	}
	return r.env.DB.QueryRowContext(ctx, "SELECT "+columns+" FROM "+r.table(m.table)).Scan(targets...)
}

// renewTask turns the copy of an event into that of another task.
func (r *run) renewTask(ctx context.Context, event modelRow, composer *system.Composer) error {
	task, dedupeKey, err := composer.Compose(ctx, r.order(1))
	if err != nil {
		return err
	}
	headers, _ := json.Marshal(task.Headers) // cannot fail on text
	event.set("headers", headers)
	event.set("dedupe_key", dedupeKey)
	if uid := uuid.New(); r.OnMySQL {
		event.set("uid", uid.String())
		event.set("correlation_id", uid.String())
	} else {
		event.set("uid", [16]byte(uid))
	}
	return nil
}

// insertCopies adds copies with the ids 1 to n. change gets each one before it is written.
func (r *run) insertCopies(ctx context.Context, model modelRow, n int, change func(modelRow) error) error {
	const rowsPerStatement = 2000
	for first := 1; first <= n; first += rowsPerStatement {
		rows := make([][]any, min(rowsPerStatement, n+1-first))
		for i := range rows {
			rows[i] = slices.Clone(model.values)
			copied := modelRow{model.table, model.columns, rows[i]}
			for _, column := range []string{"id", "event_id", "delivery_id"} {
				copied.set(column, int64(first+i))
			}
			if err := change(copied); err != nil {
				return err
			}
		}
		if err := r.insertRows(ctx, model, rows); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) insertRows(ctx context.Context, like modelRow, rows [][]any) (err error) {
	if !r.OnMySQL {
		_, err = r.env.Pool.CopyFrom(ctx, pgx.Identifier{r.env.Name, like.table}, like.columns, pgx.CopyFromRows(rows))
		return err
	}
	row := ",(" + strings.Repeat(",?", len(like.columns))[1:] + ")"
	text := fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", r.table(like.table), strings.Join(like.columns, ","), strings.Repeat(row, len(rows))[1:])
	_, err = r.env.DB.ExecContext(ctx, text, slices.Concat(rows...)...)
	return err
}

// finishFill lets new rows continue after the old ids, and does the upkeep that the server would have done long ago.
func (r *run) finishFill(ctx context.Context, n int) error {
	large := r.table("event") + ", " + r.table("history")
	statements := []string{fmt.Sprintf("ALTER TABLE %s AUTO_INCREMENT = %d", r.table("delivery"), n+1), "ANALYZE TABLE " + large}
	if !r.OnMySQL {
		statements = []string{"VACUUM (ANALYZE) " + large}
		for _, table := range []string{"event", "delivery", "history"} {
			statements = append(statements, fmt.Sprintf("SELECT setval(pg_get_serial_sequence('%s', 'id'), %d)", r.table(table), n))
		}
	}
	for _, text := range statements {
		if err := r.exec(ctx, text); err != nil {
			return err
		}
	}
	return r.checkpoint(ctx)
}

// table returns the full name of one of Waybill's tables.
func (r *run) table(name string) string {
	if r.OnMySQL {
		return r.env.Name + "_" + name
	}
	return r.env.Name + "." + name
}

func (r *run) exec(ctx context.Context, text string) (err error) {
	if r.OnMySQL {
		_, err = r.env.DB.ExecContext(ctx, text)
	} else {
		_, err = r.env.Pool.Exec(ctx, text)
	}
	return err
}
