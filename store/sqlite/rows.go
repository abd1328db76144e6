package sqlite

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Read, Write, WriteAndNotify and WriteInSteps implement rows.DB. Their statements can use @now, which is
// the store's clock. A write reads it under the write lock.

func (d *database) Read(ctx context.Context, statements ...rows.Statement) error {
	now := d.now()
	for _, statement := range statements {
		if err := d.read(ctx, bind(statement, now)); err != nil {
			return err
		}
	}
	return nil
}

func (d *database) read(ctx context.Context, statement rows.Statement) error {
	if statement.Long {
		d = d.searching()
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	return d.query(ctx, d.reader(), statement)
}

func (d *database) Write(ctx context.Context, statements ...rows.Statement) error {
	return d.step(ctx, func(s *step) error { return s.run(statements...) })
}

func (d *database) WriteAndNotify(ctx context.Context, lane string, statements ...rows.Statement) error {
	return d.step(ctx, func(s *step) error { return stepWriter{s}.WriteAndNotify(ctx, lane, statements...) })
}

func (d *database) WriteInSteps(ctx context.Context, f func(context.Context, rows.Writer) error) error {
	return d.step(ctx, func(s *step) error { return f(s.ctx, stepWriter{s}) })
}

// stepWriter is a step as a rows.Writer. It uses the context of the step, which has the timeout.
type stepWriter struct{ step *step }

func (w stepWriter) Write(_ context.Context, statements ...rows.Statement) error {
	return w.step.run(statements...)
}

func (w stepWriter) WriteAndNotify(ctx context.Context, lane string, statements ...rows.Statement) error {
	w.step.db.notifier.add(lane, true)
	return w.Write(ctx, statements...)
}

// run runs statements in order.
func (s *step) run(statements ...rows.Statement) error {
	for _, statement := range statements {
		if err := s.runOne(statement); err != nil {
			return err
		}
	}
	return nil
}

func (s *step) runOne(statement rows.Statement) error {
	if statement.Each != nil {
		return s.db.query(s.ctx, s, bind(statement, s.now))
	}
	if statement.Err != nil {
		return statement.Err
	}
	_, err := s.change(statement.Text, statement.Args...)
	return err
}

// query runs a statement from bind.
func (d *database) query(ctx context.Context, from queries, statement rows.Statement) error {
	if statement.Err != nil {
		return statement.Err
	}
	statement.Text = d.sql(statement.Text)
	return eachRow(ctx, from, statement)
}

// bind supplies @now, replaces the names of parameters by numbers, and converts the values to what the
// tables hold.
func bind(s rows.Statement, now int64) rows.Statement {
	if s.Err != nil {
		return s
	}
	args := slices.Clone(s.Args)
	if strings.Contains(s.Text, "@now") && !slices.ContainsFunc(args, hasNow) {
		args = append(args, named.Args{"now": now})
	}
	s.Text, s.Args, s.Err = named.SQLite.Bind(s.Text, args)
	for i, value := range s.Args {
		switch value := value.(type) {
		case time.Time:
			s.Args[i] = value.UnixMicro()
		case *time.Time:
			if value != nil {
				s.Args[i] = value.UnixMicro()
			}
		case []string:
			s.Args[i] = jsonArray(value)
		}
	}
	return s
}

func hasNow(arg any) bool {
	values, _ := arg.(named.Args)
	_, found := values["now"]
	return found
}

// find and findOne are those of package rows. Many functions have a variable with that name.
func find[T any](
	ctx context.Context, d *database, what string, read func(scan.Row, *T) error, text string, args ...any,
) ([]T, error) {
	return rows.Find(ctx, d, what, read, text, args...)
}

func findOne[T any](
	ctx context.Context, d *database, what string, read func(scan.Row, *T) error, text string, args ...any,
) (T, error) {
	return rows.FindOne(ctx, d, what, read, text, args...)
}

// collect returns all rows of a query. Its text must have the names of the store's tables: see database.sql.
func collect[T any](
	ctx context.Context, from queries, read func(scan.Row, *T) error, text string, args ...any,
) (all []T, err error) {
	text, args, err = named.SQLite.Bind(text, args)
	if err != nil {
		return nil, err
	}
	if err := eachRow(ctx, from, rows.Query(&all, read, text, args...)); err != nil {
		return nil, err
	}
	return all, nil
}

func eachRow(ctx context.Context, from queries, statement rows.Statement) error {
	result, err := from.QueryContext(ctx, statement.Text, statement.Args...)
	if err != nil {
		return err
	}
	defer result.Close()
	statement.Reset()
	for result.Next() {
		if err := statement.Each(result); err != nil {
			return err
		}
	}
	return result.Err()
}

// jsonArray puts a list into one parameter, for json_each.
func jsonArray[T any](values []T) string {
	if values == nil {
		values = []T{}
	}
	text, _ := json.Marshal(values) // cannot fail on strings and numbers
	return string(text)
}

// micros returns a time as the tables hold it.
func micros(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMicro()
}

// orNull stores the zero value as NULL.
func orNull[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}
