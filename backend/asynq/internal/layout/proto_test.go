package layout

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

func TestFieldOfTruncatedTask(t *testing.T) {
	t.Parallel()
	payload := strings.Repeat("x", 200)
	task := encoded{}.withText(taskType, MessageType).withText(taskPayload, payload)
	for n := range len(task) {
		if got := task[:n].field(taskPayload); got != nil {
			t.Errorf("the first %d bytes have the payload %q", n, got)
		}
	}
	if got := string(task.field(taskPayload)); got != payload {
		t.Errorf("payload %q", got)
	}
}

// A written field is read again, and a damaged task gives nothing but its own bytes.
func FuzzProtoField(f *testing.F) {
	task := encoded{}.withText(1, "mail").withText(2, "{}").withText(3, "id").withInteger(5, 25)
	long := encoded{}.withText(1, strings.Repeat("x", 130)).withText(3, "id")
	mutate.Fuzz(f, 3000, []string{string(task), string(long)}, func(t *testing.T, text string) {
		if got := (encoded{}).withText(1, text).withInteger(2, -1).withText(3, text).field(3); string(got) != text {
			t.Errorf("a written field is read as %q", got)
		}
		if got := encoded(text).field(3); !strings.Contains(text, string(got)) {
			t.Errorf("field 3 is %q", got)
		}
	})
}
