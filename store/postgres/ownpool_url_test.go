package postgres

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

func TestOwnPoolNamesMistakesOfCopying(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"postgres://ann:secret@d\nb:x/app":          "line break",
		"postgres://ann:[YOUR-PASSWORD]@db:x/app\n": "placeholder", // the line break at the end is no mistake
	} {
		if _, err := newOwnPool(url, waybill.NewRegistry()); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q and no password", url, err, want)
		}
	}
}

// Before 5.12, pgx ignored the first parameter and sent the second one to the server.
func TestOwnPoolAppliesRequirementsOfTheLogin(t *testing.T) {
	t.Parallel()
	url := setup(t, 1).pool.Config().ConnString() // its server has no TLS, and asks for a password
	for parameter, connects := range map[string]bool{"channel_binding=require": false, "require_auth=none": false, "require_auth=!none": true} {
		s, err := NewFromURL(url+"&"+parameter, orders())
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Check(t.Context()); (err == nil) != connects {
			t.Errorf("%s: %v", parameter, err)
		}
		s.Close()
	}
}
