package read

import (
	"cmp"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/store"
)

// Source is what a report was calculated from. By embedding it, ops.Report carries it to package console without making it
// a part of its API.
type Source struct {
	state   *State
	store   store.Store
	buttons [][]command.Button // of each problem
}

// NewSource returns a value to embed.
func NewSource(state *State, st store.Store, buttons [][]command.Button) Source {
	return Source{state, st, buttons}
}

func (s Source) source() Source { return s }

// SourceOf returns the state and the store of a value that embeds Source. One that was decoded from JSON has an empty state.
func SourceOf(value interface{ source() Source }) (*State, store.Store) {
	s := value.source()
	return cmp.Or(s.state, new(State)), s.store
}

// ButtonsOf returns the buttons of each problem of a report.
func ButtonsOf(value interface{ source() Source }) [][]command.Button { return value.source().buttons }
