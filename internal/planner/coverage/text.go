package coverage

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/words"
)

// deleted describes the losses of some accounts.
func (b *Books) deleted(short []*Account, intact time.Time) string {
	const named = 3
	var keys []string
	var lost, counted int64
	for _, account := range short {
		l := account.lossSince(time.Time{})
		keys, lost, counted = append(keys, account.Key), lost+l.lost, counted+l.counted
	}
	whose := phrase.Receivers(keys)
	if len(keys) > named {
		whose = fmt.Sprintf("%d receivers", len(keys))
	}
	share := fmt.Sprintf("%s of the %s", words.Grouped(lost), words.Grouped(counted))
	switch {
	case !b.hasAll:
		share = fmt.Sprintf("%.0f%% of a sample of the", math.Ceil(100*float64(lost)/float64(counted)))
	case lost == counted:
		share = "all " + words.Grouped(lost)
	}
	text := fmt.Sprintf("The history lacks %s deliveries that %s finished in this period, probably because a short "+
		"retention (Delete or Keep) has removed them. ", share, whose)

	if length := b.state.At.Sub(intact); b.HasRecent {
		return text + fmt.Sprintf("Pass --since %dh to replay only the time for which it is complete.", int(length.Hours()))
	}
	return text + "Give their events a Keep of at least a day and ask again then, or plan from averages with --arrivals and --run."
}

// plainTasks describes the tasks that the servers of an Asynq Outbox have run without a record, if they report any.
func (b *Books) plainTasks() string {
	if b.state.AsynqQueueOf(b.lane) == "" {
		return ""
	}
	var tasks float64
	var longest time.Duration
	for _, process := range b.state.Processes {
		if rate := b.state.Reports[process.ID].PlainTasks; rate > 0 && process.Kind == "worker" && slices.Contains(process.Lanes, b.lane) {
			tasks += max(1, rate*process.SeenAt.Sub(process.StartedAt).Seconds())
			longest = max(longest, b.state.Age(process.StartedAt))
		}
	}
	if tasks == 0 {
		return ""
	}
	return fmt.Sprintf("This queue's servers have also run about %s in the last %s, and the history only has those that "+
		"went through the Outbox. Until all your tasks do, export them from your monitoring and plan with --arrivals-from.",
		words.Count(int64(math.Round(tasks)), "plain Asynq task", "plain Asynq tasks"), phrase.Span(longest))
}

// OtherLanes names the other lanes that have receivers, for a user who may have chosen the wrong one.
func (b *Books) OtherLanes() (lanes []string) {
	for _, lane := range b.state.Lanes {
		if lane.Name != b.lane && len(b.state.ReceiversOf(lane.Name)) > 0 {
			lanes = append(lanes, lane.Name)
		}
	}
	return lanes
}
