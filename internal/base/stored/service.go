package stored

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
)

// DeclarationsRow is the row of table subscription whose revision changes with every declaration that Fire has to follow.
// It isn't a subscription, and counts as ended. Each Fire already compares the revisions in that table, so it notices
// these changes without reading another one.
const DeclarationsRow = "waybill:declarations"

// longestName is the limit for receivers and dedupe keys, in bytes.
const longestName = 255

// OfService returns the name under which a service's rows are stored while the plain name belongs to another service.
func OfService(name, service string) string {
	if qualified := name + "@" + service; len(qualified) <= longestName {
		return qualified
	}
	return fmt.Sprintf("%x@%s", sha256.Sum256([]byte(name)), service)
}

// ServiceIn is the inverse of OfService. A program's own names can look the same, so only a record shows which it is.
func ServiceIn(qualified string) (name, service string) {
	i := strings.LastIndexByte(qualified, '@')
	if i < 0 {
		return qualified, ""
	}
	return qualified[:i], qualified[i+1:]
}

// DedupeKeyOf returns what is stored for a service's dedupe key while another service's event has the plain key.
func DedupeKeyOf(key, service string) string { return OfService("waybill:"+key, service) }

// TaskRoute is in the AsynqHeader of a task that one service has enqueued for another.
type TaskRoute struct {
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// RouteOf returns the zero value for all other events, and doesn't decode anything for them.
func RouteOf(event string, headers map[string]string) (route TaskRoute) {
	if options := headers[AsynqHeader]; AsynqQueue(event) != "" && strings.Contains(options, `"to":"`) {
		_ = json.Unmarshal([]byte(options), &route)
	}
	return route
}

// IsRabbitMQOutbox reports whether a receiver publishes the recorded RabbitMQ messages of some service.
func IsRabbitMQOutbox(receiver string) bool {
	return receiver == RabbitMQOutbox || strings.HasPrefix(receiver, RabbitMQOutbox+"@")
}

// IsPerService reports whether the receivers of an event exist once in each service. Waybill chooses their names, so a
// second service can't avoid them. It runs such a receiver under the name from OfService instead.
func IsPerService(event string) bool {
	return event == RabbitMQOutbox || strings.HasPrefix(event, InboxEvent(InboxPrefix))
}

// UnplannedNote follows the lane in the notification for a placeholder that a relay wouldn't look for by itself.
const UnplannedNote = " unplanned"

// LoneNote ends a notification whose sender is far from its limit, and so won't leave out the next ones.
const LoneNote = " lone"
