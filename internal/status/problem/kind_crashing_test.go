package problem

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

func TestOtherCommandOfACrashLoop(t *testing.T) {
	t.Parallel()
	suspect := func(receiver, taskType, target string, finished int) *read.Suspect {
		return &read.Suspect{
			WorkKind: store.WorkKind{Receiver: receiver, TaskType: taskType}, Lost: 3, Finished: finished,
			Deliveries: []store.Delivery{{TaskType: taskType, Target: target, LostRuns: 1}},
		}
	}
	mail, keyedMail := suspect("q", "mail", "mail", 0), suspect("q", "mail", "key", 0)
	keyedThumb := suspect("q", "thumb", "key", 0)
	for name, c := range map[string]struct {
		suspects []*read.Suspect
		want     string // "" if the advice must have no other command
	}{
		"a tie":            {[]*read.Suspect{mail, suspect("q", "thumb", "thumb", 0)}, "pause it with `bridge pause --reason crashes --receiver q --target thumb`"},
		"a wider pause":    {[]*read.Suspect{mail, keyedThumb}, "pause its whole queue with `bridge pause --reason crashes --receiver q`"},
		"a third suspect":  {[]*read.Suspect{keyedMail, keyedThumb, suspect("pdf", "", "", 0)}, "`bridge pause --reason crashes --receiver pdf`"},
		"the same command": {suspects: []*read.Suspect{keyedMail, keyedThumb}},
		"no tie":           {suspects: []*read.Suspect{mail, suspect("pdf", "", "", 1)}},
		"backticks":        {suspects: []*read.Suspect{suspect("q", "`a`", "`a`", 0), suspect("q", "`b`", "`b`", 0)}},
	} {
		evidence, advice := crashEvidence(c.suspects), crashRemedy(&read.State{}, c.suspects).Advice
		if !strings.Contains(advice, c.want) || c.want == "" && strings.Contains(evidence+advice, "`") {
			t.Errorf("%s: want the other command %q in:\n%s\n%s", name, c.want, evidence, advice)
		}
	}
}
