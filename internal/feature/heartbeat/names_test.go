package heartbeat

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/store"
)

func TestSharedNamesWaitsOnlyForReleases(t *testing.T) {
	now := time.Now()
	relay := func(program, version, lane string, age time.Duration) store.Process {
		return store.Process{
			Version: version, Lanes: []string{lane}, Receivers: []string{"notify"}, StartedAt: now.Add(-age), SeenAt: now,
			Queue: &store.QueueState{Program: program, Subscribers: map[string][]string{"notify": {"order.placed"}}},
		}
	}
	killed := relay("sms", "v2", "sms", time.Hour)
	killed.SeenAt = now.Add(-time.Minute)
	for title, c := range map[string]struct {
		other store.Process
		want  int
	}{
		"another program":             {relay("sms", "v2", "sms", 0), 1},
		"another file":                {relay("mail", "v1", "sms", 0), 1},
		"a release moves the lane":    {relay("mail", "v2", "sms", patience-time.Second), 0},
		"no deployment takes so long": {relay("mail", "v2", "sms", patience), 1},
		"a shared declaration":        {relay("api", "v2", "mail", time.Hour), 0},
		"a killed relay":              {killed, 0},
		"an earlier release":          {store.Process{Receivers: []string{"notify"}, SeenAt: now}, 0},
	} {
		if got := SharedNames([]store.Process{relay("mail", "v1", "mail", time.Hour), c.other}, now); len(got) != c.want {
			t.Errorf("%s: %d shared names, want %d", title, len(got), c.want)
		}
	}
}
