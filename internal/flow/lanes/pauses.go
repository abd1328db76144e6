package lanes

import (
	"cmp"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// Pauses returns what stored pauses mean for the declared receivers, by lane and receiver. The pause
// of a receiver holds in its current lane and for each of its keys. Of several, the longest holds.
func Pauses(reg *waybill.Registry, rows []store.Pause) (pauses []store.Pause) {
	longest := map[string]store.Pause{} // by receiver
	for _, pause := range rows {
		if _, _, isCommand := stored.CommandOf(pause.Lane, pause.Receiver); isCommand {
			continue
		}
		if pause.Receiver == "" {
			pauses = append(pauses, pause)
			continue
		}
		if declared := reg.Receiver(pause.Receiver); declared != nil {
			pause.Lane = declared.Lane
		}
		for _, key := range reg.Keys(pause.Receiver) {
			pause.Receiver = key
			if had, ok := longest[key]; !ok || endsLater(pause, had) {
				longest[key] = pause
			}
		}
	}
	for _, pause := range longest {
		pauses = append(pauses, pause)
	}
	slices.SortFunc(pauses, func(a, b store.Pause) int {
		return cmp.Or(cmp.Compare(a.Lane, b.Lane), cmp.Compare(a.Receiver, b.Receiver))
	})
	return pauses
}

func endsLater(a, b store.Pause) bool {
	return !b.Until.IsZero() && (a.Until.IsZero() || a.Until.After(b.Until))
}

// PauseFor returns the pause that holds for the lane or receiver of a request.
func PauseFor(reg *waybill.Registry, rows []store.Pause, request store.PauseRequest) (_ store.Pause, found bool) {
	for _, pause := range Pauses(reg, rows) {
		if pause.Receiver == request.Receiver && (pause.Receiver != "" || pause.Lane == request.Lane) {
			pause.Lane = request.Lane
			return pause, true
		}
	}
	return store.Pause{}, false
}
