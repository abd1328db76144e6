package stored

import (
	"strconv"
	"time"
)

// InboxKeyPrefix begins the dedupe keys that an Inbox chooses itself.
const InboxKeyPrefix = "inbox:"

// InboxPrefix and a queue are the receiver of the messages that an Inbox has set aside.
const InboxPrefix = "inbox."

// InboxEvent returns the event of the messages that an Inbox has set aside for a receiver.
func InboxEvent(receiver string) string { return OwnPrefix + receiver }

// InboxReaderPrefix begins the name of the pause with which an Inbox stops all its replicas from reading.
const InboxReaderPrefix = "inbox-reader."

// InboxReader returns that name. It isn't the Inbox's receiver, whose pauses cover every service with the same queue name.
func InboxReader(queue, service string) string { return OfService(InboxReaderPrefix+queue, service) }

// An Inbox adds these headers to its events.
const (
	InboxMessageIDHeader = "waybill-message-id"
	ExpirationHeader     = "waybill-expiration" // in milliseconds
)

// Expiration returns how long a delivery of an event may wait for its first attempt, or 0 if there is no limit.
func Expiration(headers map[string]string) time.Duration {
	text, found := headers[ExpirationHeader]
	if !found {
		return 0
	}
	milliseconds, err := strconv.ParseUint(text, 10, 40) // 34 years
	if err != nil {
		return 0
	}
	return time.Duration(milliseconds) * time.Millisecond
}
