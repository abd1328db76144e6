package command

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// Field is one way to select deliveries. It is a flag of the commands, and a word of the search in the dashboard and its API.
// To add one, add it to [Fields], to store.Filter and to the stores' conditions.
type Field struct {
	Name  string // of the flag; [Underscored] returns that of the word
	Usage string
	// Set reads a value that isn't empty.
	Set  func(a *Action, text string, now time.Time) error
	text func(a *Action) string
}

// Fields are in the order in which commands and searches are written.
var Fields = []Field{
	{
		"status", "only deliveries with this `status`: " + strings.Join(stored.StatusWords, ", "), setStatus,
		func(a *Action) string { return cmp.Or(a.State, string(a.Status)) },
	},
	textField("receiver", "only deliveries to this `receiver`", func(a *Action) *string { return &a.Receiver }),
	textField("target", "only deliveries with this `target`: a destination, a key, or the type of a task without a key",
		func(a *Action) *string { return &a.Target }),
	{
		"event", "only deliveries of events with this `id or name`; list several ids as 41,42", setEvent,
		func(a *Action) string { return cmp.Or(joinIDs(a.Events, ","), a.Event) },
	},
	textField("type", "only Asynq tasks of this `type`", func(a *Action) *string { return &a.TaskType }),
	textField("error", "only deliveries with this `text` in their last error, which doesn't include a destination's answer",
		func(a *Action) *string { return &a.Error }),
	{"batch", "only deliveries in the batch with this `id`; only a retry includes nested batches", setBatch, batchText},
	textField("schedule", "only deliveries of the runs of this `schedule`", func(a *Action) *string { return &a.Own.Schedule }),
	textField("dedupe-key", "only deliveries of the event with this dedupe `key`", func(a *Action) *string { return &a.Own.DedupeKey }),
	textField("correlation-id", "only deliveries of the events with this correlation `id`",
		func(a *Action) *string { return &a.Own.CorrelationID }),
	textField("message-id", "only deliveries of the RabbitMQ messages with this `id`", func(a *Action) *string { return &a.Own.MessageID }),
	timeField("since", "only deliveries that finished, or if unfinished became due, since this `time`, as in 90m, 2d or 06:33 (UTC)",
		parse.Since, func(a *Action) *time.Time { return &a.Since }),
	timeField("until", "only deliveries that finished, or if unfinished became due, by this `time`",
		parse.Until, func(a *Action) *time.Time { return &a.Until }),
}

// Option is a flag of some commands, and a parameter of their pages and of the API.
type Option struct {
	Name  string
	Verbs []Verb
	Usage string
	Label string // of its checkbox in the preview, if it has one
	In    func(a *Action) *bool
}

// Options are in the order of their checkboxes.
var Options = []Option{
	{
		"now", []Verb{ToRetry}, "include deliveries that are waiting for their next attempt",
		"Include deliveries that are waiting for their next attempt", func(a *Action) *bool { return &a.Now },
	},
	{
		"lost", []Verb{ToRetry}, "only deliveries running on workers that have stopped sending heartbeats", "",
		func(a *Action) *bool { return &a.Lost },
	},
	{
		"running", []Verb{ToCancel}, "also interrupt running deliveries", "Also interrupt running deliveries",
		func(a *Action) *bool { return &a.Running },
	},
	{
		"all-receivers", []Verb{ToReplay}, "all receivers that this program declares, or else all recorded ones", "",
		func(a *Action) *bool { return &a.AllReceivers },
	},
	{
		"new-targets", []Verb{ToReplay}, "include targets added after the event", "Include targets that were added later",
		func(a *Action) *bool { return &a.NewTargets },
	},
	{
		"reopen", []Verb{ToReplay}, "also resend succeeded, failed and cancelled deliveries; implies --new-targets",
		"Also send finished deliveries again", func(a *Action) *bool { return &a.Reopen },
	},
	{
		"early", []Verb{ToRetry, ToReplay}, "include scheduled deliveries, and make them due now",
		"Run scheduled deliveries now, before they are due", func(a *Action) *bool { return &a.Early },
	},
	{"always", []Verb{ToDismiss}, "also ignore future events with that name", "", func(a *Action) *bool { return &a.Always }},
	{
		"handled", []Verb{ToRetry}, "include deliveries whose failure event has fired",
		"Include deliveries whose failure event has fired", func(a *Action) *bool { return &a.Handled },
	},
}

// Options returns those that apply to the verb.
func (v Verb) Options() []Option {
	return slices.DeleteFunc(slices.Clone(Options), func(o Option) bool { return !slices.Contains(o.Verbs, v) })
}

// Underscored returns the name of a flag as a search word or a parameter.
func Underscored(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// Word returns a word of a search, such as target:acme or target:"customer 42".
func Word(name, value string) string {
	if queue := stored.AsynqQueue(value); name == "receiver" && queue != "" { // its key is internal
		name, value = "queue", queue
	}
	if strings.ContainsAny(value, ` "`) {
		value = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
	}
	return name + ":" + value
}

func textField(name, usage string, in func(*Action) *string) Field {
	set := func(a *Action, text string, _ time.Time) error {
		*in(a) = text
		return nil
	}
	return Field{name, usage, set, func(a *Action) string { return *in(a) }}
}

func timeField(name, usage string, read func(string, time.Time) (time.Time, error), in func(*Action) *time.Time) Field {
	set := func(a *Action, text string, now time.Time) (err error) {
		*in(a), err = read(text, now)
		return err
	}
	return Field{name, usage, set, func(a *Action) string {
		if in(a).IsZero() {
			return ""
		}
		return in(a).UTC().Format(time.RFC3339Nano)
	}}
}

func setStatus(a *Action, text string, _ time.Time) error {
	status, state, err := stored.ParseStatus(text)
	a.Status, a.State = waybill.Status(status), state
	return err
}

func setEvent(a *Action, text string, _ time.Time) error {
	a.Events = nil
	for part := range strings.SplitSeq(text, ",") {
		id, err := parse.ID(part)
		if a.Events = append(a.Events, id); err != nil || id < 1 {
			a.Events, a.Event = nil, text
			break
		}
	}
	return nil
}

// BatchID reads the id of a batch. It refuses 0, which would select everything.
func BatchID(text string) (int64, error) {
	id, err := parse.ID(text)
	if err != nil || id < 1 {
		return 0, errors.New("use the id of a batch, as `bridge batches` prints it")
	}
	return id, nil
}

func setBatch(a *Action, text string, _ time.Time) (err error) {
	a.Batch, err = BatchID(text)
	return err
}

func batchText(a *Action) string {
	if a.Batch == 0 {
		return ""
	}
	return strconv.FormatInt(a.Batch, 10)
}
