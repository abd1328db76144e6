package ops

import (
	"cmp"
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

// withSharedBurst keeps a new rate from raising a burst that was chosen for a strict quota. Every member would get the
// default burst, so even a lower rate could exceed the quota.
func withSharedBurst(state *flow.State, setting flow.Setting) flow.Setting {
	if state.Members == nil || setting.Rate == nil || *setting.Rate == 0 || setting.Burst != nil {
		return setting
	}
	before := read.LimitOf(state, setting.Scope, setting.Target)
	burst := cmp.Or(before.InForce.Burst, before.Declared.Burst) // an earlier, very low rate can have replaced it
	if burst > 0 && burst <= (limit.Limit{Rate: *setting.Rate}).Size() {
		setting.Burst = &burst
	}
	return setting
}

// forOtherMembers returns the settings that make the same change for the receivers that share the rate. Each keeps its
// own concurrency.
func forOtherMembers(now *read.Overview, state *flow.State, setting flow.Setting) (settings []flow.Setting) {
	for _, member := range state.Members {
		lacksKeys := setting.Scope != flow.Receiver && !member.Declared.Keyed
		if member == state || lacksKeys || now.Renames[member.Receiver] != "" { // a former name follows the current one
			continue
		}
		same := setting
		same.Receiver, same.Concurrency = member.Receiver, nil
		switch old := read.LimitOf(member, setting.Scope, setting.Target).Set; {
		case same.Rate != nil || same.Burst != nil:
			settings = append(settings, same)
		case same.Reset && old != nil && (old.Rate != nil || old.Burst != nil):
			settings = append(settings, same)
			if old.Concurrency != nil {
				kept := *old
				kept.Rate, kept.Burst, kept.Pause = nil, nil, nil
				settings = append(settings, kept)
			}
		}
	}
	return settings
}

// sharedText continues the text of a change with the other receivers that it applies to. It only names the current
// members, although those that were removed get the setting too.
func sharedText(others []flow.Setting, current []string, dryRun bool) string {
	var names []string
	for _, setting := range others {
		if name := stored.ShownName(setting.Receiver); slices.Contains(current, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	changes := "also changes"
	if dryRun {
		changes = "would also change"
	}
	return "; the rate " + changes + " for " + phrase.All(slices.Compact(names)) + ", because it is shared"
}
