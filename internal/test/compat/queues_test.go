package compat

import (
	"time"

	"github.com/waybill-go/waybill"
)

// These tests read messages with the clients of the queues. Package backendtest shows that
// workers understand the same messages.

var message = waybill.Message{DeliveryID: 42, ClaimedBy: "host:1:ab", ClaimedAt: time.Date(2026, 12, 1, 9, 30, 0, 123456000, time.UTC)}
