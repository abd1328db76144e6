// Package panics turns a panic in a function of the program into an error, so that it harms no other work.
package panics

import (
	"fmt"
	"runtime/debug"
)

// Error is a panic that was caught.
type Error struct {
	Value string
	Stack []byte
}

func (e *Error) Error() string { return "panic: " + e.Value }

// Catch stores a panic in err. It must be deferred.
func Catch(err *error) {
	if value := recover(); value != nil {
		*err = &Error{Value: fmt.Sprint(value), Stack: debug.Stack()}
	}
}
