package join

import (
	"reflect"
	"sync/atomic"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/storage/port"
)

// Handle returns the driver's own transaction, which is the same pointer for all its wrappers, or nil if it is hidden.
func Handle(tx waybill.Tx) any {
	if isOfSQL(tx) {
		if handle, err := SQLTx(tx); err == nil {
			return handle
		}
		return nil
	}
	var handle any
	for inner := any(tx); inner != nil; inner = port.Embedded[waybill.Tx](inner) {
		handle = inner
	}
	if reflect.ValueOf(handle).Kind() != reflect.Pointer {
		return nil
	}
	return handle
}

func turnOf(link *txchain.Link) *txchain.Turn {
	if link.Turn.Load() == nil {
		link.Turn.CompareAndSwap(nil, txchain.TurnOf(Handle(link.Tx.(waybill.Tx))))
	}
	return link.Turn.Load()
}

// isClosed reads the private fields of pgx and database/sql, which have no method for this. In doubt it returns false.
func isClosed(tx waybill.Tx) bool {
	value := reflect.Indirect(reflect.ValueOf(Handle(tx)))
	if value.Kind() != reflect.Struct {
		return false
	}
	switch value.Type().String() {
	case "sql.Tx":
		done := value.FieldByName("done")
		return done.IsValid() && done.Type() == reflect.TypeFor[atomic.Bool]() && (*atomic.Bool)(done.Addr().UnsafePointer()).Load()
	case "pgxpool.Tx":
		conn := value.FieldByName("c")
		return conn.Kind() == reflect.Pointer && conn.IsNil()
	case "pgx.dbTx", "pgx.dbSimulatedNestedTx":
		closed := value.FieldByName("closed")
		return closed.Kind() == reflect.Bool && closed.Bool()
	}
	return false
}

// Field returns the field of type *T in a struct, or nil. The drivers' transactions know their pools, but don't have a
// method that returns them.
func Field[T, S any](from *S) *T {
	if from == nil {
		return nil
	}
	value := reflect.ValueOf(from).Elem()
	for i := range value.NumField() {
		if value.Field(i).Type() == reflect.TypeFor[*T]() {
			return (*T)(value.Field(i).UnsafePointer()) // Interface would panic for an unexported field
		}
	}
	return nil
}
