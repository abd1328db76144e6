package mysql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// This file creates, locks and deletes the rows of waybill_key. keys.go explains them.

// These are the store.Key.Place of the rows that are neither a dedupe key nor a unique key.
const (
	namedLock       = -3 // see sqldb.Statement.Locks
	turnsOfReceiver = -2
	orderedKey      = -1
)

func digestOf(key store.Key) string {
	digest := sha256.Sum256(fmt.Appendf(nil, "%d %s", key.Place, key.Text))
	return string(digest[:16])
}

// lockOrder has the places of keys. A second unique key precedes the first, because FreeKey locks such a key alone.
var lockOrder = []int{namedLock, orderedKey, 2, 0, 1}

// keyTries limits the repeats of lockKeyRows. Each has a rare cause: a relay has just deleted a row, or two side
// connections that insert the same rows have had a deadlock.
const keyTries = 10

// lockKeyRows locks keys sorted as text, because a program can sort its calls in the same way.
func (s *step) lockKeyRows(keys []store.Key) error {
	if s.db.bound != nil && s.db.bound.waitsForNoKey() {
		return s.lockKeyRowsWith(keys, s.lockAtOnce)
	}
	return s.lockKeyRowsWith(keys, func(ids []int64) (bool, error) { return s.lockAll(ids, awaitLocked) })
}

// keyLocker locks rows by their ids. It reports false if one is gone.
type keyLocker func(ids []int64) (bool, error)

func (s *step) lockKeyRowsWith(keys []store.Key, lockRows keyLocker) error {
	byText := func(a, b store.Key) int {
		return cmp.Or(cmp.Compare(slices.Index(lockOrder, a.Place), slices.Index(lockOrder, b.Place)), cmp.Compare(a.Text, b.Text))
	}
	missing := column(slices.Compact(slices.SortedFunc(slices.Values(keys), byText)), digestOf)
	for range keyTries {
		found, err := s.db.aside(committed).createKeyRows(s.ctx, missing)
		if err == nil {
			missing, err = lockInOrder(missing, found, lockRows)
		} else if numberOf(err) == errDeadlock {
			continue
		}
		if err != nil || len(missing) == 0 {
			return err
		}
	}
	return errors.New("its row in the table of keys keeps vanishing")
}

// lockInOrder stops at a row that is gone, and returns the digests that it has not locked. A statement locks in the order
// of the ids, so each takes only as many digests as have ascending ids. New rows have those. An old row is alone in its
// statement, because that would otherwise keep the locks of later keys after a relay has deleted the row.
func lockInOrder(digests []string, found map[string]keyRow, lockRows keyLocker) (missing []string, err error) {
	for len(digests) > 0 {
		ids := []int64{found[digests[0]].id}
		for i := 1; i < len(digests); i++ {
			last, next := found[digests[i-1]], found[digests[i]]
			if next.id <= last.id || !last.isYoung || !next.isYoung {
				break
			}
			ids = append(ids, next.id)
		}
		if locked, err := lockRows(ids); err != nil || !locked {
			return digests, err
		}
		digests = digests[len(ids):]
	}
	return nil, nil
}

// lockAll reports whether it has locked each of the rows.
func (s *step) lockAll(ids []int64, how string) (bool, error) {
	locked, err := lock(s, scan.One[int64], selection{keyRows, `id`, `true`, nil, how}, ids)
	return len(locked) == len(ids), err
}

// errKeyInUse has the number of a lock timeout. NOWAIT would give a real one, but with innodb_rollback_on_timeout,
// MariaDB would then end the transaction.
var errKeyInUse = &mysql.MySQLError{Number: errLockTimeout, Message: "another transaction holds the lock"}

func (s *step) lockAtOnce(ids []int64) (bool, error) {
	locked, err := s.lockAll(ids, skipLocked)
	if !locked && err == nil {
		err = errKeyInUse
	}
	return locked, err
}

// keyRow is a row of waybill_key.
type keyRow struct {
	id      int64
	isYoung bool // no relay deletes it in the next minutes
}

const (
	findKeyRowsSQL = `
SELECT digest, id, created_at BETWEEN @now - @young AND @now FROM waybill_key FORCE INDEX (by_digest) WHERE digest IN (@digests)`
	insertKeyRowsSQL = `INSERT IGNORE INTO waybill_key (digest, created_at) VALUES @rows`
)

// createKeyRows returns the rows of digests. Each of its statements commits alone.
func (d *database) createKeyRows(ctx context.Context, digests []string) (map[string]keyRow, error) {
	found := map[string]keyRow{}
	each := func(r scan.Row) error {
		var digest string
		var row keyRow
		err := r.Scan(&digest, &row.id, &row.isYoung)
		found[digest] = row
		return err
	}
	for some := range slices.Chunk(digests, maxIDs) {
		args := []any{named.Args{"digests": some, "young": keyRowsKept - 2*time.Minute}}
		find := sqldb.Statement{Text: findKeyRowsSQL, Args: args, Reset: func() {}, Each: each}
		err := d.step(ctx, func(s *step) error {
			err := s.run(find)
			missing := slices.DeleteFunc(slices.Clone(some), func(digest string) bool { return found[digest].id != 0 })
			if err != nil || len(missing) == 0 {
				return err
			}
			values := column(missing, func(digest string) []any { return []any{digest, d.fromNow(0)} })
			return s.run(sqldb.Exec(insertKeyRowsSQL, named.Args{"rows": values}), find)
		})
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// keyRowsKept is how long the row of a key stays. A key that is used again in that time saves a commit.
const keyRowsKept = 10 * time.Minute

// oldKeyRowsSQL leaves out the newest row, because the lock of a missing id after it would stop all new keys.
const oldKeyRowsSQL = `
SELECT id, created_at BETWEEN @now - @kept AND @now FROM waybill_key
 WHERE id > @after AND id < (SELECT max(id) FROM waybill_key) ORDER BY id LIMIT @limit`

// deleteOldKeyRows ends at the first young row. It leaves locked rows for the next time.
func (d *database) deleteOldKeyRows(ctx context.Context) error {
	for after, more := int64(0), true; more; {
		err := d.step(ctx, func(s *step) error {
			var old []int64
			read := func(r scan.Row, _ *struct{}) error {
				var young bool
				err := r.Scan(&after, &young)
				if !young {
					old = append(old, after)
				}
				return err
			}
			_, err := query(s, read, oldKeyRowsSQL, named.Args{"kept": keyRowsKept, "after": after, "limit": maxIDs})
			if err != nil {
				return err
			}
			more = len(old) == maxIDs
			locked, err := lock(s, scan.One[int64], selection{keyRows, `id`, `true`, nil, skipLocked}, old)
			s.delete(keyRows, locked...)
			return err
		})
		if err != nil {
			return fmt.Errorf("delete the rows of old keys: %w", err)
		}
	}
	return nil
}
