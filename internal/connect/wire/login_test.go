package wire

import (
	"fmt"
	"testing"
)

func TestReleasedURLsKeepTheirMeaning(t *testing.T) {
	config, err := poolConfig("postgres://u:p@a,b:5433/db?sslmode=disable&ssl=true&pool_ping_timeout=3s&application_name=a+b;c", "test", 1)
	if err != nil {
		t.Fatal(err)
	}
	c := config.ConnConfig
	got := fmt.Sprint(c.Port, c.Fallbacks[0].Port, c.TLSConfig != nil, config.PingTimeout, c.RuntimeParams)
	if want := "5432 5433 true 3s map[application_name:a+b;c client_encoding:UTF8]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
