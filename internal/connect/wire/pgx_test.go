package wire

import "testing"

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
