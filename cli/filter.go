package cli

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/store"
)

var statuses = []string{"pending", "queued", "running", "succeeded", "failed", "cancelled"}

// addFilterFlags adds the flags that select deliveries.
func addFilterFlags(flags *pflag.FlagSet, filter *store.Filter) {
	all := strings.Join(statuses, ", ")
	flags.Func("status", "only deliveries with this `status`: "+all, func(text string) error {
		if !slices.Contains(statuses, text) {
			return errors.New("use one of " + all)
		}
		if filter.Status != "" && string(filter.Status) != text {
			return errors.New("use the flag once, and repeat the command for other values")
		}
		filter.Status = waybill.Status(text)
		return nil
	})
	flags.Func("receiver", "only deliveries to the receiver with this `key`", once(&filter.Receiver))
	flags.Func("target", "only deliveries to this `target` of a receiver", once(&filter.Target))
	event := ""
	const eventUsage = "only deliveries of the event with this `id or name`, or of several, as in 41,42"
	flags.Func("event", eventUsage, func(text string) error {
		if err := once(&event)(text); err != nil {
			return err
		}
		if ids, err := parseIDs(strings.Split(text, ",")); err == nil {
			filter.Events = ids
		} else {
			filter.Event = text
		}
		return nil
	})
	flags.Func("error", "only deliveries with this `text` in their last error", once(&filter.Error))
	flags.Func("since", "only deliveries that were due since this `time`, as in 90m, 2d or 06:33 (UTC)",
		sinceTime(&filter.Since))
}

// once sets a text. It refuses an empty value, because with an unset variable of the shell, the
// filter would select everything. It also refuses a second value, which would replace the first.
func once(into *string) func(string) error {
	return func(text string) error {
		if text == "" {
			return errors.New("the value is empty")
		}
		if *into != "" {
			return errors.New("use the flag once, and repeat the command for other values")
		}
		*into = text
		return nil
	}
}

// sinceTime sets the time of a flag --since.
func sinceTime(into *time.Time) func(string) error {
	return func(text string) (err error) {
		*into, err = parse.Since(text, time.Now().UTC())
		return err
	}
}
