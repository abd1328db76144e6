package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// session is a connection of the store, or a transaction with the settings of the program.
type session struct {
	on interface {
		ExecContext(ctx context.Context, text string, args ...any) (sql.Result, error)
		QueryContext(ctx context.Context, text string, args ...any) (*sql.Rows, error)
		QueryRowContext(ctx context.Context, text string, args ...any) *sql.Row
		PrepareContext(ctx context.Context, text string) (*sql.Stmt, error)
	}
	together     bool // it accepts several statements in one round trip
	interpolates bool // those can have parameters, because the DSN has interpolateParams
}

// leavePool closes a connection of the store.
func (s session) leavePool() {
	_ = s.on.(*sql.Conn).Raw(func(any) error { return driver.ErrBadConn }) // it returns that error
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
		if !s.together || (len(r.args) > 0 && !s.interpolates) || size > safeSize {
			return n
		}
	}
	return len(requests)
}

// roundTrip returns a result only if no request has rows.
func (s session) roundTrip(ctx context.Context, requests []request) (sql.Result, error) {
	var exec func() (sql.Result, error)
	var query func() (*sql.Rows, error)
	if requests[0].size() <= safeSize {
		text, args := s.join(requests)
		exec = func() (sql.Result, error) { return s.on.ExecContext(ctx, text, args...) }
		query = func() (*sql.Rows, error) { return s.on.QueryContext(ctx, text, args...) }
	} else { // such a request is alone
		prepared, args, err := s.prepareLarge(ctx, requests[0])
		if err != nil {
			return nil, err
		}
		defer prepared.Close()
		exec = func() (sql.Result, error) { return prepared.ExecContext(ctx, args...) }
		query = func() (*sql.Rows, error) { return prepared.QueryContext(ctx, args...) }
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

// join returns the text and the parameters of one round trip.
func (s session) join(requests []request) (text string, args []any) {
	if len(requests) == 1 && !s.interpolates {
		return requests[0].withParameters(inBase64)
	}
	for _, r := range requests {
		args = append(args, column(r.args, encodeArgument)...)
	}
	return strings.Join(column(requests, func(r request) string { return r.text }), ";\n"), args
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

// prepareLarge refuses a request that the server would answer by closing the connection. It asks the session, because each
// keeps the limit that the server had at its start. Base64 would take a quarter of that limit, so it returns the
// plain values unless the session converts them. It prepares even with interpolateParams, because escaping adds bytes.
func (s session) prepareLarge(ctx context.Context, r request) (*sql.Stmt, []any, error) {
	var limit int
	var converts bool
	const ask = `SELECT @@max_allowed_packet, @@character_set_client <> @@character_set_connection`
	if err := s.on.QueryRowContext(ctx, ask).Scan(&limit, &converts); err != nil {
		return nil, nil, err
	}
	const headers = 1024 // of the protocol
	form := unencoded
	if converts {
		form = inBase64
	}
	text, args := r.withParameters(form)
	size := headers + len(text) // each parameter's text is longer than a number in the protocol
	for _, arg := range args {
		data, _ := arg.(string)
		size += len(data)
	}
	if size > limit {
		return nil, nil, fmt.Errorf("the statement has %d bytes, and the server's max_allowed_packet is %d: %w",
			size, limit, sqldb.ErrTooLarge)
	}
	prepared, err := s.on.PrepareContext(ctx, text)
	return prepared, args, err
}

// column returns a value of each element.
func column[T, V any](all []T, value func(T) V) []V {
	values := make([]V, len(all))
	for i, one := range all {
		values[i] = value(one)
	}
	return values
}
