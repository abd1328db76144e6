package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// session is a connection of the store, or a transaction with the settings of the program.
type session struct {
	on interface {
		ExecContext(ctx context.Context, text string, args ...any) (sql.Result, error)
		QueryContext(ctx context.Context, text string, args ...any) (*sql.Rows, error)
		QueryRowContext(ctx context.Context, text string, args ...any) *sql.Row
		PrepareContext(ctx context.Context, text string) (*sql.Stmt, error)
	}
	together bool // it accepts several statements in one round trip
}

// leavePool closes a connection of the store.
func (s session) leavePool() {
	_ = s.on.(*sql.Conn).Raw(func(any) error { return driver.ErrBadConn }) // it returns that error
}

// noteError passes an error of the server to a connection of the store, which sees only that of the first result.
func (s session) noteError(err error) {
	if numberOf(err) != 0 {
		_ = s.on.(*sql.Conn).Raw(func(raw any) error { // it fails for a closed one
			raw.(*conn).resetAfter(err)
			return nil
		})
	}
}

// safeSize is the size of a request that each server accepts. Check refuses one with less than twice as much.
const safeSize = 512 << 10

// send runs requests in order, and stops at the first error.
func (s session) send(ctx context.Context, requests []request) error {
	for len(requests) > 0 {
		n := max(1, s.countTogether(requests))
		if _, err := s.roundTrip(ctx, requests[:n]); err != nil {
			return err
		}
		requests = requests[n:]
	}
	return nil
}

// countTogether returns how many of the first requests fit into one round trip.
func (s session) countTogether(requests []request) int {
	size := 0
	for n, r := range requests {
		size += r.size()
		if !s.together || len(r.args) > 0 || size > safeSize {
			return n
		}
	}
	return len(requests)
}

// roundTrip returns a result only if no request has rows. A request with arguments must be alone.
func (s session) roundTrip(ctx context.Context, requests []request) (sql.Result, error) {
	whole := request{
		text: strings.Join(column(requests, func(r request) string { return r.text }), ";\n"),
		args: requests[0].args,
	}
	if len(whole.args) > 0 || whole.size() > safeSize {
		if err := s.adapt(ctx, &whole); err != nil {
			return nil, err
		}
	}
	exec := func() (sql.Result, error) { return s.on.ExecContext(ctx, whole.text) }
	query := func() (*sql.Rows, error) { return s.on.QueryContext(ctx, whole.text) }
	if len(whole.args) > 0 {
		// With interpolateParams, the driver would escape the arguments, and the request could outgrow its checked size.
		prepared, err := s.on.PrepareContext(ctx, whole.text)
		if err != nil {
			return nil, err
		}
		defer prepared.Close()
		exec = func() (sql.Result, error) { return prepared.ExecContext(ctx, whole.args...) }
		query = func() (*sql.Rows, error) { return prepared.QueryContext(ctx, whole.args...) }
	}

	queries := slices.DeleteFunc(slices.Clone(requests), func(r request) bool { return r.each == nil })
	if len(queries) == 0 {
		return exec()
	}
	results, err := query()
	if err != nil {
		return nil, err
	}
	defer results.Close()
	return nil, readResults(results, queries)
}

// readResults relies on the driver, which skips the results of statements without rows.
func readResults(results *sql.Rows, queries []request) error {
	for i, query := range queries {
		for results.Next() {
			if err := query.each(results); err != nil {
				return err
			}
		}
		hasMore := results.NextResultSet()
		if err := results.Err(); err != nil {
			return err
		}
		if !hasMore && i < len(queries)-1 {
			return errors.New("the server has sent fewer results than it got queries: connect without a proxy")
		}
	}
	return results.Close()
}

// adapt is for a large request. It refuses one that the server would answer by closing the connection. It asks the
// session, because each keeps the limit that the server had at its start.
func (s session) adapt(ctx context.Context, r *request) error {
	var limit int
	var converts bool
	const text = `SELECT @@max_allowed_packet, @@character_set_client <> @@character_set_connection`
	if err := s.on.QueryRowContext(ctx, text).Scan(&limit, &converts); err != nil {
		return err
	}
	if converts { // the driver cannot mark an argument as bytes
		r.text = strings.ReplaceAll(r.text, argument, "FROM_BASE64"+argument)
		r.args = column(r.args, func(arg any) any { return base64.StdEncoding.EncodeToString([]byte(arg.(string))) })
	}
	const headers = 1024 // of the protocol
	size := r.size()
	if size+headers > limit {
		return fmt.Errorf("the statement has %d bytes, and the server's max_allowed_packet is %d: "+
			"raise that setting, or keep large data outside of the payload", size+headers, limit)
	}
	return nil
}

// column returns a value of each element.
func column[T, V any](all []T, value func(T) V) []V {
	values := make([]V, len(all))
	for i, one := range all {
		values[i] = value(one)
	}
	return values
}
