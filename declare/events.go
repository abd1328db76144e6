package declare

import (
	"fmt"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
)

// retention is how long the events with a name stay.
type retention struct {
	event string
	keep  time.Duration
	when  waybill.Deletion
}

func (f *file) readEvents(all *section) {
	for _, name := range all.names {
		value := all.take(name)
		if value == nil {
			continue
		}
		s := f.section(value, fmt.Sprintf("event %.60q: ", name))
		own := retention{name, s.duration("keep"), waybill.Deletion(s.text("delete"))}
		s.warnOfMinutes("keep")
		s.finish()
		if strings.Contains(name, "*") {
			all.fail(name, "this is a pattern: name each event")
			continue
		}
		probe := waybill.NewRegistry()
		probe.SetRetention(name, own.keep, own.when)
		all.failWith(name, probe.Err())
		f.retentions = append(f.retentions, own)
	}
}
