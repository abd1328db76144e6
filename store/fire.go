package store

import (
	"errors"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// ErrNoTx is what Fire returns for a nil transaction.
var ErrNoTx = errors.New("there is no transaction: pass the one that writes your data, or add it to the context " +
	"with waybill.WithTx and pass waybill.TxFrom(ctx)")

// EventNames is plumbing for stores. It describes planned events in an error: one event by its name, and several by
// their number and the first name.
func EventNames(plans []*waybill.Plan) string {
	if len(plans) == 1 {
		return plans[0].Event.Name
	}
	return fmt.Sprintf("%d events, the first %s", len(plans), plans[0].Event.Name)
}

// FirstID is plumbing for stores. It returns the id of a single event, or that of the earlier event if err is a
// *waybill.DuplicateError.
func FirstID(ids []int64, err error) (int64, error) {
	if len(ids) == 0 {
		return 0, err
	}
	return ids[0], err
}

// TargetDigest is plumbing for stores. It stands for a target in the unique key of a delivery, because a target can
// be longer than an index entry.
func TargetDigest(target string) []byte { return stored.TargetDigest(target) }
