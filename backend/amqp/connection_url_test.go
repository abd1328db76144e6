package amqp

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"amqp://localhost":                        {"amqp://localhost"},
		"amqp://u:p@h1,h2:5673/vhost?heartbeat=5": {"amqp://u:p@h1/vhost?heartbeat=5", "amqp://u:p@h2:5673/vhost?heartbeat=5"},
		"amqps://u:a,b@[::1]:5671, [::2]":         {"amqps://u:a,b@[::1]:5671", "amqps://u:a,b@[::2]"},
		"amqp://u:p%40ss@h:5673/a%2Fb":            {"amqp://u:p%40ss@h:5673/a%2Fb"},
		"amqp://h?heartbeat=5":                    {"amqp://h?heartbeat=5"},
	} {
		nodes, err := parseURL(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		var got []string
		for _, n := range nodes {
			got = append(got, n.url)
			if strings.Contains(n.place, "p@") || strings.Contains(n.place, "ss") {
				t.Errorf("%q: the password is in %q", text, n.place)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q (-want +got):\n%s", text, diff)
		}
	}
}

func TestOpenNeverShowsPassword(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "localhost", "secret", "http://u:secret@h", "amqp://u:secret@h:port", "amqp://u:secret%zz@h", "amqp://u:12/secret@h",
		"amqp://u:1?secret@h", "amqp://u:sec ret@h", "amqp://u:#secret@h", "amqp://us\x01er:secret@h", "amqp://u:secret@",
		"amqp://u:secret@h?hartbeat=5", "amqp://u:secret@h?heartbeat=secret", "amqp://u:secret@h?connection_timeout=secret",
		"amqp://u:secret@h?%zz=secret", "amqp://u:p@x:12/secret@h", "amqp://u:secret@h:99999",
		"amqp://u:secret@h1,,h2", "amqp://u:secret@h/vhost,amqp://u:secret@h2/vhost",
	} {
		_, err := Open(text)
		if err == nil {
			t.Errorf("%q was accepted", text)
		} else if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "sec ret") {
			t.Errorf("%q: the password is in the error: %v", text, err)
		}
	}
}
