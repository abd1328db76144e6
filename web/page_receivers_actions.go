package web

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var receiversActions = []action{{
	name: "replay", do: replay,
	accepts: append(optionsOf(command.ToReplay),
		receiverParam.repeated(), laneParam.once(), eventParam.repeated(), setParam.once(),
		textParam("event_name").option("Only events with this name"),
		textParam("since").option("Only events since (such as 2d, or 06:33 in UTC)"),
		textParam("until").option("Only events until"),
		limitOption,
	),
}, {
	name: "pause", do: pause,
	Hint:    "Deliveries that are already running will continue. To interrupt them, go to Deliveries and choose Running.",
	accepts: []parameter{laneParam.orEmpty(), receiverParam.orEmpty(), targetParam.once(), forParam.orEmpty(), replaceOption},
}, {
	name: "resume", do: pause,
	accepts: []parameter{laneParam.orEmpty(), receiverParam.orEmpty(), targetParam.once()},
}}

var eventParam = param("event", parse.ID)

func (r *request) askedReplay(ctx context.Context) (asked command.Action, err error) {
	asked.Receivers, asked.Events, asked.EventName = r.Form["receiver"], eventParam.allOf(r), r.FormValue("event_name")
	r.addOptions(&asked)
	switch named := asked.Receivers != nil; {
	case named && asked.AllReceivers:
		return asked, refuse("receiver and all_receivers exclude each other: remove one")
	case !named && !asked.AllReceivers && (asked.Events == nil || r.Form.Has("all_receivers")):
		return asked, refuse("name a receiver, or set all_receivers")
	case len(asked.Receivers) > 1 && r.Form.Has("lane"):
		return asked, refuse("lane selects nothing here: leave it out")
	}
	now, err := r.Store.Now(ctx)
	if err == nil {
		asked.Since, err = r.since(now, time.Time{})
	}
	if err == nil {
		asked.Until, err = r.until(now)
	}
	return asked, cmp.Or(err, r.checkLane(r.FormValue("receiver")))
}

func replay(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	asked, err := r.askedReplay(ctx)
	if err != nil {
		return changeData{}, err
	}
	did, err := console.Apply(ctx, r.Config.Store, asked, a)
	skipped, hasSkipped := errors.AsType[*store.SkippedError](err)
	if c, conceals := r.Store.(*concealed); conceals && hasSkipped { // Targets functions read payloads
		reason := skipped.Err.Error()
		c.hideError(&reason)
		err = errors.New(strings.ReplaceAll(err.Error(), skipped.Err.Error(), reason))
	}
	added := did.Count - did.Reopened
	text := r.subject(a, added, "missed ", strings.Join(asked.Receivers, ", ")) + " created"
	if asked.Reopen {
		text += ", and " + counted(a, did.Reopened, "finished one", "finished ones") + " sent again"
	}
	return changeData{Count: did.Count, Note: did.Note, Added: added, Reopened: did.Reopened, Text: text + earlyText(a, asked.Early)}, err
}

// pause begins or ends the pause of a lane, a receiver or a key.
func pause(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	asked := command.Action{Lane: r.FormValue("lane"), For: forParam.of(r)}
	asked.Receiver, asked.Target = r.FormValue("receiver"), r.FormValue("target")
	if r.addOptions(&asked); asked.Lane == "" && asked.Receiver == "" {
		return changeData{}, refuse("name a lane or a receiver")
	}
	if asked.Target != "" && asked.Receiver != "" {
		if err := r.checkLane(asked.Receiver); err != nil {
			return changeData{}, err
		}
	}
	did, err := console.Apply(ctx, r.Store, asked, a)
	switch subject := cmp.Or(stored.ShownName(asked.Receiver), "lane "+asked.Lane); {
	case asked.Target != "":
		return changeOf(did.Effect, err)
	case did.Effect.Changed:
		did.Effect.Text = subject + tense(a, " is ", " would be ") + string(asked.Verb) + "d"
	case asked.Verb == command.ToResume:
		did.Effect.Text = tense(a, "nothing changes", "nothing would change") + ", because " + subject + " isn't paused itself"
	}
	c, err := changeOf(did.Effect, err)
	if c.Possible = did.Effect.Changed && err == nil; a.DryRun || err != nil { // only a change counts
		c.Count = 0
	}
	return c, err
}
