package post

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// reserved headers are set by this package or by the transport.
var reserved = []string{
	"Idempotency-Key", "Connection", "Content-Length", "Transfer-Encoding", "Trailer", "Te", "Upgrade", "Keep-Alive",
}

// parseHeaders refuses what a request cannot have. Its errors never contain values.
func parseHeaders(configured map[string]string) (http.Header, error) {
	headers := http.Header{"Content-Type": {"application/json"}, "User-Agent": {"waybill"}}
	names := map[string]string{} // as they are configured
	for name, value := range configured {
		canonical := http.CanonicalHeaderKey(name)
		switch {
		case !token.MatchString(name):
			return nil, fmt.Errorf("header %q has an invalid name", name)
		case isReserved(canonical):
			return nil, fmt.Errorf("header %s cannot be configured, because it describes the delivery or the connection",
				canonical)
		case strings.ContainsFunc(value, isControl):
			return nil, fmt.Errorf("header %s has a line break or another control character in its value", canonical)
		case names[canonical] != "":
			return nil, fmt.Errorf("header %s is configured twice, as %q and %q", canonical, names[canonical], name)
		}
		names[canonical] = name
		headers.Set(canonical, strings.TrimSpace(value))
	}
	return headers, nil
}

// respell gives headers their configured names, because some destinations compare the case. It leaves out those
// that net/http would no longer find.
func respell(headers http.Header, names []string) {
	for _, name := range names {
		canonical := http.CanonicalHeaderKey(name)
		if name == canonical || slices.Contains([]string{"Host", "Accept-Encoding", "Expect"}, canonical) {
			continue
		}
		headers[name] = headers[canonical]
		delete(headers, canonical)
		if canonical == "User-Agent" {
			headers.Set(canonical, "") // or net/http adds its own
		}
	}
}

func basicAuth(user *url.Userinfo) string {
	password, _ := user.Password()
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
}

func isControl(c rune) bool { return (c < ' ' && c != '\t') || c == 0x7f }

// token is what the name of a header can be.
var token = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")

func isReserved(canonical string) bool {
	return slices.Contains(reserved, canonical) || strings.HasPrefix(canonical, "Waybill-")
}

// ofRequest headers describe one request, so an event's value would be wrong for another.
var ofRequest = []string{"Host", "Content-Encoding", "Content-Range", "Accept-Encoding", "Expect", "Range"}

// parseForwarded returns the canonical names of the event's headers that a destination gets.
func parseForwarded(names []string) ([]string, error) {
	forwarded := []string{"Traceparent", "Tracestate"}
	for _, name := range names {
		canonical := http.CanonicalHeaderKey(name)
		switch {
		case !token.MatchString(name), strings.Contains(name, "*"):
			return nil, fmt.Errorf("forwarded header %q has an invalid name: list each header by its full name", name)
		case isReserved(canonical), slices.Contains(ofRequest, canonical):
			return nil, fmt.Errorf("forwarded header %s describes the delivery or the request itself: remove it", canonical)
		}
		forwarded = append(forwarded, canonical)
	}
	return forwarded, nil
}

// forward adds the named headers of the event. It leaves out those that the receiver sets itself, and values that a
// request cannot have, because a wrong header must not fail the delivery for ever.
func forward(headers http.Header, event *waybill.Event, names []string) {
	for _, name := range slices.Sorted(maps.Keys(event.Headers)) {
		canonical, value := http.CanonicalHeaderKey(name), event.Headers[name]
		if slices.Contains(names, canonical) && headers[canonical] == nil && !strings.ContainsFunc(value, isControl) {
			headers.Set(canonical, value)
		}
	}
}

// describe sets the headers that describe the delivery.
func describe(headers http.Header, d *waybill.Delivery) {
	for name, value := range map[string]string{
		"Idempotency-Key":        d.IdempotencyKey(),
		"Waybill-Delivery-Id":    strconv.FormatInt(d.ID, 10),
		"Waybill-Event":          escape.Header(d.Event.Name),
		"Waybill-Event-Id":       strconv.FormatInt(d.Event.ID, 10),
		"Waybill-Event-Version":  strconv.Itoa(d.Event.Version),
		"Waybill-Correlation-Id": escape.Header(d.Event.CorrelationID),
		"Waybill-Attempt":        strconv.Itoa(d.Attempt),
		"Waybill-Receiver":       escape.Header(d.Receiver),
		"Waybill-Target":         escape.Header(d.Target),
	} {
		if value != "" {
			headers.Set(name, value)
		}
	}
}

// secretsOf returns what a stored answer must not show, because a destination can quote the request.
func secretsOf(u *url.URL, headers http.Header) (values []string) {
	password, _ := u.User.Password()
	if password == "" {
		password = u.User.Username() // some destinations expect their token here
	}
	values = append(values, password, u.Path)
	for segment := range strings.SplitSeq(u.Path, "/") {
		if !word.MatchString(segment) {
			values = append(values, segment)
		}
	}
	for name, query := range u.Query() {
		if strings.Join(query, "") == "" {
			query = []string{name} // as in ?TOKEN
		}
		values = append(values, query...)
	}
	for name, configured := range headers {
		if !slices.Contains([]string{"Content-Type", "User-Agent", "Accept", "Host"}, name) {
			values = append(values, configured[0])
			for field := range strings.FieldsSeq(configured[0]) {
				if !strings.EqualFold(field, "bearer") {
					values = append(values, field) // the token without "Bearer"
				}
			}
		}
	}
	return values
}

// word is a part of a path that answers can contain, such as orders.
var word = regexp.MustCompile(`^[-a-z_.]{0,20}$`)
