package mysql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// The rows of waybill_key only serve as locks. Another connection inserts and commits them, so that they can never be
// rolled back. They have serial ids, so a new row never falls into a locked gap, and relays delete them once they are
// 10 minutes old. For an ordered key, the store only takes the lock, and doesn't search for the key.

// These are the values of port.Key.Place. They are part of a key's digest, so all releases must agree on them.
const (
	sharedRate      = -4
	namedLock       = -3 // see sqldb.NamedLock
	turnsOfReceiver = -2
	orderedKey      = -1
	dedupeKey       = 0
	firstUniqueKey  = 1
	secondUniqueKey = 2
)

func digestOf(key port.Key) name {
	digest := sha256.Sum256(fmt.Appendf(nil, "%d %s", key.Place, key.Text))
	return name(digest[:16])
}

// lockOrder has the places of keys. A second unique key precedes the first, because FreeKey locks such a key alone.
var lockOrder = []int{namedLock, orderedKey, secondUniqueKey, dedupeKey, firstUniqueKey}

// keyTries limits the repeats of lockKeyRows. Each has a rare cause: a relay has just deleted a row, or two side
// connections that insert the same rows have had a deadlock.
const keyTries = 10

// lockKeyRows locks keys until the end of the transaction.
func (s *step) lockKeyRows(keys []port.Key) error {
	return s.lockKeyRowsWith(keys, s.keyLocker(), nil)
}

// keyLocker locks rows by their ids. It reports false if one is gone.
type keyLocker func(ids []int64) (bool, error)

func (s *step) keyLocker() keyLocker {
	if s.db.bound != nil && s.db.bound.waitsForNoKey {
		return s.lockAtOnce
	}
	return func(ids []int64) (bool, error) { return s.lockAll(ids, awaitLocked) }
}

// lockKeyRowsWith locks keys sorted as text, because a program can sort its calls in the same way. Unless it has just
// created all their rows, it first calls isNeedless, which can be nil, and locks nothing if that returns true.
func (s *step) lockKeyRowsWith(keys []port.Key, lockRows keyLocker, isNeedless func() (bool, error)) error {
	byText := func(a, b port.Key) int {
		return cmp.Or(cmp.Compare(slices.Index(lockOrder, a.Place), slices.Index(lockOrder, b.Place)), cmp.Compare(a.Text, b.Text))
	}
	missing := column(slices.Compact(slices.SortedFunc(slices.Values(keys), byText)), digestOf)
	for range keyTries {
		found, areNew, err := s.db.createKeyRows(s.ctx, missing)
		if numberOf(err) == errDeadlock {
			continue
		}
		if err == nil && !areNew && isNeedless != nil {
			if needless, err := isNeedless(); needless || err != nil {
				return err
			}
		}
		if err == nil {
			missing, err = lockInOrder(missing, found, lockRows)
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
func lockInOrder(digests []name, found map[name]keyRow, lockRows keyLocker) (missing []name, err error) {
	for len(digests) > 0 && found[digests[0]].id != 0 {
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
	return digests, nil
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

// createKeyRowsSQL needs one round trip, whether or not the rows exist. Without its condition, the insert of an existing row
// would wait for the disk.
const createKeyRowsSQL = `
INSERT IGNORE INTO waybill_key (digest, created_at) SELECT digest, @now FROM (%s) AS wanted
 WHERE (SELECT 1 FROM waybill_key FORCE INDEX (by_digest) WHERE digest = wanted.digest) IS NULL;
SELECT digest, id, created_at BETWEEN @now - @young AND @now, ROW_COUNT()
  FROM waybill_key FORCE INDEX (by_digest) WHERE digest IN (@digests)`

// createKeyRows returns the rows of digests, and whether it has created them all. Each of its statements commits alone.
func (d *database) createKeyRows(ctx context.Context, digests []name) (found map[name]keyRow, areNew bool, err error) {
	found, areNew = map[name]keyRow{}, true
	for some := range slices.Chunk(digests, maxIDs) {
		each := func(r scan.Row) error {
			var digest string
			var row keyRow
			var created int
			err := r.Scan(&digest, &row.id, &row.isYoung, &created)
			found[name(digest)], areNew = row, areNew && created == len(some)
			return err
		}
		var args rows.Where
		wanted := column(some, func(digest name) string { return `SELECT ` + args.Param(digest) + ` AS digest` })
		err := d.lookup(committed).Read(ctx, sqldb.Statement{
			Text: fmt.Sprintf(createKeyRowsSQL, strings.Join(wanted, ` UNION ALL `)), Reset: func() {}, Each: each,
			Args: append(args.Args, named.Args{"digests": some, "young": keyRowsKept - 2*time.Minute}),
		})
		if err != nil {
			return nil, false, err
		}
	}
	return found, areNew, nil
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
