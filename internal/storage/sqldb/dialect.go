package sqldb

import "errors"

// Dialect identifies a kind of database. Features use it only to select their statements: see Feature. For all other
// differences they ask for what they need, so that a new database never gets the behaviour of another one.
type Dialect struct {
	Name string // as in an error
	// CancelRollsBack says that cancelling the context of a statement rolls its transaction back, and that later
	// statements then commit alone.
	CancelRollsBack bool

	// answerIn finds an error of such a database in a chain of errors.
	answerIn func(error) Answer
}

// dialects are here and not in their stores, because River and the stores that programs write return such errors too.
var dialects = []*Dialect{Postgres, SQLite, MySQL}

// ErrorKind is the cause of an error, by the database's code.
type ErrorKind int

// The kinds of errors.
const (
	Unknown ErrorKind = iota // there is no code, as after a timeout

	NoPermission
	NoTable
	BadRequest // any other fault of the request, such as a value, a constraint or a trigger

	LockTimeout
	Deadlock
	NoWrites    // the database is read-only, or its disk is full
	Unavailable // any other fault of the server, such as a lost connection or a shutdown
)

// Answer is an error as the database has reported it. The zero value is none.
type Answer struct {
	Kind ErrorKind
	Text string
}

// AnswerIn finds an error of any database in a chain of errors.
func AnswerIn(err error) Answer {
	for _, dialect := range dialects {
		if answer := dialect.answerIn(err); answer.Kind != Unknown {
			return answer
		}
	}
	return Answer{}
}

// ErrTooLarge is the MySQL store's own refusal of a statement that exceeds max_allowed_packet.
var ErrTooLarge = errors.New("raise that setting, or keep large data outside of the payload")

// KindOf returns the kind of an error from any database.
func KindOf(err error) ErrorKind { return AnswerIn(err).Kind }

// OfRequest reports whether the same request would fail again.
func (k ErrorKind) OfRequest() bool { return k == NoPermission || k == NoTable || k == BadRequest }

// OfServer reports whether the same request can work later.
func (k ErrorKind) OfServer() bool { return k != Unknown && !k.OfRequest() }

// IsDenied reports whether a statement has failed because its role lacks a grant.
func IsDenied(err error) bool { return KindOf(err) == NoPermission }

// IsLocked reports whether a statement has failed because another transaction holds a lock in the database of tables.
func IsLocked(tables Tables, err error) bool {
	kind := tables.Dialect().answerIn(err).Kind
	return kind == LockTimeout || kind == Deadlock
}
