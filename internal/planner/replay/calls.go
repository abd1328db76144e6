package replay

import (
	"slices"

	"github.com/waybill-go/waybill/internal/feature/figures"
)

// asCalls leaves one unfinished delivery for each call that a waybill.OnMany receiver will need. The history needs no
// such step, because only a call's first delivery has the times of a run.
func (r *reader) asCalls(unfinished []figures.Work) []figures.Work {
	seen := map[key]int{}
	return slices.DeleteFunc(unfinished, func(w figures.Work) bool {
		k := key{r.receivers[w.Receiver], w.Target}
		size := r.trace.Receivers[k.receiver].Rules.MaxEvents
		if size <= 1 || w.Target == "" {
			return false
		}
		seen[k]++
		return seen[k]%size != 1
	})
}
