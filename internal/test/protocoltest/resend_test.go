package protocoltest

import (
	"context"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// relayResends asks for the rows of lost messages. Its guess may be wrong, so any queued row can
// be among them. Package storetest checks the choice.
func (m *machine) relayResends() {
	r := pick(m, "relay", m.relays)
	request := store.ClaimRequest{
		Relay: r.id, Receivers: some(m, "receivers", receivers), Limit: rapid.IntRange(1, 4).Draw(m.T, "limit"),
		Lease: pick(m, "lease", []time.Duration{time.Minute, 2 * time.Minute}), Expired: true, Lost: true,
		Passed: m.now.Add(-pick(m, "overtaken", []time.Duration{0, 5 * time.Second})),
		Silent: pick(m, "silent", []time.Duration{0, time.Second}),
	}
	// The model needs the answer, because a new lease under the same claim is not visible.
	var answer []store.Claimed
	did, claim := yes, func(ctx context.Context, st store.Store) (err error) {
		answer, err = st.Claim(ctx, request)
		return err
	}
	if rapid.Bool().Draw(m.T, "in a transaction") {
		did = m.inTransaction(claim)
	} else {
		must(m, claim(m.ctx, m.db.store))
	}
	var changes []change
	for _, got := range answer {
		d := m.deliveries[got.DeliveryID]
		if d.Status != waybill.Queued || !slices.Contains(request.Receivers, d.Receiver) || len(answer) > request.Limit {
			m.Fatalf("%+v returned %v among %d rows", request, d, len(answer))
		}
		if got.ResentAt.Sub(d.Enqueued) < request.Lease {
			m.saw(did == yes, "a message was sent again under its claim")
			changes = append(changes, extended(d, request.Lease))
		} else {
			m.saw(did == yes, "a message was sent again under a new claim")
			changes = append(changes, claimedBy(d, r.id, request.Lease))
		}
	}
	if m.observe(did, changes...); did == no {
		return
	}
	for _, got := range answer {
		if d := m.deliveries[got.DeliveryID]; !d.held(got.Message) || got.LostRuns != d.starts-d.Attempts {
			m.Fatalf("the claim returned %+v, want %v with %d lost runs", got, d, d.starts-d.Attempts)
		}
		r.rows = append(r.rows, got.Message)
	}
}
