package httpreceiver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestNewRefusesWrongConfigurations(t *testing.T) {
	t.Parallel()
	const at = "http://sink.example"
	headers := func(pairs ...string) map[string]string {
		all := map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			all[pairs[i]] = pairs[i+1]
		}
		return all
	}
	for _, c := range []struct {
		name   string
		config httpreceiver.Config
		want   string
	}{
		{"no URL", httpreceiver.Config{}, "url is empty"},
		{"no scheme", httpreceiver.Config{URL: "sink.example/hook"}, "url does not begin with http:// or https://"},
		{"other scheme", httpreceiver.Config{URL: "ftp://ann:topsecret@sink.example"}, "url does not begin with http:// or https://"},
		{"secret as the scheme", httpreceiver.Config{URL: "topsecret:token"}, "url does not begin with http:// or https://"},
		{"line break", httpreceiver.Config{URL: at + "/top\nsecret"}, "url has a line break or another control character: remove it"},
		{"no host", httpreceiver.Config{URL: "http:///hook"}, "url has no host"},
		{"slash in the password", httpreceiver.Config{URL: "http://ann:top/secret@sink.example"}, "url is not valid"},
		{"wrong port", httpreceiver.Config{URL: "http://ann:topsecret@sink.example:http"}, "url is not valid"},
		{"method without a body", httpreceiver.Config{URL: at, Method: "GET"}, `method "GET" cannot be used: use POST, PUT, PATCH`},
		{"negative timeout", httpreceiver.Config{URL: at, Timeout: -time.Second}, "timeout -1s is negative"},
		{"header of the delivery", httpreceiver.Config{URL: at, Headers: headers("waybill-event", "x")}, "header Waybill-Event cannot be configured"},
		{"idempotency key", httpreceiver.Config{URL: at, Headers: headers("Idempotency-Key", "1")}, "header Idempotency-Key cannot be configured"},
		{"forwarded pattern", httpreceiver.Config{URL: at, ForwardHeaders: []string{"X-*"}}, `forwarded header "X-*" has an invalid name`},
		{"forwarded host", httpreceiver.Config{URL: at, ForwardHeaders: []string{"host"}}, "forwarded header Host describes"},
		{"header name", httpreceiver.Config{URL: at, Headers: headers("X Y", "1")}, `header "X Y" has an invalid name`},
		{"header value", httpreceiver.Config{URL: at, Headers: headers("X-Key", "topsecret\r\nEvil: 1")}, "header X-Key has a line break"},
		{"repeated header", httpreceiver.Config{URL: at, Headers: headers("x-key", "1", "X-Key", "2")}, "header X-Key is configured twice"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, err := httpreceiver.New(c.config)
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("New returned %v, want %q and no secret", err, c.want)
			}
		})
	}
}
