package web

import (
	"time"

	"github.com/waybill-go/waybill/ops"
)

var scheduleKeysView = view{
	path: "/schedule_keys", name: "schedule_keys", answer: sharingPages(scheduleKeys),
	accepts: []parameter{scheduleParam.once(), onlyParam.orEmpty(), afterKeyParam.orEmpty()},
}

var onlyParam, afterKeyParam = textParam("only"), textParam("after")

// scheduleKeyList is a page of the keys of a schedule.
type scheduleKeyList struct {
	Filter ops.ScheduleKeyFilter `json:"-"`

	At   time.Time         `json:"at"`
	Keys []ops.ScheduleKey `json:"keys"`
	Next string            `json:"next,omitempty"` // after= of the next page, which can also follow a page that isn't full
}

func scheduleKeys(r *request) (_ any, err error) {
	if !r.Form.Has("schedule") {
		return nil, refuse("name a schedule")
	}
	list := &scheduleKeyList{Filter: ops.ScheduleKeyFilter{
		Schedule: scheduleParam.of(r), Only: onlyParam.of(r), After: afterKeyParam.of(r), Limit: pageSize,
	}}
	list.Keys, list.Next, err = ops.ListScheduleKeys(r.Context(), r.Store, list.Filter)
	if err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}
