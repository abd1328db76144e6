package calls_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// fireExpiring fires events as an Inbox does for messages that expire after 10 seconds.
func (b *testBundle) fireExpiring(names string) {
	for _, event := range changes(names) {
		must(b.store.FireAll(b.t.Context(), waybill.Envelope{Event: event, Headers: map[string]string{stored.ExpirationHeader: "10000"}}))
	}
}

func TestExpiredMessagesNeitherLeadNorJoinACall(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, nil)
		b.fireExpiring("a")
		b.fire("b")
		b.fireExpiring("cd")
		time.Sleep(11 * time.Second)
		b.fireExpiring("ef")
		b.start(bridge.Options{})
		time.Sleep(9 * time.Second)
		b.expect("b ef", "c0 s1 c0 c0 s1 s1")
	})
}

func TestMessagesOfAFailedCallDoNotExpire(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db, waybill.Options{Flow: ordered()}, atFirst(waybill.RetryAfter(time.Minute)))
		b.fireExpiring("abcd")
		b.start(bridge.Options{})
		time.Sleep(2 * time.Minute)
		b.expect("abcd ab cd", "s1 s1 s1 s1")
	})
}
