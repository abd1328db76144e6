// Package keyed lets relays read what waybill.EveryKey has declared, so that the root package needn't export it.
package keyed

import (
	"slices"
	"time"
)

// Schedule is a schedule with keys.
type Schedule struct {
	Name  string
	Event func(key string, at time.Time) (any, error)
}

// Schedules returns those of a *waybill.Registry, in the order of their declaration. The root package sets it.
var Schedules func(registry any) []Schedule

// Names returns the names of Schedules.
func Names(registry any) (names []string) {
	for _, s := range Schedules(registry) {
		names = append(names, s.Name)
	}
	return names
}

// Has reports whether a registry declares a schedule with keys.
func Has(registry any, name string) bool { return slices.Contains(Names(registry), name) }
