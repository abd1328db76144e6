package redisconn

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/mutate"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestSentinelURLs(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"redis-sentinel://a,b:1,[::1]?master=m":                       "[a:26379 b:1 [::1]:26379] m 0 : :",
		"REDIS-SENTINEL://ann:p%40,x@a:1,b/3?master=m":                "[a:1 b:26379] m 3 ann:p@,x ann:p@,x",
		"rediss-sentinel://:one@a?master=m&username=bob&password=two": "[a:26379] m 0 :one bob:two",
		"redis-sentinel://ann:one@a?master=m&password=":               "[a:26379] m 0 ann:one :",
		"redis://a:1/2?master_name=m&addr=b:2":                        "[a:1 b:2] m 2 : :",
	} {
		a, err := parseAddress(url)
		if err != nil || a.topology != sentinel {
			t.Fatalf("%s: %+v, %v", url, a, err)
		}
		o, err := sentinelOptions(a)
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}
		got := fmt.Sprintf("%v %s %d %s:%s %s:%s", o.SentinelAddrs, o.MasterName, o.DB, o.SentinelUsername, o.SentinelPassword, o.Username, o.Password)
		if got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func TestClusterURLs(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"redis-cluster://a": "[a:6379] : 2s",
		"rediss-cluster://ann:one@[::1]:1,b/0?read_timeout=4s": "[[::1]:1 b:6379] ann:one 4s",
		"redis://a:1?addr=b:2&addr=c:3":                        "[a:1 b:2 c:3] : 2s",
	} {
		a, err := parseAddress(url)
		if err != nil || a.topology != cluster {
			t.Fatalf("%s: %+v, %v", url, a, err)
		}
		o, err := clusterOptions(a)
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}
		if got := fmt.Sprintf("%v %s:%s %s", o.Addrs, o.Username, o.Password, o.ReadTimeout); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func TestWrongURLs(t *testing.T) {
	t.Parallel()
	files := services.NewCertificates(t)
	for url, want := range map[string]string{
		"redis://:secret@a:1,b:2":                         "redis-cluster://",
		"redis-cluster://:secret@a,":                      "not valid",
		"redis-cluster://ann:12/secret@a":                 "percent-encode",
		"redis-cluster://ann:12?secret@a":                 "percent-encode",
		"redis-cluster://:secret@a/1":                     "only database 0",
		"redis-cluster://:secret@a?read_only=true":        "needs the primary",
		"redis-sentinel://:secret@a":                      "add ?master=NAME",
		"redis-sentinel://a?master=m&passwd=secret":       "not valid",
		"redis-sentinel://a?master=m&route_randomly=true": "needs the primary",
		"redis-cluster://:secret@a?" + files.Query():      "use rediss-cluster://",
		"rediss://:secret@a?cacertfile=missing.pem":       "missing.pem",
		"rediss://:secret@a?cacertfile=" + files.Key:      "has no certificate",
		"rediss://:secret@a?keyfile=" + files.Key:         "set both",
		"rediss://:secret@a?certfile=x&keyfile=y":         "read certfile and keyfile",
	} {
		if _, err := Open(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %q and no password", url, err, want)
		}
	}
}

func TestErrorNamesTheOption(t *testing.T) {
	t.Parallel()
	for _, base := range []string{"rediss://:secret@a?", "rediss-cluster://:secret@a,b?", "rediss-sentinel://:secret@a?master=m&"} {
		for option, want := range map[string]string{
			"family=secret":       `"family": it is unknown: remove it`,
			"read_timeout=secret": `"read_timeout": write a duration`,
			"pool_size=secret":    `"pool_size": write a whole number`,
			"pool_fifo=secret":    `"pool_fifo": write true or false`,
			"pool_\nsize=1":       "URL",
		} {
			if _, err := Open(base + option); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v, want %q and no password", base+option, err, want)
			}
		}
	}
}

func TestOptionsHaveTheirEffect(t *testing.T) {
	t.Parallel()
	for _, base := range []string{"valkeys://a?", "rediss-cluster://" + loopback.Closed() + "?", "rediss-sentinel://a?master=m&"} {
		for text, want := range map[string]bool{"True": true, "off": false, "maybe": false} {
			client, err := Open(base + "read_timeout=0.5&skip_verify=" + text + "\n")
			if err != nil {
				t.Fatal(err)
			}
			var got redis.Options
			switch client := client.(type) {
			case *redis.Client:
				got = *client.Options()
			case *redis.ClusterClient:
				got.TLSConfig, got.ReadTimeout = client.Options().TLSConfig, client.Options().ReadTimeout
			}
			client.Close()
			if got.TLSConfig.InsecureSkipVerify != want || got.ReadTimeout != time.Second/2 {
				t.Errorf("%s with %s: skips %t, timeout %s", base, text, got.TLSConfig.InsecureSkipVerify, got.ReadTimeout)
			}
		}
	}
}

// An error never contains the password.
func FuzzAddress(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{"@a:6379/0?read_timeout=1s", "%40@a,[::1]:7000?master=m&addr=b"}, func(t *testing.T, rest string) {
		for _, scheme := range []string{"redis", "rediss-sentinel", "redis-cluster"} {
			a, err := parseAddress(scheme + "://user:hunter2" + rest)
			if (err == nil && !IsURL(a.url())) || (err != nil && strings.Contains(err.Error(), "hunter2")) {
				t.Errorf("%s: %v, %v", scheme, a, err)
			}
		}
	})
}
