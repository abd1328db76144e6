package wire

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/services"
)

func TestErrorNamesTheOption(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	for option, want := range map[string]string{
		"schema=public":          `remove the option "schema" from the URL (--namespace`,
		"currentSchema=a":        `remove the option "currentSchema"`,
		"supa=base-pooler.x":     `remove the option "supa"`,
		"statement_timeout=soon": "correct this option",
		"connect_timeout=500ms":  "option connect_timeout: write a multiple of 1s",
	} {
		if _, _, err := OpenStore(t.Context(), StoreOptions{URL: url + "&" + option}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", option, err, want)
		}
	}
}

func TestURLsOfOtherClients(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"postgresql+asyncpg://ann:pw@db/app?connect_timeout=1min&pool_max_conn_lifetime=1d",
		"jdbc:postgresql://db/app?user=ann&password=pw&connect_timeout=60&pool_max_conn_lifetime=P1D",
		"host=db user=ann password=pw dbname=app connect_timeout=60s pool_max_conn_lifetime='1 day'",
	} {
		_, url := splitScheme(text)
		config, err := poolConfig(url, "bridge", 0)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		c := config.ConnConfig
		if got := fmt.Sprintln(c.User, c.Password, c.Host, c.Database, c.ConnectTimeout); got != "ann pw db app 1m0s\n" || config.MaxConnLifetime != 24*time.Hour {
			t.Errorf("%s: %s, lifetime %s", text, got, config.MaxConnLifetime)
		}
	}
}

func TestIgnored(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"amqp://mq?cacertfile=ca.pem":                 "use amqps://",
		"postgres://db?sslmode=disable&sslrootcert=a": "has no TLS",
		"postgres://db?sslmode=require&sslmode=allow": "several values",
		"redis://mq?db=1;pool_size=2":                 "not percent-encoded",
		"redis://mq/1?db=2":                           "?db selects",
		"redis://secret@mq":                           "needs a password",
		"redis:mq:6379":                               "write //",
		"rediss://mq?skip_verify=secret":              "true or false",
		"redis://ann:secret@a?addr=b:1&addr=c:1":      "",
		"amqps://mq?cacertfile=ca.pem":                "",
		"postgres://db?password=a;secret":             "",
	} {
		got := Ignored(url)
		if text := fmt.Sprint(got); len(got) != min(1, len(want)) || !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: %v, want %q", url, got, want)
		}
	}
}
