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
