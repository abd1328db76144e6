package port

import (
	"fmt"

	"github.com/waybill-go/waybill"
)

// EventNames describes planned events in an error: one event by its name, and several by
// their number and the first name.
func EventNames(plans []*waybill.Plan) string {
	if len(plans) == 1 {
		return plans[0].Event.Name
	}
	return fmt.Sprintf("%d events, the first %s", len(plans), plans[0].Event.Name)
}

// FirstID returns the id of a single event, or that of the earlier event if err is a
// *waybill.DuplicateError.
func FirstID(ids []int64, err error) (int64, error) {
	if len(ids) == 0 {
		return 0, err
	}
	return ids[0], err
}
