package web

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/store"
)

// otherWords are the words of a search without its status.
var otherWords = func() (all []string) {
	for _, field := range command.Fields[1:] {
		all = append(all, command.Underscored(field.Name)+":")
	}
	return all
}()

// searchWords are what a search can have, in the order in which the search field offers them.
func searchWords() (all []string) {
	for _, word := range console.StatusWords {
		all = append(all, "status:"+word)
	}
	return append(all, otherWords...)
}

// query is what a user has typed, as in status:failed receiver:crm.notify since:1h.
type query struct {
	command.Action
	found  console.Found // for its own ids
	id     int64         // of a delivery or an event
	search *store.Search // key=value: events by their payload
	plain  string        // words without a name, as in acme
	named  []string      // the other words, as in status:failed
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

// query reads a search.
func (r *request) query(text string, now time.Time) (query, error) {
	q, err := parseQuery(text, now)
	if err != nil {
		return q, err
	}
	if q.Receiver, err = console.ReceiverKey(r.Context(), r.Store, q.Receiver); err != nil {
		return q, err
	}
	return q, r.checkLane(q.Receiver)
}

func parseQuery(text string, now time.Time) (q query, err error) {
	bad := func(format string, args ...any) (query, error) {
		return q, refuse(format, args...)
	}
	typed := splitWords(text)
	if len(typed) == 2 && slices.Contains([]string{"delivery", "event", "batch"}, strings.ToLower(typed[0])) && isID(typed[1]) {
		typed = []string{strings.ToLower(typed[0]) + ":" + typed[1]} // as pages and commands write them
	}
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
		i := slices.IndexFunc(command.Fields, func(f command.Field) bool { return command.Underscored(f.Name) == name })
		if _, err := command.BatchID(value); !named || i < 0 || (name == "batch" && err != nil) { // as in the task type batch:import
			plain = append(plain, word)
			continue
		}
		q.named = append(q.named, command.Word(name, value))
		if earlier, repeated := seen[name]; repeated && earlier != command.Word(name, value) {
			return bad("%s and %s exclude each other: remove one", earlier, word)
		}
		seen[name] = command.Word(name, value)
		if value == "" {
			return bad("%s has no value", word)
		} else if err := command.Fields[i].Set(&q.Action, value, now); err != nil {
			return bad("%s: %w", word, err)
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
		q.search.Since, q.search.Until = q.Since, q.Until
		q.Since, q.Until = time.Time{}, time.Time{}
		if !reflect.ValueOf(q.Filter).IsZero() || q.plain != "" || q.HasOwnID() {
			return bad("with %s=%s, only since: and until: can limit the search", strings.Join(q.search.Path, "."), q.search.Value)
		}
	}
	return q, nil
}

func meansNothing(word string) error {
	return refuse("nothing is called %q: search for an id, a filter such as %s, or key=value in a payload",
		word, strings.Join(otherWords, ", "))
}

// toReceiver returns the word that finds the deliveries to a receiver.
func toReceiver(key string) string { return command.Word("receiver", key) }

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
		all = append(all, command.Word(name, value))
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
