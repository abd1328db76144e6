package read

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/store"
)

// Earlier says what a new pause does to one that is in force. The one that lasts longer wins, so that a deploy script's ten
// minutes can't end a colleague's open-ended pause, or the wait that a destination has asked for. Other automatic pauses
// always give way, because a new build can end them early, and workers renew them if their cause remains.
type Earlier struct {
	Stays    bool
	Text     string   // if it stays
	Warnings []string // if it is replaced
	Pause    store.Pause
}

// OverPause compares a pause with a new one that begins now. A length of 0 has no end.
func OverPause(subject string, earlier flow.Pause, now time.Time, length time.Duration, replace bool) Earlier {
	text := phrase.Paused(subject, earlier, now)
	switch isOpen := earlier.Until.IsZero(); {
	case earlier.Since.IsZero(), earlier.Cause != "" && earlier.Cause != store.Throttled, !isOpen && !earlier.Until.After(now):
		return Earlier{}
	case replace, !isOpen && (length == 0 || now.Add(length).After(earlier.Until)):
		return Earlier{Warnings: []string{"this replaces an earlier pause: " + text}}
	}
	return Earlier{Stays: true, Text: text + "; that pause lasts at least as long, so it stays unless you choose to replace it (--replace)"}
}

// EarlierPause is OverPause for a lane or a receiver.
func EarlierPause(ctx context.Context, st store.Store, request store.PauseRequest) (found Earlier, err error) {
	known, err := NamesOf(ctx, st)
	if err != nil {
		return found, err
	}
	lane, err := known.Resolve(request.Lane, request.Receiver)
	if err != nil {
		return found, err
	}
	now, err := st.Now(ctx)
	for _, p := range known.pauses {
		if p.Lane == lane && known.Renames.Current(p.Receiver) == known.Renames.Current(request.Receiver) {
			earlier := flow.Pause{By: p.By, Reason: p.Reason, Since: p.Since, Until: p.Until, Cause: p.Cause}
			found = OverPause(cmp.Or(stored.ShownName(p.Receiver), "lane "+lane), earlier, now, request.For, request.Replace)
			found.Pause = p
		}
	}
	return found, err
}
