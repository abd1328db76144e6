//go:build soak

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A relay and two workers get a backlog of mails that take 0.5 to 1.5 seconds, on PostgreSQL and Asynq.
func TestAdvisedSlotsEndInTime(t *testing.T) {
	const mails, within = 2000, time.Minute
	for _, quarters := range []int{4, 3} {
		t.Run(fmt.Sprintf("%d quarters of the slots", quarters), func(t *testing.T) {
			t.Parallel()
			b := &testBundle{T: t, url: services.Postgres(t), to: newDestination(t)}
			b.to.respond = func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second/2 + rand.N(time.Second)) }
			receivers := b.file(fmt.Sprintf("service: shop\nreceivers: [{key: mail, event: '*', http: '%s'}]", b.to.URL))
			b.env = []string{"WAYBILL_STORE=" + b.url, "WAYBILL_RECEIVERS=" + receivers}
			b.use(services.OwnRedis(t).URL)
			b.open(waybill.NewRegistry("shop"), receivers)

			question := fmt.Sprintf("size --backlog %d --run 1s --cv 0.3 --within %s --receiver-count 1 --json", mails, within)
			var advice struct {
				Slots int     `json:"slots_needed"`
				End   float64 `json:"end_seconds"`
			}
			b.must(json.Unmarshal([]byte(b.run("bridge", strings.Fields(question)...)), &advice))
			slots := advice.Slots * quarters / 4
			b.up(b.start("bridge", "worker", "--slots", strconv.Itoa(slots/2)))
			b.up(b.start("bridge", "worker", "--slots", strconv.Itoa(slots-slots/2)))
			b.up(b.start("bridge", "relay"))

			events := make([]any, mails)
			for i := range events {
				events[i] = waybill.Event{Name: "order.placed", Payload: []byte("{}")}
			}
			_, err := b.store.FireAll(t.Context(), events...)
			b.must(err)
			began := time.Now()
			for part := 1; part <= 10; part++ {
				poll.Until(t, "another tenth of the mails", func() bool {
					arrived, _ := b.to.counts()
					return arrived >= mails*part/10
				})
				if part == 5 {
					live := b.run("bridge", "size", "--live", "--check")
					t.Logf("after %s:\n%s", time.Since(began).Round(time.Second/10), live)
				}
			}
			b.await("the last outcome", `SELECT WHERE NOT EXISTS (SELECT FROM waybill.delivery)`)
			took := time.Since(began).Round(time.Second / 10)
			t.Logf("%d slots took %s; %d were advised, to end after about %.1fs", slots, took, advice.Slots, advice.End)
			if _, repeated := b.to.counts(); repeated > 0 || (took <= within) != (slots == advice.Slots) {
				t.Errorf("%d mails were repeated; want none, and that only the advised slots end within %s", repeated, within)
			}
		})
	}
}
