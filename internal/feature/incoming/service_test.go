package incoming_test

import "testing"

// Any service's relay can fire a row, so its name says nothing about who has inserted it.
func TestRowsGetNoService(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.insert("a1")
		b.once()
		b.insert("a2", "b1")
		b.once()
		if got := b.db.Count("event WHERE service IS NULL"); got != 3 {
			b.Errorf("%d of 3 events are without a service", got)
		}
	})
}
