package layout

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hibiken/asynq"
)

// LastOption returns the last option of type T that asynq.NewTask has got.
func LastOption[T ~string](task *asynq.Task) (last T, found bool) {
	text, found := lastOption(task, reflect.TypeFor[T]())
	return T(text), found
}

// HasTaskID reports whether a task or its further options include asynq.TaskID.
func HasTaskID(task *asynq.Task, opts []asynq.Option) bool {
	return hasOption(task, opts, asynq.TaskID(""))
}

// HasDelay reports whether the time of a task comes from asynq.ProcessIn. It is false if the task also has ProcessAt.
func HasDelay(task *asynq.Task, opts []asynq.Option) bool {
	return hasOption(task, opts, asynq.ProcessIn(0)) && !hasOption(task, opts, asynq.ProcessAt(time.Time{}))
}

func hasOption(task *asynq.Task, opts []asynq.Option, example asynq.Option) bool {
	kind := reflect.TypeOf(example)
	_, inTask := lastOption(task, kind)
	return inTask || slices.ContainsFunc(opts, func(opt asynq.Option) bool { return reflect.TypeOf(opt) == kind })
}

// lastOption reads the private field Task.opts. It returns the value only of an option that is a string, because
// reflection can read only plain values from a private field.
func lastOption(task *asynq.Task, kind reflect.Type) (last string, found bool) {
	opts := reflect.ValueOf(task).Elem().FieldByName("opts")
	if opts.Kind() != reflect.Slice {
		return "", false
	}
	for i := range opts.Len() {
		if opt := opts.Index(i).Elem(); opt.IsValid() && opt.Type() == kind {
			last, found = opt.String(), true
		}
	}
	return last, found
}

// IsPanicTarget reports whether asynq.IsPanicError has passed this target to the method As of an error.
// The type that it looks for is in an internal package of Asynq.
func IsPanicTarget(target any) bool {
	pointer := reflect.TypeOf(target).Elem()
	return pointer.Kind() == reflect.Pointer && pointer.Elem().Name() == "PanicError" &&
		strings.HasPrefix(pointer.Elem().PkgPath(), module+"/")
}

// Page returns the values of asynq.PageSize and asynq.Page, or Asynq's defaults. Their types are private
// integers.
func Page(opts []asynq.ListOption) (size, number int64) {
	size, number = 30, 1
	for _, opt := range opts {
		switch reflect.TypeOf(opt) {
		case reflect.TypeOf(asynq.PageSize(0)):
			size = min(reflect.ValueOf(opt).Int(), math.MaxInt32)
		case reflect.TypeOf(asynq.Page(0)):
			number = min(reflect.ValueOf(opt).Int(), math.MaxInt32)
		}
	}
	return size, number
}
