package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestErrorsCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		setup(t, oneReceiver).fails(2, []string{`\x1b[2J`}, "list", "--\x1b[2J")
	})
}

func TestCountsForScriptsHaveNoCommas(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	printSlots(&out, &ops.Slots{Slots: 1200})
	out.WriteString(footer(&ops.Report{
		Processes: []ops.Process{{Process: store.Process{Slots: 1300}}},
		Lanes:     []*ops.Lane{{Queue: &backend.Depth{Ready: new(1500)}}},
	}))
	for _, want := range []string{"1200 slots", "1300 slots", "1500 messages"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q in it", &out, want)
		}
	}
}
