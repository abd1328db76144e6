package web

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/pages"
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
	At      time.Time      `json:"at"`
	Only    string         `json:"action,omitempty"` // if the list only has those of one kind
	Actions []pages.Action `json:"actions"`
	Next    int64          `json:"next,omitempty"` // before= of the next page, which can have more even if this one is empty
}

func actions(r *request) (_ any, err error) {
	list := &actionList{Only: r.FormValue("action")}
	if list.Actions, list.Next, err = pages.Actions(r.Context(), r.unconcealed, beforeParam.of(r)); err != nil {
		return nil, err
	}
	list.Actions = slices.DeleteFunc(list.Actions, func(a pages.Action) bool { return list.Only != "" && a.Action != list.Only })
	for _, action := range list.Actions {
		if _, searched := action.Filter["error"]; searched && !r.User.Payloads { // an error can quote a payload
			action.Filter["error"] = []byte(`"` + secrets.Hidden + `"`)
		}
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// Selection writes the filter of an action, as in "receiver: crm, status: failed".
func (*actionList) Selection(a pages.Action) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(a.Filter)) {
		value := string(a.Filter[name])
		if json.Unmarshal(a.Filter[name], &value) == nil && name == "receiver" {
			value = stored.ShownName(value)
		}
		parts = append(parts, strings.ReplaceAll(name, "_", " ")+": "+phrase.Brief(value))
	}
	return strings.Join(parts, ", ")
}
