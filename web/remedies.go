package web

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/ops"
)

// Button leads to a page that helps.
type Button struct{ Text, Path string }

// remedies returns the buttons of a problem that a role may use. Those that change something lead
// to a page that first says how many deliveries it concerns.
func remedies(p ops.Problem, role Role) (all []Button) {
	add := func(text, page, query string) {
		if actions[page].role > role {
			return
		}
		form := url.Values{}
		if query != "" {
			form.Set("q", query)
		}
		if p.Receiver != "" {
			form.Set("receiver", p.Receiver)
		} else if page == "resume" {
			form.Set("lane", p.Lane)
		}
		if page == "replay" { // not the events from before the problem
			form.Set("since", p.Since.UTC().Format(time.RFC3339))
			form.Set("all_receivers", strconv.FormatBool(p.Receiver == ""))
		}
		all = append(all, Button{text, page + "?" + form.Encode()})
	}
	switch p.Kind {
	case "failed":
		add(fmt.Sprintf("Retry %s failed", number(p.Deliveries)), "retry", "")
		add("Show the errors", "errors", "")
		add("Dismiss", "cancel", "status:failed")
	case "failing", "crashing":
		add("Show the errors", "errors", "")
		if p.Receiver != "" {
			add("Pause "+p.Receiver, "pause", "")
			if p.RetryNow {
				add("Send the waiting now", "retry", "status:pending")
			} else {
				add("Retry the failed", "retry", "")
			}
		}
	case "blocked":
		if id := strconv.FormatInt(p.Delivery, 10); p.Delivery == 0 {
			add("Retry the failed", "retry", "")
			add("Skip them", "cancel", "status:failed")
			add("Show the failed", "deliveries", "status:failed")
		} else if role < Operate {
			all = append(all, Button{"Show delivery " + id, "delivery/" + id})
		} else {
			all = append(all, Button{"Retry delivery " + id, "retry?id=" + id}, Button{"Skip it", "cancel?q=status:failed&id=" + id}, Button{"Show it", "delivery/" + id})
		}
	case "limited":
		add("Show the limits", "limits", "")
	case "paused":
		add("Resume", "resume", "")
	case "missed":
		add("Replay "+counted(int(p.Deliveries), "event", "events"), "replay", "")
	case "lease_too_short":
		all = append(all, Button{"Size the lease", "sizing/" + url.PathEscape(p.Lane)})
	case "late", "throttled", "slots_held", "no_relay", "no_worker", "undeclared", "old_relay", "queue_down", "no_standby":
		add("Show the deliveries", "deliveries", "")
	}
	return all
}
