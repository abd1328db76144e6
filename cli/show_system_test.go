//go:build system || soak

package cli

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/services"
)

// A migration would create a second schema for a misspelled namespace.
func TestWrongNamespace(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.store = services.Postgres(t)
	b.fails(1, []string{`schema "wabyill"`, "no tables", "correct the namespace"}, "list", "--namespace", "wabyill")
}
