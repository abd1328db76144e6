package files

import (
	"errors"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/text/textfile"
	"github.com/waybill-go/waybill/internal/text/words"
)

// question is an error that a flag settles. Such a value is never left out, because it may well be correct.
type question string

func (q question) Error() string { return string(q) }

// unreadable counts the values that were left out.
type unreadable struct {
	count int
	first textfile.Error
}

// tolerate leaves out a value, or returns the error if that would be wrong.
func (r *reader) tolerate(row row, err error) error {
	if _, isQuestion := errors.AsType[question](err); isQuestion {
		return err
	}
	u := &r.unreadable
	if u.count++; u.count == 1 {
		u.first = textfile.Error{Name: r.name, Line: row.line, Err: err}
	}
	if u.areMany(MaxRows) { // no rest of the file could make up for them
		return errUnreadable
	}
	return nil
}

var errUnreadable = errors.New("too many values are unreadable")

// areMany allows 2% of the rows. In a short file it allows three values, as long as that is at most one in ten.
func (u *unreadable) areMany(rows int) bool { return u.count > max(rows/50, min(3, rows/10)) }

func (u *unreadable) refusal() error {
	if u.count == 1 {
		return &u.first
	}
	return fmt.Errorf("%w (at least %s values are unreadable, which is too many to leave out)", &u.first, words.Grouped(u.count))
}

func (u *unreadable) String() string {
	what, _, _ := strings.Cut(u.first.Err.Error(), ": ")
	if u.count == 1 {
		return fmt.Sprintf("An unreadable value in line %d was ignored (%s).", u.first.Line, what)
	}
	return fmt.Sprintf("%s unreadable values were ignored, the first in line %d (%s).", words.Grouped(u.count), u.first.Line, what)
}
