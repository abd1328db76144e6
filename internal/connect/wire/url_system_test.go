//go:build system || soak

package wire

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestRiverKeepsParameters(t *testing.T) {
	t.Parallel()
	database := services.Postgres(t)
	c, err := pgx.ParseConfig(database)
	if err != nil {
		t.Fatal(err)
	}
	keywords := fmt.Sprintf("host=%s port=%d user=%s password='%s' dbname=%s application_name='a b+c'", c.Host, c.Port, c.User, c.Password, c.Database)
	address, _, _ := strings.Cut(database, "?")
	for _, o := range []QueueOptions{
		{URL: "river+" + address + "?schema=jobs&application_name=a%20b+c"},
		{URL: "river:?schema=jobs", StoreURL: keywords},
	} {
		pool, options, err := o.river(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		var name string
		if err := pool.QueryRow(t.Context(), "SHOW application_name").Scan(&name); err != nil || name != "a b+c" || options.Schema != "jobs" {
			t.Errorf("name %q, schema %q, error %v", name, options.Schema, err)
		}
	}
}

func TestSilentFirstHost(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(services.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	silent := fault.NewProxy(t, u.Host)
	silent.Hold()
	u.Host = silent.Addr() + "," + u.Host
	if _, err := Migrate(t.Context(), StoreOptions{URL: u.String()}); err != nil {
		t.Error(err)
	}
}

func TestErrorNamesTheOption(t *testing.T) {
	t.Parallel()
	url := services.Postgres(t)
	for option, want := range map[string]string{
		"schema=public":          `"schema": remove or correct this option`,
		"supa=base-pooler.x":     `"supa": remove or correct this option`,
		"statement_timeout=soon": "correct this option",
		"connect_timeout=500ms":  "option connect_timeout: write a multiple of 1s",
	} {
		if _, _, err := OpenStore(t.Context(), StoreOptions{URL: url + "&" + option}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", option, err, want)
		}
	}
}
