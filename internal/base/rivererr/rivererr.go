// Package rivererr recognizes the errors with which a River job cancels or snoozes itself, because receivers that were ported
// from River keep returning them. It goes by the names of their types, since importing those would link River into every
// program.
package rivererr

import (
	"reflect"
	"time"
)

// IsCancel reports whether err is or wraps an error of river.JobCancel.
func IsCancel(err error) bool { return find(err, "*rivertype.JobCancelError") != nil }

// Snooze returns the wait, if err is or wraps an error of river.JobSnooze.
func Snooze(err error) (wait time.Duration, found bool) {
	if err = find(err, "*rivertype.JobSnoozeError"); err == nil {
		return 0, false
	}
	field := reflect.ValueOf(err).Elem().FieldByName("Duration")
	if !field.CanInt() {
		return 0, false
	}
	return time.Duration(field.Int()), true
}

func find(err error, typeName string) error {
	if err == nil || reflect.TypeOf(err).String() == typeName {
		return err
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return find(err.Unwrap(), typeName)
	case interface{ Unwrap() []error }:
		for _, wrapped := range err.Unwrap() {
			if found := find(wrapped, typeName); found != nil {
				return found
			}
		}
	}
	return nil
}
