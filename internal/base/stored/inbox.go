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

// PausedByInbox and a number of bytes are the author of the pause with which an Inbox stops all replicas from reading.
const PausedByInbox = "an inbox with MaxMessageSize "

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
