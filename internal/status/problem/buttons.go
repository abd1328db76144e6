package problem

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/text/words"
)

// Buttons returns the buttons of the dashboard: those that show the cause, and then one for each action of the remedy.
func (f Finding) Buttons() (all []command.Button) {
	if links := f.Kind.definition().Links; links != nil {
		all = links(f)
	}
	remedy := f.remedy()
	for _, steps := range append([]command.Steps{remedy.Steps}, remedy.Others...) {
		if steps != nil {
			all = append(all, command.Button{Text: f.label(steps), Path: steps.Path(), Steps: steps})
		}
	}
	return all
}

func (f Finding) label(steps command.Steps) string {
	a, last := steps[0], steps[len(steps)-1]
	verb := strings.ToUpper(string(a.Verb[:1])) + string(a.Verb[1:])
	switch {
	case a.Verb != last.Verb:
		return verb + ", then " + string(last.Verb)
	case a.Verb == command.ToReplay:
		return "Replay " + words.Count(f.Deliveries, "event", "events")
	case a.Verb == command.ToPause:
		return "Pause " + stored.ShownName(a.Receiver)
	case a.Verb == command.ToCancel && f.Kind == Blocked && a.IDs != nil:
		return "Skip it"
	case a.Verb == command.ToCancel && f.Kind == Blocked:
		return "Skip them"
	case a.Verb == command.ToCancel && a.Status == waybill.Failed:
		return "Dismiss"
	case len(a.IDs) == 1:
		return fmt.Sprint(verb, " delivery ", a.IDs[0])
	case a.Verb != command.ToRetry:
		return verb
	case a.Status == waybill.Cancelled:
		return f.say("Retry cancelled deliveries")
	case len(steps) > 1:
		return f.say("Retry pending and failed deliveries")
	case a.Lost:
		return "Release lost runs"
	case a.Now, a.Early:
		return f.say("Retry pending deliveries now")
	case (f.Kind == Failed && !f.HasFired) || f.Kind == FailureUnreceived: // the others count different deliveries
		return "Retry " + words.Grouped(f.Deliveries) + " failed"
	}
	return f.say("Retry failed deliveries")
}

func linkTo(text, path string) []command.Button { return []command.Button{{Text: text, Path: path}} }

func showDeliveries(f Finding) []command.Button { return f.list("Show the deliveries", "") }

// list links to the deliveries of the finding's receiver. status can be empty.
func (f Finding) list(text string, status waybill.Status) []command.Button {
	return linkTo(f.say(text), listOf(status, f.Receiver()).Path())
}

// showErrors begins an hour before the problem, whose time can be that of its latest failure.
func showErrors(f Finding) []command.Button {
	form := f.form()
	if !f.Since.IsZero() {
		form.Set("since", f.Since.Add(-time.Hour).UTC().Format(time.RFC3339))
	}
	return linkTo("Show the errors", "errors?"+form.Encode())
}

func (f Finding) form() url.Values {
	if receiver := f.Receiver(); receiver != "" {
		return url.Values{"receiver": {receiver}}
	}
	return url.Values{}
}
