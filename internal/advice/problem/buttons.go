package problem

import (
	"net/url"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
)

// Button leads to a page of the dashboard. A page that changes something first says what it would change.
type Button struct {
	Text string
	Path string // relative to the overview
	For  Audience
}

// Audience says which users see a button.
type Audience int

const (
	Everyone  Audience = iota
	Operators          // users who may change deliveries
	Readers            // all others
)

func noButtons(Finding) []Button { return nil }

func showDeliveries(f Finding) []Button {
	return []Button{{"Show the deliveries", f.page("deliveries", ""), Everyone}}
}

func showLimits(f Finding) []Button {
	return []Button{{"Show the limits", f.page("limits", ""), Everyone}}
}

func showIncoming(Finding) []Button { return []Button{{"Show the rows", "incoming", Everyone}} }

func showSchedules(Finding) []Button { return []Button{{"Show the schedules", "schedules", Everyone}} }

func showBatches(Finding) []Button {
	return []Button{{"Show the batches", "batches?open=true", Everyone}}
}

func failedIncomingButtons(Finding) []Button {
	return []Button{{"Show the rows", "incoming?failed=true", Everyone}, {"Retry them now", "retry_incoming", Operators}}
}

func sizingButton(f Finding) []Button {
	return []Button{{"Size the lease", "sizing/" + url.PathEscape(f.Lane), Everyone}}
}

func failedButtons(f Finding) []Button {
	return []Button{
		{"Retry " + words.Grouped(f.Deliveries) + " failed", f.page("retry", ""), Operators},
		{"Show the errors", f.page("errors", ""), Everyone},
		{"Dismiss", f.page("cancel", "status:failed"), Operators},
	}
}

func unreceivedButtons(f Finding) []Button {
	const search = `status:failed error:"` + stored.Unreceived + `"`
	return []Button{
		{"Retry " + words.Grouped(f.Deliveries) + " failed", f.page("retry", search), Operators},
		{"Show the deliveries", f.page("deliveries", search), Everyone},
		{"Dismiss", f.page("cancel", search), Operators},
	}
}

func lostButtons(f Finding) []Button {
	form := f.form()
	form.Set("lost", "true")
	return []Button{
		{"Free the runs", "retry?" + form.Encode(), Operators},
		{"Show the runs", f.page("deliveries", "status:running"), Everyone},
	}
}

func failingButtons(f Finding) []Button {
	errors := Button{"Show the errors", f.page("errors", ""), Everyone}
	if f.Receiver() == "" {
		return []Button{errors}
	}
	retry := Button{"Retry the failed ones", f.page("retry", ""), Operators}
	if f.RetryNow {
		retry = Button{"Send the waiting ones now", f.page("retry", "status:pending"), Operators}
	}
	if !f.Down { // a pause would also stop the deliveries that succeed
		return []Button{errors, retry}
	}
	return []Button{errors, {"Pause " + stored.ShownName(f.Receiver()), f.page("pause", ""), Operators}, retry}
}

func blockedButtons(f Finding) []Button {
	if f.Delivery == 0 {
		return []Button{
			{"Retry the failed ones", f.page("retry", ""), Operators},
			{"Skip them", f.page("cancel", "status:failed"), Operators},
			{"Show the failed ones", f.page("deliveries", "status:failed"), Everyone},
		}
	}
	id := strconv.FormatInt(f.Delivery, 10)
	return []Button{
		{"Retry delivery " + id, "retry?id=" + id, Operators},
		{"Skip it", "cancel?q=status%3Afailed&id=" + id, Operators},
		{"Show it", "delivery/" + id, Operators},
		{"Show delivery " + id, "delivery/" + id, Readers},
	}
}

func resumeButton(f Finding) []Button {
	form := f.form()
	if f.Receiver() == "" {
		form.Set("lane", f.Lane)
	}
	if f.Target != "" {
		form.Set("target", f.Target)
	}
	return []Button{{"Resume", "resume?" + form.Encode(), Operators}}
}

func missedButtons(f Finding) []Button {
	form := f.form()
	form.Set("since", f.Since.UTC().Format(time.RFC3339)) // not the events from before the problem
	form.Set("all_receivers", strconv.FormatBool(f.Receiver() == ""))
	replay := Button{"Replay " + words.Count(f.Deliveries, "event", "events"), "replay?" + form.Encode(), Operators}
	return append([]Button{replay}, dismissButton(f)...)
}

func dismissButton(f Finding) []Button {
	form := f.form()
	form.Set("kind", string(f.Kind))
	return []Button{{"Dismiss", "dismiss?" + form.Encode(), Operators}}
}

// page returns the path of a page for the finding's receiver. search can be empty.
func (f Finding) page(name, search string) string {
	form := f.form()
	if search != "" {
		form.Set("q", search)
	}
	return name + "?" + form.Encode()
}

func (f Finding) form() url.Values {
	form := url.Values{}
	if receiver := f.Receiver(); receiver != "" {
		form.Set("receiver", receiver)
	}
	if f.Event != "" {
		form.Set("event_name", f.Event)
	}
	return form
}
