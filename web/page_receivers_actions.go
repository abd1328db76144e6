package web

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/selection"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var receiversActions = []action{{
	name: "replay", do: replay,
	accepts: []parameter{
		receiverParam.repeated(), allReceiversParam.once(), laneParam.once(), eventParam.repeated(), setParam.once(),
		newTargetsParam.option("Include targets that were added later"),
		reopenParam.option("Also send finished deliveries again"),
		earlyOption,
		textParam("event_name").option("Only events with this name"),
		textParam("since").option("Only events since (such as 2d, or 06:33 in UTC)"),
		limitOption,
	},
}, {
	name: "pause", do: pause,
	Hint:    "Deliveries that are already running will continue. To interrupt them, go to Deliveries and choose Running.",
	accepts: []parameter{laneParam.orEmpty(), receiverParam.orEmpty(), targetParam.once(), forParam.orEmpty(), replaceOption},
}, {
	name: "resume", do: resume,
	accepts: []parameter{laneParam.orEmpty(), receiverParam.orEmpty(), targetParam.once()},
}}

var (
	eventParam        = param("event", parse.ID)
	allReceiversParam = param("all_receivers", parse.Bool)
	newTargetsParam   = param("new_targets", parse.Bool)
	reopenParam       = param("reopen", parse.Bool)
)

func (r *request) replayRequest(ctx context.Context) (ops.ReplayRequest, error) {
	request := ops.ReplayRequest{
		Receivers: r.Form["receiver"], NewTargets: newTargetsParam.of(r), Reopen: reopenParam.of(r),
		Events: store.EventFilter{IDs: eventParam.allOf(r), Name: r.FormValue("event_name"), Limit: limitParam.of(r)},
	}
	switch named := request.Receivers != nil; {
	case named && allReceiversParam.of(r):
		return request, refuse("receiver and all_receivers exclude each other: remove one")
	case !named && !allReceiversParam.of(r) && (eventParam.allOf(r) == nil || r.Form.Has("all_receivers")):
		return request, refuse("name a receiver, or set all_receivers")
	case len(request.Receivers) > 1 && r.Form.Has("lane"):
		return request, refuse("lane selects nothing here: leave it out")
	}
	now, err := r.Store.Now(ctx)
	if err != nil {
		return request, err
	}
	request.Events.Since, err = r.since(now, time.Time{})
	return request, cmp.Or(err, r.checkLane(r.FormValue("receiver")))
}

func replay(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	request, err := r.replayRequest(ctx)
	if err != nil {
		return changeData{}, err
	}
	did, err := ops.ReplayAll(ctx, r.Config.Store, request, a)
	skipped, hasSkipped := errors.AsType[*store.SkippedError](err)
	if c, conceals := r.Store.(*concealed); conceals && hasSkipped { // Targets functions read payloads
		reason := skipped.Err.Error()
		c.hideError(&reason)
		err = errors.New(strings.ReplaceAll(err.Error(), skipped.Err.Error(), reason))
	}
	text := r.subject(a, did.Added, "missed ", strings.Join(request.Receivers, ", ")) + " created"
	if request.Reopen {
		text += ", and " + counted(a, did.Reopened, "finished one", "finished ones") + " sent again"
	}
	return changeData{Count: did.Added + did.Reopened, Added: did.Added, Reopened: did.Reopened, Text: text + earlyText(a)}, err
}

// paused returns what a pause concerns: a receiver, or a whole lane.
func (r *request) paused() (lane, receiver, text string, err error) {
	lane, receiver = r.FormValue("lane"), r.FormValue("receiver")
	if lane == "" && receiver == "" {
		err = refuse("name a lane or a receiver")
	}
	if err == nil && r.Form.Has("target") && receiver != "" {
		err = r.checkLane(receiver)
	}
	return lane, receiver, cmp.Or(stored.ShownName(receiver), "lane "+lane), err
}

func pause(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	lane, receiver, text, err := r.paused()
	c := changeData{Text: text + tense(a, " is paused", " would be paused")}
	if err != nil {
		return c, err
	}
	if r.Form.Has("target") {
		return changeOf(ops.PauseKey(ctx, r.Store, receiver, r.FormValue("target"), forParam.of(r), a))
	}
	_, effect, err := selection.Pause(ctx, r.Store, lane, receiver, forParam.of(r), a)
	if effect.Changed {
		effect.Text = c.Text
	}
	c, err = changeOf(effect, err)
	if c.Possible = effect.Changed && err == nil; a.DryRun || err != nil { // only a change counts
		c.Count = 0
	}
	return c, err
}

func resume(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	lane, receiver, text, err := r.paused()
	c := changeData{Text: text + tense(a, " is resumed", " would be resumed")}
	if err != nil {
		return c, err
	}
	if r.Form.Has("target") {
		return changeOf(ops.ResumeKey(ctx, r.Store, receiver, r.FormValue("target"), a))
	}
	ended, err := ops.Resume(ctx, r.Store, lane, receiver, a)
	if !ended {
		c.Text = tense(a, "nothing changes", "nothing would change") + ", because " + text + " isn't paused itself"
	} else if err == nil && !a.DryRun {
		c.Count = 1
	}
	c.Possible = ended && err == nil
	return c, err
}
