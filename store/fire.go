package store

import (
	"errors"
)

// ErrNoTx is what Fire returns for a nil transaction.
var ErrNoTx = errors.New("there is no transaction: pass the one that writes your data, or add it to the context " +
	"with waybill.WithTx and pass waybill.TxFrom(ctx)")
