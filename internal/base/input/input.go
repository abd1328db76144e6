// Package input marks the errors that are caused by a caller's input, such as a negative limit or an unknown name.
// The dashboard answers them with 400 or 404. It treats every other error as its own failure, and logs it.
package input

import (
	"errors"
	"fmt"
)

// Error is about input that the caller has to correct.
type Error struct {
	error
	NotFound bool // the input names something that does not exist
}

func (e *Error) Unwrap() error { return e.error }

// Errorf is fmt.Errorf for wrong input.
func Errorf(format string, args ...any) error { return &Error{error: fmt.Errorf(format, args...)} }

// NotFoundf is Errorf for a name or an id that does not exist.
func NotFoundf(format string, args ...any) error {
	return &Error{error: fmt.Errorf(format, args...), NotFound: true}
}

// Cause returns the Error in err without the texts around it, or else err.
func Cause(err error) error {
	if wrong, ok := errors.AsType[*Error](err); ok {
		return wrong
	}
	return err
}
