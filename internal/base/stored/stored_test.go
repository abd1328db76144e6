package stored_test

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// Databases hold these values. If this test fails, correct the code and not the test.
func TestGoldenValues(t *testing.T) {
	t.Parallel()
	firstLabel, lastLabel := stored.TaskLabels("task-1")
	for _, c := range []struct {
		got  any
		want string
	}{
		{stored.OwnKey.Time(), "5000-01-01 00:00:00 +0000 UTC"},
		{stored.EndKey.Time(), "7283-05-31 22:20:37.927937 +0000 UTC"},
		{stored.PostgresOwnKey, "'5000-01-01 00:00:00+00'::timestamptz"},
		{stored.PostgresEndKey, "'7283-05-31 22:20:37.927937+00'::timestamptz"},
		{stored.OwnKey, stored.MicrosOwnKey},
		{stored.EndKey, stored.MicrosEndKey},
		{stored.KeyOf(""), "159706760690719773"},
		{stored.KeyOf("acme"), "132256831927066953"},
		{stored.KeyOf("日本"), "153929904213574439"},
		{hex.EncodeToString(stored.TargetDigest("acme")), "822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757"},
		{stored.DeleteHeader, "waybill:delete"},
		{stored.ScheduleHeader, "waybill:schedule"},
		{stored.KeepAtOnce, "1s"},
		{stored.Deleting, "a prune is deleting the event"},
		{stored.StoppedError, "its worker stopped, and the run didn't finish within --drain"},
		{stored.ActionEvent, "waybill.action"},
		{stored.RabbitMQOutbox, "waybill.rabbitmq"},
		{stored.AsynqOutbox("mail"), "waybill.asynq.mail"},
		{stored.PlaceholderReceiver("mail"), "waybill.plan.mail"},
		{stored.SchedulePause, "waybill.schedule.pause"},
		{stored.ScheduleRun.Receiver("report"), "waybill.schedule.run.report"},
		{stored.ArchivedAnswer, "archived"},
		{stored.ReplacedAnswer(7), "replaced by delivery 7"},
		{stored.ReplacedBy("replaced by delivery 7"), "7"},
		{stored.ReplacedBy("200"), "0"},
		{stored.NewestEventReceiver, ""},
		{stored.NewestEventKey("crm", stored.KeyOf("acme")), fmt.Sprint(stored.KeyOf("132256831927066953 crm"))},
		{stored.TaskOptionsOf([]byte(`{"waybill-asynq":"{\"key\":\"user-7\",\"delayed\":true}"}`)), "{user-7 true}"},
		{stored.TaskOptionsOf([]byte(`{"waybill-asynq":"{\"id_key\":\"7\"}","key":"7"}`)), "{ false}"},
		{firstLabel, "asynq:08861574740880364223000000000000000000000000"},
		{lastLabel, "asynq:08861574740880364223999999999999999999999999"},
		{stored.OrderedLabel("019b6f2a-1c00-7abc-8def-0123456789ab"), "asynq:99990011580844207718265210227394529781582251"},
		{stored.OrderedLabel("019b6f2a-1c00-4abc-8def-0123456789ab"), ""},
		{stored.OrderedLabel("019B6F2A-1C00-7ABC-8DEF-0123456789AB"), ""},
		{stored.Unreceived, "no receiver got the failure event"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestTaskLabelsAreNewAndInTheRangeOfTheirID(t *testing.T) {
	t.Parallel()
	label := stored.TaskLabel("task-1")
	if !regexp.MustCompile(`^asynq:08861574740880364223\d{24}$`).MatchString(label) || label == stored.TaskLabel("task-1") {
		t.Errorf("got %s, want a new label with the hash of the id", label)
	}
}

func TestIsHeld(t *testing.T) {
	t.Parallel()
	now, key := time.Now(), stored.KeyOf("acme").Time()
	for name, c := range map[string]struct {
		availableAt, dueAt time.Time
		want               bool
	}{
		"due":                         {now, now, false},
		"held":                        {key, now, true},
		"scheduled for the same time": {key, key, false},
		"at the receiver's own key":   {stored.OwnKey.Time(), now, false},
		"after all keys":              {stored.EndKey.Time(), now, false},
	} {
		if got := stored.IsHeld(c.availableAt, c.dueAt); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestOfOutbox(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{
		stored.RabbitMQOutbox: true, stored.AsynqOutbox("q"): true, "waybills": false, stored.PlaceholderReceiver("mail"): false,
	} {
		if got := stored.OfOutbox(name); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
