package actionlog_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/actionlog"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestFindFiltersBeforeItPages(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(waybill.NewRegistry("shop"))
		for _, action := range []string{"retry", "retry_incoming", "retry", "pause", "retry", "pause", "pause"} {
			if err := actionlog.Write(t.Context(), st, map[string]string{"action": action}, ""); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "clicked", Payload: []byte(`{"action":"retry"}`)}); err != nil {
			t.Fatal(err)
		}
		db.Exec(`UPDATE #event SET keep_seconds = NULL WHERE id = 3`) // as release 0.15.0 has written it
		for _, c := range []struct {
			action       string
			before, next int64
			want         []int64
		}{{"retry", 0, 3, []int64{5, 3}}, {"retry", 3, 0, []int64{1}}, {"", 0, 6, []int64{7, 6}}, {"\x00'%\xff", 0, 0, nil}} {
			if ids, next, err := actionlog.Find(t.Context(), st, c.action, c.before, 2); !slices.Equal(ids, c.want) || next != c.next || err != nil {
				t.Errorf("%+v: got %v, %d, %v", c, ids, next, err)
			}
		}
	})
}

func TestAChangeOfTheRetentionIsRecorded(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(waybill.NewRegistry(""))
		change := actionlog.RetentionChange{Service: "shop", Keep: 90 * 24 * time.Hour, By: "ann", Reason: "audit"}
		if err := change.Apply(t.Context(), st); err != nil {
			t.Fatal(err)
		}
		if change.Event = "unknown"; change.Apply(t.Context(), st) == nil {
			t.Error("a retention that doesn't exist has ended")
		}
		records, err := st.Events(t.Context(), store.EventFilter{})
		want := json.RawMessage(`{"action":"retention","by":"ann","reason":"audit","filter":{"keep":"90d","service":"shop"}}`)
		if len(records) != 1 || !slices.Equal(records[0].Payload, want) {
			t.Errorf("the log has %v, %v", records, err)
		}
	})
}
