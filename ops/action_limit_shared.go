package ops

import (
	"slices"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/flow"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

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

// sharedText continues the text of a change with the other receivers that it applies to.
func sharedText(others []flow.Setting, dryRun bool) string {
	if len(others) == 0 {
		return ""
	}
	var names []string
	for _, setting := range others {
		names = append(names, stored.ShownName(setting.Receiver))
	}
	changes := "also changes"
	if dryRun {
		changes = "would also change"
	}
	return "; the rate " + changes + " for " + phrase.All(slices.Compact(names)) + ", because it is shared"
}
