package redisconn

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestErrorNamesTheOption(t *testing.T) {
	t.Parallel()
	for _, base := range []string{"rediss://:secret@a?", "rediss-cluster://:secret@a,b?", "rediss-sentinel://:secret@a?master=m&"} {
		for option, want := range map[string]string{
			"ssl_cert_reqs=none":  `"ssl_cert_reqs": it is unknown: remove it, and write skip_verify=true`,
			"family=secret":       `"family": it is unknown: remove it`,
			"read_timeout=secret": `"read_timeout": write a duration`,
			"pool_size=secret":    `"pool_size": write a whole number`,
			"pool_fifo=secret":    `"pool_fifo": write true or false`,
			"pool_\nsize=1":       "line break",
		} {
			if _, err := Open(base + option); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v, want %q and no password", base+option, err, want)
			}
		}
	}
}

func TestOptionsHaveTheirEffect(t *testing.T) {
	t.Parallel()
	for _, base := range []string{"valkeys://a?", "rediss-cluster://127.0.0.1:9?", "rediss-sentinel://a?master=m&"} {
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
