package wire

import (
	"context"
	"net"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Versions of pgx have different parsers for URLs.
func TestURLMeansTheSameWithEveryPgx(t *testing.T) {
	t.Parallel()
	config, err := poolConfig("postgres://ann@one:5433,two:5434/app?password=a+b%20c@d", "test", 1)
	if err != nil {
		t.Fatal(err)
	}
	if c := config.ConnConfig; c.Password != "a+b c@d" || c.Host != "one" || c.Port != 5433 || place(c) == "one:5433" {
		t.Errorf("password %q, host %s, port %d, other hosts %v", c.Password, c.Host, c.Port, c.Fallbacks)
	}
}

func TestUnknownHostOfPostgres(t *testing.T) {
	t.Parallel()
	const url = "postgres://ann:secret@no-such-host.invalid/app"
	config, err := pgx.ParseConfig(url)
	if err != nil {
		t.Fatal(err)
	}
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	_, err = pgx.ConnectConfig(t.Context(), config)
	checkError(t, explain(url, config, err), "no-such-host.invalid: no such host", "correct the URL")
}
