package sqlite_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// A run that holds the write lock can't have its lease extended, so 80 seconds would cancel it again and again.
func TestARunGetsFiveMinutesUnlessTheProgramHasChosenALease(t *testing.T) {
	t.Parallel()
	type order struct{}
	for chosen, want := range map[time.Duration]time.Duration{0: 5 * time.Minute, time.Minute: time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			waybill.Declare[order](reg, "order")
			waybill.On(reg, "mail", func(context.Context, order) error { return nil })
			if chosen > 0 {
				reg.SetDefaultLease(chosen)
			}
			db := stores.SQLite(t)
			st := db.Open(reg)
			if _, err := st.FireAll(t.Context(), order{}); err != nil {
				t.Fatal(err)
			}
			claimed, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Lease: time.Minute, Limit: 1})
			if len(claimed) != 1 {
				t.Fatalf("claimed %d: %v", len(claimed), err)
			}
			taken, err := st.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed[0].Message}})
			if len(taken) != 1 || taken[0].Lease != want {
				t.Fatalf("took %+v (%v), want a lease of %s", taken, err, want)
			}
			if db.Count(fmt.Sprint("delivery WHERE lease_expires_at - taken_at = ", want.Microseconds())) != 1 {
				t.Errorf("the row doesn't have a lease of %s", want)
			}
		})
	}
}
