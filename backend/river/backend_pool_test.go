package river_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestTheStoreAndRiverRefuseAPoolFromNew2(t *testing.T) {
	t.Parallel()
	config, err := pgxpool.ParseConfig("host=127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig = new(pgx.ConnConfig) // as New2 leaves it; our minimum version of pgx doesn't have that function
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	wantRefusal := func(_ any, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "pgxpool.NewWithConfig") {
			t.Fatalf("got the error %v, want one with the remedy", err)
		}
	}
	wantRefusal(postgres.New(pool, waybill.NewRegistry("shop")))
	wantRefusal(postgres.Open(t.Context(), pool, waybill.NewRegistry("shop")))
	wantRefusal(river.Open(t.Context(), pool))
}
