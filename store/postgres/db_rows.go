package postgres

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/store/internal/join"
)

// openResult is a result that occupies the connection of a transaction until the program has read it. Other goroutines
// have to know that, and pgx's own check isn't safe for concurrent use.
type openResult struct {
	isClosed atomic.Bool

	mu      sync.Mutex // held while the program reads, because the end of the transaction may close the result
	aborted error
}

var errEndedFirst = errors.New("the transaction has ended before this result was read")

// watch notes a result in the turn of a call. end has to close it.
func watch(call join.Call, isOneRow bool, end func()) *openResult {
	r := new(openResult)
	call.Turn.NoteRows(txchain.Rows{
		IsOpen:   func() bool { return !r.isClosed.Load() },
		IsOneRow: isOneRow,
		Abort: func() {
			r.read(func() (isOver bool) {
				if !r.isClosed.Load() {
					end()
					r.aborted = errEndedFirst
				}
				return true
			})
		},
	})
	return r
}

// read calls f unless the result was aborted, in which case it returns an error.
func (r *openResult) read(f func() (isOver bool)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.aborted != nil {
		return r.aborted
	}
	if f() {
		r.isClosed.Store(true)
	}
	return nil
}

// last is read for a call that closes the result.
func (r *openResult) last(f func() error) (err error) {
	if aborted := r.read(func() bool { err = f(); return true }); aborted != nil {
		return aborted
	}
	return err
}

// unlessFailed is read for a call after whose error pgx may have closed the rows.
func (r watchedRows) unlessFailed(f func() error) (err error) {
	if aborted := r.read(func() bool { err = f(); return r.Rows.Err() != nil }); aborted != nil {
		return aborted
	}
	return err
}

type watchedRows struct {
	pgx.Rows
	*openResult
}

func (r watchedRows) Next() (hasNext bool) {
	_ = r.read(func() bool { hasNext = r.Rows.Next(); return !hasNext }) // Err has the error
	return hasNext
}

func (r watchedRows) Scan(into ...any) error {
	return r.unlessFailed(func() error { return r.Rows.Scan(into...) })
}

func (r watchedRows) Values() (values []any, err error) {
	err = r.unlessFailed(func() (err error) { values, err = r.Rows.Values(); return err })
	return values, err
}

func (r watchedRows) Err() error { return r.unlessFailed(r.Rows.Err) }

func (r watchedRows) Close() { _ = r.last(func() error { r.Rows.Close(); return nil }) }

type watchedRow struct {
	row pgx.Row
	*openResult
}

func (r watchedRow) Scan(into ...any) error {
	return r.last(func() error { return r.row.Scan(into...) })
}

type watchedBatch struct {
	pgx.BatchResults
	*openResult
}

func (b watchedBatch) Close() error { return b.last(b.BatchResults.Close) }
