package postgres

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A stand-in answers with the product's version.
func TestOtherProductsAreRefusedByName(t *testing.T) {
	t.Parallel()
	for product, version := range map[string]string{
		"YugabyteDB":  "PostgreSQL 15.12-YB-2025.1.0.0-b0 on x86_64-pc-linux-gnu, compiled by clang version 19.1.0, 64-bit",
		"CockroachDB": "CockroachDB CCL v25.2.0 (x86_64-pc-linux-gnu, built 2025/05/09 12:00:00, go1.23.7)",
	} {
		t.Run(product, func(t *testing.T) {
			t.Parallel()
			bubble.WallClock(t)
			url := services.Postgres(t)
			services.PostgresExec(t, url, `CREATE SCHEMA other;
				CREATE FUNCTION other.version() RETURNS text LANGUAGE sql AS $$ SELECT '`+version+`' $$`)
			pool := newPool(t, url+"&search_path=other,pg_catalog", 2)
			refuses := func(step string, err error) {
				t.Helper()
				if err == nil || !strings.Contains(err.Error(), product) {
					t.Errorf("%s: %v", step, err)
				}
			}
			_, err := Migrate(t.Context(), pool, Options{Timeout: time.Minute})
			refuses("migrate", err)

			migrate(t, newPool(t, url, 2)) // as by the team's own tool
			_, err = Open(t.Context(), pool, orders(), Options{Timeout: time.Minute})
			refuses("open", err)
			lazy, err := New(pool, orders(), Options{Timeout: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			_, err = lazy.FireNow(t.Context(), orderPlaced{1})
			refuses("first call", err)
		})
	}
}
