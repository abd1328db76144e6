package sqldb

import "errors"

// SQLite is the dialect of package store/sqlite.
var SQLite = &Dialect{Name: "SQLite", CancelRollsBack: true, answerIn: sqliteAnswer}

// Result codes of SQLite. The lowest byte of an extended code is its primary code.
const (
	sqliteGeneric     = 1
	sqliteReadOnly    = 8
	sqliteFull        = 13
	sqliteTooBig      = 18
	sqliteConstraint  = 19
	sqliteMismatch    = 20
	sqliteFailedWrite = 778 // extended; the result of a limit on the file's size
)

type sqliteError interface {
	error
	Code() int
}

func sqliteAnswer(err error) Answer {
	answer, found := errors.AsType[sqliteError](err)
	if !found {
		return Answer{}
	}
	return Answer{sqliteKind(answer.Code()), answer.Error()}
}

func sqliteKind(code int) ErrorKind {
	if code == sqliteFailedWrite {
		return NoWrites
	}
	switch code & 0xff {
	case sqliteReadOnly, sqliteFull:
		return NoWrites
	case sqliteGeneric, sqliteTooBig, sqliteConstraint, sqliteMismatch:
		return BadRequest
	}
	return Unavailable
}
