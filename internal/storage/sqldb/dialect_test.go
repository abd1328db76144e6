package sqldb

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

type stateError string

func (e stateError) Error() string    { return "state " + string(e) }
func (e stateError) SQLState() string { return string(e) }

type codeError int

func (e codeError) Error() string { return fmt.Sprint("code ", int(e)) }
func (e codeError) Code() int     { return int(e) }

func TestAnswerIn(t *testing.T) {
	for cause, kind := range map[error]ErrorKind{
		stateError("42501"): NoPermission, stateError("42P01"): NoTable, stateError("23505"): BadRequest,
		stateError("55P03"): LockTimeout, stateError("55000"): BadRequest,
		stateError("40P01"): Deadlock, stateError("40001"): Unavailable,
		stateError("25006"): NoWrites, stateError("25P02"): BadRequest,
		stateError("53100"): NoWrites, stateError("53300"): Unavailable,
		stateError("08006"): Unavailable, stateError("57P01"): Unavailable, stateError("58030"): Unavailable,

		codeError(1): BadRequest, codeError(18): BadRequest, codeError(2067): BadRequest, codeError(20): BadRequest,
		codeError(8): NoWrites, codeError(1032): NoWrites, codeError(13): NoWrites, codeError(778): NoWrites,
		codeError(5): Unavailable, codeError(266): Unavailable,
	} {
		wrapped := errors.Join(errors.New("undo"), fmt.Errorf("claim: %w", cause))
		if got, want := AnswerIn(wrapped), (Answer{kind, cause.Error()}); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
		if kind.OfRequest() == kind.OfServer() {
			t.Errorf("%v must be a fault of either the request or the server", cause)
		}
	}
	if kind := KindOf(context.DeadlineExceeded); kind != Unknown || kind.OfRequest() || kind.OfServer() {
		t.Errorf("a timeout has the kind %d", kind)
	}
}
