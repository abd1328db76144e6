package turns_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/store"
)

// inRounds has members that only claim once a minute, when the rate has refilled their whole burst. In the first three
// rounds, the quickest gets nearly all of it.
func inRounds(t *testing.T, test func(*testBundle)) {
	ten := waybill.Limit{Rate: 10, Per: time.Minute, Burst: 10}
	onEachStore(t, threeWith(waybill.Flow{Limit: ten}).registry(), func(b *testBundle) {
		b.once = true
		b.fireFor("a", "", 80)
		b.fireFor("b", "", 20)
		b.plays(3, "a b", runs{"a": 28, "b": 2})
		test(b)
	})
}

func TestMembersThatClaimInRoundsGetEqualParts(t *testing.T) {
	inRounds(t, func(b *testBundle) {
		for range 3 {
			b.plays(1, "a b", runs{"a": 5, "b": 5})
		}
	})
}

// A relay that keeps running comes late if its lane is full of long jobs, or paused.
func TestRunningRelayThatComesLateHoldsUpNobody(t *testing.T) {
	ten := waybill.Limit{Rate: 10, Per: time.Minute, Burst: 10}
	onEachStore(t, threeWith(waybill.Flow{Limit: ten}).registry(), func(b *testBundle) {
		b.fireFor("a", "", 80)
		b.fireFor("b", "", 20)
		b.play(3, "a b")
		b.plays(1, "a b", runs{"a": 9, "b": 1})
	})
}

func TestMemberThatMissesItsRoundsCostsOneReservation(t *testing.T) {
	inRounds(t, func(b *testBundle) {
		b.plays(1, "a", runs{"a": 5})
		b.plays(2, "a", runs{"a": 20})
	})
}

func TestSlowMemberKeepsTheRunsThatItHasReserved(t *testing.T) {
	inRounds(t, func(b *testBundle) {
		for _, ofA := range []int{5, 10, 10, 10} {
			b.claimAndFinish("a", ofA)
			rows := must(b.store.Claim(b.Context(), store.ClaimRequest{
				Relay: "relay", Receivers: []string{"b"}, Limit: 1, Lease: time.Hour, InRounds: true,
			}))(b.T)
			if len(rows) != 1 {
				b.Fatal("b has claimed no row")
			}
			b.finish([]waybill.Message{rows[0].Message}, success)
			b.db.Advance(time.Minute)
		}
	})
}

func TestLoweredRateShrinksTheReservationOfARound(t *testing.T) {
	inRounds(t, func(b *testBundle) {
		b.limitAll("a b", flow.Setting{Scope: flow.Receiver, Rate: new(1.0 / 60), Burst: new(10)})
		b.plays(1, "b", runs{"b": 1})
	})
}

func TestOneAbsenceDoesNotEnlargeAReservation(t *testing.T) {
	ten := waybill.Limit{Rate: 10, Per: time.Minute, Burst: 10}
	onEachStore(t, threeWith(waybill.Flow{Limit: ten}).registry(), func(b *testBundle) {
		b.once = true
		b.fireFor("a", "", 30)
		b.fireFor("b", "", 30)
		b.play(1, "a b")
		b.claimAndFinish("a", 9)
		b.claimAndFinish("b", 1) // as after a restart
		b.db.Advance(13 * time.Second)
		b.claimAndFinish("a", 1)
		b.claimAndFinish("b", 1)
	})
}

func TestReservationThatIsDueDuringARoundDoesNotEndEqualParts(t *testing.T) {
	ten := waybill.Limit{Rate: 10, Per: time.Minute, Burst: 10}
	onEachStore(t, threeWith(waybill.Flow{Limit: ten}).registry(), func(b *testBundle) {
		b.once = true
		b.fireFor("a", "", 40)
		b.fireFor("b", "", 20)
		b.play(1, "a b")
		b.claimAndFinish("a", 9)
		b.claimAndFinish("b", 1)
		b.db.Advance(13 * time.Second)
		b.claimAndFinish("b", 1)
		b.db.Advance(47 * time.Second)
		b.play(1, "a b")
		if got := b.play(1, "a b"); got["b"] < 2 {
			b.Errorf("got %v, want b to have reserved more than one run", got)
		}
	})
}

func (b *testBundle) claimAndFinish(receiver string, want int) {
	b.Helper()
	b.finish(b.claimFor(receiver, want), success)
}
