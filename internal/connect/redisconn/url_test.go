package redisconn

import (
	"fmt"
	"strings"
	"testing"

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
