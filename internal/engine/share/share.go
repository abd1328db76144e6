// Package share has the rule that divides slots among keys. Workers apply it to their slots, and claims
// to the concurrency of a receiver.
//
// A run cannot be interrupted, and any run can hang. So a key with a run leaves one slot free for keys
// without one. It also never holds more than Most, so that this slot stays free when a second key hangs.
package share

import "time"

// LongestStep limits the delay of a row that a worker releases because its key has no room.
const LongestStep = 5 * time.Second

// fewSlots is the number below which only one key may hang, because a second spare slot costs too much.
const fewSlots = 5

// Most returns how many of its receiver's slots one key may hold.
func Most(slots int) int {
	if slots < fewSlots {
		return max(slots-1, 1)
	}
	return slots - 2
}

// Allows reports whether a key may start a run. It holds held of the slots, and free are not in use.
func Allows(held, free, slots int) bool {
	return held == 0 && free > 0 || held < Most(slots) && free > 1
}
