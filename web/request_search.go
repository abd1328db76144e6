package web

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/pages"
	"github.com/waybill-go/waybill/internal/status/selection"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/store"
)

var (
	otherWords = []string{
		"receiver:", "target:", "event:", "type:", "error:", "batch:", "dedupe_key:", "correlation_id:", "message_id:", "since:1h",
	}
	searchNames = []string{
		"status", "receiver", "target", "event", "type", "error", "dedupe_key", "correlation_id", "message_id", "since",
	}
)

// searchWords are what a search can have, in the order in which the search field offers them.
func searchWords() (all []string) {
	for _, word := range tabWords {
		all = append(all, "status:"+word)
	}
	return append(all, otherWords...)
}

// query is what a user has typed, as in status:failed receiver:crm.notify since:1h.
type query struct {
	store.Filter
	own    port.OwnIDs
	found  selection.Found // for own
	id     int64           // of a delivery or an event
	search *store.Search   // key=value: events by their payload
	plain  string          // words without a name, as in acme
	named  []string        // the other words, as in status:failed
}

// search returns the parameter q, with the parameter receiver as one more word.
func (r *request) search() string {
	text := r.FormValue("q")
	_, searches := r.view.parameters()["q"]
	key := r.FormValue("receiver")
	if searches && key != "" && !slices.Contains(splitWords(text), splitWords(toReceiver(key))[0]) {
		return strings.TrimSpace(toReceiver(key) + " " + text)
	}
	return text
}

// query returns what an action selects. It refuses a plain word, because its meaning can change before the action.
func (r *request) query(now time.Time) (query, error) {
	q, err := r.plainQuery(r.search(), now)
	if err == nil && q.plain != "" {
		err = refuse("%q is ambiguous: use a filter such as %s", q.plain, searchWord("target", q.plain))
	}
	return q, err
}

// plainQuery is query for a list, which allows a plain word.
func (r *request) plainQuery(text string, now time.Time) (query, error) {
	q, err := parseQuery(text, now)
	if err != nil {
		return q, err
	}
	if q.Receiver, err = pages.ReceiverKey(r.Context(), r.Store, q.Receiver); err != nil {
		return q, err
	}
	if q.found, err = selection.ByOwnIDs(r.Context(), r.Store, q.own, &q.Filter); err != nil {
		return q, err
	}
	return q, r.checkLane(q.Receiver)
}

func parseQuery(text string, now time.Time) (q query, err error) {
	bad := func(format string, args ...any) (query, error) {
		return q, refuse(format, args...)
	}
	typed := splitWords(text)
	seen := map[string]string{}
	var plain []string
	for _, word := range typed {
		name, value, named := strings.Cut(word, ":")
		if key, wanted, found := strings.Cut(word, "="); found && (!named || len(key) < len(name)) {
			if q.search != nil {
				return bad("search for one value of a payload at a time, and not also for %s", word)
			}
			q.search = &store.Search{Path: strings.Split(key, "."), Value: wanted}
			continue
		}
		number, isDelivery := strings.CutPrefix(word, "delivery:")
		if id, err := parse.ID(number); err == nil && id > 0 && len(typed) == 1 {
			if q.id = id; isDelivery {
				q.named = typed
			}
			continue
		}
		switch { // pages and commands show these names
		case name == "key":
			name = "target"
		case name == "queue" && value == "":
			name = "receiver"
		case name == "queue":
			name, value = "receiver", stored.AsynqOutbox(value)
		}
		batch, err := parse.ID(value)
		isBatch := name == "batch" && err == nil && batch > 0            // unlike the task type batch:import
		if !isBatch && (!named || !slices.Contains(searchNames, name)) { // keys and task types can have a colon too
			plain = append(plain, word)
			continue
		}
		q.named = append(q.named, searchWord(name, value))
		if earlier, repeated := seen[name]; repeated && earlier != searchWord(name, value) {
			return bad("%s and %s exclude each other: remove one", earlier, word)
		}
		seen[name] = searchWord(name, value)
		switch name {
		case "status":
			status, state, err := stored.ParseStatus(value)
			if err != nil {
				return bad("there is no status %q: %w", value, err)
			}
			q.Status, q.State = waybill.Status(status), state
		case "receiver":
			q.Receiver = value
		case "target":
			q.Target = value
		case "batch":
			q.Batch = batch
		case "type":
			q.TaskType = value
		case "event":
			if id, err := parse.ID(value); err == nil {
				q.Events = []int64{id}
			} else {
				q.Event = value
			}
		case "error":
			q.Error = value
		case "dedupe_key":
			q.own.DedupeKey = value
		case "correlation_id":
			q.own.CorrelationID = value
		case "message_id":
			q.own.MessageID = value
		case "since":
			if q.Since, err = parse.Since(value, now); err != nil {
				return bad("%s: %w", word, err)
			}
		}
		if value == "" {
			return bad("%s has no value", word)
		}
	}
	q.plain = strings.Join(plain, " ")
	if id, err := parse.ID(q.plain); err == nil && id > 0 {
		return bad("search for the id %d alone, or for the key target:%d", id, id)
	}
	if plain != nil && strings.TrimSpace(q.plain) == "" {
		return q, meansNothing(q.plain)
	}
	if q.search != nil {
		q.search.Since = q.Since
		q.Since = time.Time{}
		if !reflect.ValueOf(q.Filter).IsZero() || q.plain != "" || q.own != (port.OwnIDs{}) {
			return bad("with %s=%s, only since: can limit the search", strings.Join(q.search.Path, "."), q.search.Value)
		}
	}
	return q, nil
}

func meansNothing(word string) error {
	return refuse("nothing is called %q: search for an id, a filter such as %s, or key=value in a payload",
		word, strings.Join(otherWords, ", "))
}

// searchWord returns a word such as target:acme, or target:"customer 42".
func searchWord(name, value string) string {
	if queue := stored.AsynqQueue(value); name == "receiver" && queue != "" { // its key is internal
		name, value = "queue", queue
	}
	if strings.ContainsAny(value, ` "`) {
		value = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
	}
	return name + ":" + value
}

// toReceiver returns the word that finds the deliveries to a receiver.
func toReceiver(key string) string { return searchWord("receiver", key) }

// has reports whether a query has a word with a name.
func (q query) has(name string) bool {
	return slices.ContainsFunc(q.named, hasName(name))
}

func hasName(name string) func(word string) bool {
	return func(word string) bool {
		return strings.HasPrefix(word, name+":") || (name == "receiver" && strings.HasPrefix(word, "queue:"))
	}
}

// with returns the named words of a query, with a word in place of the one with its name. An empty value removes it.
func (q query) with(name, value string) string {
	all := slices.DeleteFunc(slices.Clone(q.named), hasName(name))
	if value != "" {
		all = append(all, searchWord(name, value))
	}
	return strings.Join(all, " ")
}

var quotedPart = regexp.MustCompile(`"((?:[^"]|"")*)"?`)

// splitWords separates words by spaces. Quotes keep spaces, as in error:"no answer". Two quotes are
// one in the word.
func splitWords(text string) []string {
	quoted := false
	all := strings.FieldsFunc(text, func(c rune) bool {
		if c == '"' {
			quoted = !quoted
		}
		return c == ' ' && !quoted
	})
	for i := range all {
		all[i] = strings.ReplaceAll(quotedPart.ReplaceAllString(all[i], "$1"), `""`, `"`)
	}
	return all
}
