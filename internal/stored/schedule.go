package stored

import "strings"

// Order is what an operator has ordered for a schedule. It is the lane of a row in table pause.
//
// That table has the columns for who, why, since and until, and each poll of a relay reads it. So relays find a request
// for a run without a further statement. Earlier releases take such a row for the pause of a receiver that no program
// declares. An order that is over keeps its row, with its end in column until.
type Order string

const (
	SchedulePause Order = OwnPrefix + "schedule.pause"
	ScheduleRun   Order = OwnPrefix + "schedule.run"
)

// Receiver returns column receiver for the order of a schedule. It is never empty, because that would pause a lane.
func (o Order) Receiver(schedule string) string { return string(o) + "." + schedule }

// OrderOf reads the lane and the receiver of a row in table pause.
func OrderOf(lane, receiver string) (order Order, schedule string, isOrder bool) {
	order = Order(lane)
	if order != SchedulePause && order != ScheduleRun {
		return "", "", false
	}
	schedule, isOrder = strings.CutPrefix(receiver, order.Receiver(""))
	return order, schedule, isOrder
}
