package join

import (
	"database/sql"
	"errors"
	"fmt"
	"reflect"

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

// isClosed reads private fields of pgx, which has no method for this. In doubt it returns false, so that its callers refuse
// the call, or leave the error to the driver.
func isClosed(tx waybill.Tx) bool {
	if own, isSQL := Handle(tx).(*sql.Tx); isSQL {
		return isDone(own)
	}
	value := reflect.Indirect(reflect.ValueOf(Handle(tx)))
	if value.Kind() != reflect.Struct {
		return false
	}
	switch value.Type().String() {
	case "pgxpool.Tx":
		conn := value.FieldByName("c")
		return conn.Kind() == reflect.Pointer && conn.IsNil()
	case "pgx.dbTx", "pgx.dbSimulatedNestedTx":
		closed := value.FieldByName("closed")
		return closed.Kind() == reflect.Bool && closed.Bool()
	}
	return false
}

// isDone doesn't reach the driver, because a transaction that is still open refuses a statement of no pool.
func isDone(tx *sql.Tx) bool { return errors.Is(tx.Stmt(new(sql.Stmt)).Close(), sql.ErrTxDone) }

// Field returns the field of type *T in a struct. The drivers' transactions know their pools, but don't have a method that
// returns them. It returns nil for nil, and an error if a later release doesn't have such a field.
func Field[T, S any](from *S) (*T, error) {
	if from == nil {
		return nil, nil
	}
	value := reflect.ValueOf(from).Elem()
	for i := range value.NumField() {
		if value.Field(i).Type() == reflect.TypeFor[*T]() {
			return (*T)(value.Field(i).UnsafePointer()), nil // Interface would panic for an unexported field
		}
	}
	return nil, fmt.Errorf("this version of %T doesn't show its %T: upgrade Waybill, or go back to the previous version", from, new(T))
}
