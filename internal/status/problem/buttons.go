package problem

import (
	"net/url"
	"strconv"
	"time"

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

func showDeliveries(f Finding) []Button {
	return []Button{{f.say("Show the deliveries"), f.page("deliveries", ""), Everyone}}
}

// showErrors begins an hour before the problem, whose time can be that of its latest failure.
func showErrors(f Finding) Button {
	form := f.form()
	if !f.Since.IsZero() {
		form.Set("since", f.Since.Add(-time.Hour).UTC().Format(time.RFC3339))
	}
	return Button{"Show the errors", "errors?" + form.Encode(), Everyone}
}

func replayButtons(f Finding) []Button {
	if f.IsBeyondRepair {
		return dismissButton(f)
	}
	form := f.form()
	form.Set("since", f.Since.UTC().Format(time.RFC3339)) // not the events from before the problem
	form.Set("all_receivers", strconv.FormatBool(f.Receiver() == ""))
	text := "Replay " + words.Count(f.Deliveries, "event", "events")
	return append([]Button{{text, "replay?" + form.Encode(), Operators}}, dismissButton(f)...)
}

func dismissButton(f Finding) []Button {
	form := f.form()
	if form.Set("kind", string(f.Kind)); f.Event != "" {
		form.Del("receiver")
	}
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
