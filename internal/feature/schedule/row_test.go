package schedule_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// In Tokyo, this is at 06:00 UTC.
const inTokyo = "CRON_TZ=Asia/Tokyo 0 15 * * *"

// otherZoneFiles writes the row as a process does whose zone files give it other times. It doesn't fire an event.
func (b *testBundle) otherZoneFiles(firedFor, next string) {
	b.Helper()
	row := b.onlyRow()
	row.FiredFor, row.Current.Next = b.in2027(firedFor), b.in2027(next)
	_, err := schedule.TableOf(b.stores[0]).Write(b.Context(), row)
	b.must(err)
}

func (b *testBundle) onlyRow() schedule.Row {
	b.Helper()
	rows, err := schedule.Rows(b.Context(), b.stores[0])
	b.must(err)
	return rows[0]
}

func (b *testBundle) in2027(text string) time.Time {
	at, err := time.Parse("2006-"+layout, "2027-"+text)
	b.must(err)
	return at
}

func TestTimesInTheRow(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testBundle){
		"fired_earlier": firedEarlier, "stored_later": storedLater, "moved_by_an_hour": movedByAnHour, "distant_start": distantStart,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) { test(setup(t, db)) }, shared)
		})
	}
}

// The other process fires an hour before ours, and then ends.
func firedEarlier(b *testBundle) {
	b.at("01-01T04:00")
	first, second := b.start(inTokyo), b.start(inTokyo)
	b.at("01-01T05:30")
	b.otherZoneFiles("01-01T05:00", "01-02T05:00")
	third := b.start(inTokyo)
	if row := b.onlyRow(); !schedule.HasFiredEarly(row.Current, row.FiredFor, b.in2027("01-01T05:30")) {
		b.Error("the status would blame the clock")
	}
	for _, now := range []string{"01-01T06:10", "01-02T06:10"} {
		b.at(now)
		first()
		second()
		third()
	}
	b.fired("01-02T06:00")
	b.log.Want(b.T, 0, "clock")
}

// The other process would fire an hour after ours, which replaces it in between.
func storedLater(b *testBundle) {
	b.at("01-01T08:00")
	b.start(inTokyo)
	b.otherZoneFiles("01-01T07:00", "01-02T07:00")
	if schedule.LeavesOutTimes(b.onlyRow().Current, b.in2027("01-01T08:00")) {
		b.Error("the status would blame the clock")
	}
	b.at("01-02T06:30")
	b.start(inTokyo)
	b.fired("01-02T06:00")
}

// A time of another expression doesn't stand for one of ours.
func movedByAnHour(b *testBundle) {
	b.at("01-01T04:00")
	old := b.start("CRON_TZ=Asia/Tokyo 0 14 * * *")
	moved := b.start(inTokyo)
	b.at("01-01T05:10")
	old()
	moved()
	b.at("01-01T06:10")
	old()
	moved()
	b.fired("01-01T05:00 01-01T06:00")
}

func distantStart(b *testBundle) {
	b.at("01-01T04:00")
	b.start("@every 100000d from 2199-12-31 09:00")
	if line := b.onlyRow().Current; line.Next.Year() != 2199 || schedule.LeavesOutTimes(line, b.in2027("01-01T04:00")) {
		b.Errorf("the row has %+v", line)
	}
	wake := b.start("CRON_TZ=Europe/Berlin @every 14d from 2027-03-19 09:00")
	for _, now := range []string{"03-05T08:10", "03-19T08:10", "03-26T08:10", "04-02T07:10"} {
		b.at(now)
		wake()
	}
	b.fired("03-19T08:00 04-02T07:00")
}
