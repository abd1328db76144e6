package sqldb

import (
	"errors"
	"strings"
)

// Postgres is the dialect of package store/postgres.
var Postgres = &Dialect{Name: "PostgreSQL", answerIn: postgresAnswer}

// postgresKinds has the beginnings of SQLSTATEs. The first match counts.
var postgresKinds = []struct {
	state string
	kind  ErrorKind
}{
	{"42501", NoPermission},
	{"42P01", NoTable},
	{"55P03", LockTimeout},
	{"40P01", Deadlock},
	{"25006", NoWrites}, // a read-only transaction
	{"53100", NoWrites}, // a full disk
	{"08", Unavailable}, // connections
	{"40", Unavailable}, // conflicts
	{"53", Unavailable}, // resources
	{"57", Unavailable}, // cancels and shutdowns
	{"58", Unavailable}, // files
}

// postgresError is what the errors of all drivers implement.
type postgresError interface {
	error
	SQLState() string
}

func postgresAnswer(err error) Answer {
	answer, found := errors.AsType[postgresError](err)
	if !found {
		return Answer{}
	}
	for _, known := range postgresKinds {
		if strings.HasPrefix(answer.SQLState(), known.state) {
			return Answer{known.kind, answer.Error()}
		}
	}
	return Answer{BadRequest, answer.Error()}
}
