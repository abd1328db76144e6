package web

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

var actionsSection = section{
	title: "Actions",
	pages: []view{{
		path: "/actions", name: "actions", answer: sharing(actions), back: withoutParameters,
		accepts: []parameter{textParam("action").orEmpty(), beforeParam.orEmpty()},
	}},
}

// actionList says who did what, and why.
type actionList struct {
	At      time.Time        `json:"at"`
	Only    string           `json:"action,omitempty"` // if the list only has those of one kind
	Actions []console.Action `json:"actions"`
	Next    int64            `json:"next,omitempty"` // before= of the next page, which can have more even if this one is empty
}

func actions(r *request) (_ any, err error) {
	list := &actionList{Only: r.FormValue("action")}
	if list.Actions, list.Next, err = console.Actions(r.Context(), r.unconcealed, list.Only, beforeParam.of(r)); err != nil {
		return nil, err
	}
	for _, action := range list.Actions {
		if _, searched := action.Filter["error"]; searched && !r.User.Payloads { // an error can quote a payload
			action.Filter["error"] = []byte(`"` + secrets.Hidden + `"`)
		}
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// Selection writes the filter and the options of an action, as in "receiver: crm, status: failed".
func (*actionList) Selection(a console.Action) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(a.Filter)) {
		value := string(a.Filter[name])
		if json.Unmarshal(a.Filter[name], &value) == nil && name == "receiver" {
			value = stored.ShownName(value)
		}
		parts = append(parts, strings.ReplaceAll(name, "_", " ")+": "+phrase.Brief(value))
	}
	for _, option := range []struct {
		isSet bool
		text  string
	}{
		{a.Early, "including scheduled ones"}, {a.Running, "including running ones"}, {a.Lost, "only the runs of lost workers"},
		{a.Handled, "even if a failure event has fired"},
	} {
		if option.isSet {
			parts = append(parts, option.text)
		}
	}
	return strings.Join(parts, ", ")
}
