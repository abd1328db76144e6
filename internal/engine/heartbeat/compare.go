package heartbeat

import (
	"slices"

	"github.com/waybill-go/waybill/internal/stored"
)

// Difference returns the names that are in only one of the lists, except those of outboxes.
func Difference(a, b []string) (onlyA, onlyB []string) {
	for _, name := range a {
		if !slices.Contains(b, name) && !stored.OfOutbox(name) {
			onlyA = append(onlyA, name)
		}
	}
	for _, name := range b {
		if !slices.Contains(a, name) && !stored.OfOutbox(name) {
			onlyB = append(onlyB, name)
		}
	}
	return onlyA, onlyB
}
