package visible

import (
	"encoding/json"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// HideHeaders replaces the values of an event's headers, except for the few that operators need to recognize it.
func HideHeaders(event string, headers map[string]string) {
	for name, value := range headers {
		var task struct {
			ID   string `json:"id"`
			Type string `json:"type"`
		}
		// Unlike the exchange and the type, a routing key or an id often names a customer.
		ofRoute := event == stored.RabbitMQOutbox && (name == stored.ExchangeHeader || name == stored.MessageTypeHeader)
		switch {
		case name == "traceparent", ofRoute:
		case name == stored.AsynqHeader && json.Unmarshal([]byte(value), &task) == nil: // the rest has the task's own headers
			shown, _ := json.Marshal(task) // cannot fail on text
			headers[name] = string(shown)
		default:
			headers[name] = secrets.Hidden
		}
	}
}
