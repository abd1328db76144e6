package ops

import (
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/internal/base/input"
)

// InputError is about a request that cannot be carried out as it is, such as one with a negative limit or an unknown
// receiver. Its text says what to change. An error that is neither this nor a [NotFoundError] is not the caller's
// fault, and usually comes from the store.
type InputError struct{ err error }

func (e *InputError) Error() string { return fmt.Sprint(e.err) }

func (e *InputError) Unwrap() error { return e.err }

// NotFoundError is about an event, a delivery or a lane that does not exist.
type NotFoundError struct{ err error }

func (e *NotFoundError) Error() string { return fmt.Sprint(e.err) }

func (e *NotFoundError) Unwrap() error { return e.err }

// typed gives an error of package input its public type. It wraps the whole error, so that a caller of errors.As gets
// the whole text.
func typed(err error) error {
	switch wrong, isInput := errors.AsType[*input.Error](err); {
	case !isInput:
		return err
	case wrong.NotFound:
		return &NotFoundError{err}
	}
	return &InputError{err}
}

// setType is typed for a function with many returns. It must be deferred.
func setType(err *error) { *err = typed(*err) }

// wrapError is setType, and also begins the error with the name of its action.
func wrapError(err *error, action string) {
	if *err != nil {
		*err = typed(fmt.Errorf("%s: %w", action, *err))
	}
}

func wrongInput(format string, args ...any) error { return typed(input.Errorf(format, args...)) }
