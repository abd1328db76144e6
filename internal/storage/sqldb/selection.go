package sqldb

import (
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Selection builds MySQL's form of an operation that searches for rows and locks them. As a single statement, that would
// wait for every open transaction whose rows it passes. So the store first finds the rows without locks, and then locks
// them by their ids.
type Selection struct {
	Table     string
	Unindexed string // a condition that is always true, on a column in no index: see store/mysql/lock.go
	Find      string // returns the ids, and must have the condition @visible: see store/mysql/view.go
	Condition string // must still hold when a row is locked
	Lock      RowLock
	// UnknownWriters is for a table without the column session_id. There @visible selects the uncommitted rows of all
	// transactions, and only SkipLocked leaves out those of others.
	UnknownWriters bool
}

// RowLock is how a Selection locks its rows.
type RowLock int

// The ways to lock rows.
const (
	SkipLocked RowLock = iota // leaves out the rows that other transactions have locked
	AwaitLocked
	ShareLock // waits too, but not for other locks of this kind
)

// Read returns an operation that locks the rows and returns their columns, ordered by id.
func (s Selection) Read(columns string) Operation {
	return s.operation(func(rows LockedRows, each func(scan.Row) error) { rows.Read(columns, each) })
}

// Change returns an operation that locks the rows and runs a statement with their ids as @locked. It returns those ids,
// as RETURNING id would.
func (s Selection) Change(text string) Operation {
	return s.operation(func(rows LockedRows, each func(scan.Row) error) {
		if each != nil {
			rows.Read(`id`, each)
		}
		rows.Change(text)
	})
}

// operation runs at startup, so a forgotten condition fails every test and not a rare call.
func (s Selection) operation(use func(LockedRows, func(scan.Row) error)) Operation {
	if !strings.Contains(s.Find, "@visible") {
		panic("add the condition @visible to the selection " + s.Find)
	}
	return func(args ...any) Statement {
		return Statement{Args: args, Steps: func(in Locker, each func(scan.Row) error) error {
			chunks, err := in.LockRows(s, args)
			for _, rows := range chunks {
				use(rows, each)
			}
			return err
		}}
	}
}

// Locker is what the MySQL store offers to Statement.Steps. Its locks last until the end of the transaction.
type Locker interface {
	// LockRows returns the rows in chunks that are small enough for one statement.
	LockRows(rows Selection, args []any) ([]LockedRows, error)
	// LockNames fails at once if another transaction holds one of the names.
	LockNames(names []string) error
}

// LockedRows adds statements about rows to the store's next round trip.
type LockedRows interface {
	Read(columns string, each func(scan.Row) error)
	Change(text string)
}
