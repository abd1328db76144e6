package postgres

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestLargePayloadsAreCompressedWithLZ4(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		if count(t, b.pool, `SELECT count(*) FROM pg_settings WHERE 'lz4' = ANY(enumvals)`) == 0 {
			t.Skip("the server doesn't have lz4")
		}
		event := waybill.Event{Name: "large", Payload: []byte(`"` + strings.Repeat("text ", 20_000) + `"`)}
		if _, err := b.store.FireNow(t.Context(), event); err != nil {
			t.Fatal(err)
		}
		if count(t, b.pool, `SELECT count(*) FROM waybill.event WHERE pg_column_compression(payload) = 'lz4'`) != 1 {
			t.Error("the payload isn't compressed with lz4")
		}
	})
}
