package crashes

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestHarmlessJobsFinishSoonAfterKills(t *testing.T) {
	t.Parallel()
	scenario(t, "two kills", options{}, func(b *testBundle) {
		b.fire(9, video(time.Minute))
		b.start(1)
		b.killRepeatedly(2, 10*time.Second)
		b.wantVideosWithin(90 * time.Second)
	})
	scenario(t, "three kills", options{}, func(b *testBundle) {
		b.fire(9, video(time.Minute))
		b.start(1)
		b.killRepeatedly(3, 10*time.Second)
		b.wantVideosWithin(16 * time.Minute) // a lease, and nine runs in turn
		b.wantStarts("mail", 100, 30*time.Second)
	})
	scenario(t, "a poison row", options{}, func(b *testBundle) {
		b.fire(4, video(time.Minute))
		b.fire(1, poison)
		b.fire(4, video(time.Minute))
		b.start(1)
		b.wantVideosWithin(16 * time.Minute)
		b.pass(11 * time.Minute) // the leases of its last two runs
		if failed := b.wantOnlyCulpritsFailed(); failed != 1 || b.killCount() != 5 {
			b.Errorf("%d deliveries have failed after %d kills, want 1 after 5", failed, b.killCount())
		}
	})
	scenario(t, "too little memory", options{}, func(b *testBundle) {
		b.fire(40, job{kind: "video", takes: 10 * time.Second, big: true})
		b.start(1)
		b.wantVideosWithin(16 * time.Minute)
		b.wantOnlyCulpritsFailed()
	})
}

// New poison rows end the runs apart, so a job's last run has to be alone, whichever run that is.
func TestNoHarmlessJobFails(t *testing.T) {
	t.Parallel()
	bubble.Slow(t)
	for name, o := range map[string]options{
		"default": {}, "limit of 4": {maxLostRuns: 4}, "limit of 7": {maxLostRuns: 7},
	} {
		scenario(t, name, o, func(b *testBundle) {
			b.fire(2, video(time.Minute))
			b.fire(1, poison)
			b.start(1)
			b.pass(5 * time.Minute)
			for range 10 {
				b.pass(50 * time.Second)
				b.fire(1, poison)
			}
			b.wantVideosWithin(time.Hour)
			b.wantOnlyCulpritsFailed()
		})
	}
}
