package ops

import (
	"cmp"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// renames has the current key for each former key of a receiver.
type renames map[string]string

// renamesOf also asks the rows of relays, because commands can run without the declarations. The
// registry decides first, and then the newest relay.
func renamesOf(registry *waybill.Registry, processes []store.Process) renames {
	found := renames{}
	add := func(former, key string) {
		key = found.current(key)
		if key != "" && key != former && found[former] == "" {
			found[former] = key
		}
	}
	for _, receiver := range registry.Receivers("") {
		add(receiver.Key, receiver.RenamedTo())
	}
	newestFirst := func(a, b store.Process) int { return b.StartedAt.Compare(a.StartedAt) }
	for _, process := range slices.SortedFunc(slices.Values(processes), newestFirst) {
		if process.Queue != nil {
			for former, key := range process.Queue.Renamed {
				add(former, key)
			}
		}
	}
	return found
}

func (r renames) current(key string) string { return cmp.Or(r[key], key) }

// keys returns all keys of a receiver, in order.
func (r renames) keys(key string) []string {
	keys := []string{r.current(key)}
	for former, current := range r {
		if current == keys[0] {
			keys = append(keys, former)
		}
	}
	slices.Sort(keys)
	return keys
}

// followPauses shows the pause of a receiver in its current lane, and for each of its keys.
func (r *Report) followPauses() {
	for i, pause := range r.Pauses {
		if pause.Receiver == "" {
			continue
		}
		pause.Lane = cmp.Or(r.laneOf(pause.Receiver), pause.Lane)
		r.Pauses[i] = pause
		for _, key := range r.renames.keys(pause.Receiver) {
			if !slices.ContainsFunc(r.Pauses, func(other store.Pause) bool { return other.Receiver == key }) {
				pause.Receiver = key
				r.Pauses = append(r.Pauses, pause)
			}
		}
	}
}

// hideFormerKeys leaves out the former keys without an owed or failed delivery.
func (r *Report) hideFormerKeys() {
	hidden := map[string]bool{}
	r.Receivers = slices.DeleteFunc(r.Receivers, func(receiver *Receiver) bool {
		hidden[receiver.Key] = receiver.RenamedTo != "" && receiver.Owed()+receiver.Failed == 0
		return hidden[receiver.Key]
	})
	r.Pauses = slices.DeleteFunc(r.Pauses, func(pause store.Pause) bool { return hidden[pause.Receiver] })
}
