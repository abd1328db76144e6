package redisconn

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// An error never contains the password.
func FuzzAddress(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{"@a:6379/0?read_timeout=1s", "%40@a,[::1]:7000?master=m&addr=b"}, func(t *testing.T, rest string) {
		for _, scheme := range []string{"redis", "rediss-sentinel", "redis-cluster"} {
			a, err := parseAddress(scheme + "://user:hunter2" + rest)
			if err == nil && !IsURL(a.url()) || err != nil && strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s: %v, %v", scheme, a, err)
			}
		}
	})
}
