package web

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/store"
)

// searchWords are what a search can have, in the order in which the search field offers them.
var (
	statusWords = []string{
		"status:failed", "status:pending", "status:queued", "status:running", "status:succeeded", "status:cancelled",
	}
	otherWords  = []string{"receiver:", "target:", "event:", "error:", "since:1h"}
	searchWords = slices.Concat(statusWords, otherWords)
)

// query is what a user has typed, as in status:failed receiver:crm.notify since:1h.
type query struct {
	store.Filter
	id     int64         // of a delivery or an event
	search *store.Search // key=value: events by their payload
}

// search returns the parameter q, with the parameter receiver as one more word.
func (r *request) search() string {
	text := r.FormValue("q")
	_, searches := r.view.rules()["q"]
	if key := r.FormValue("receiver"); searches && key != "" && !slices.Contains(splitWords(text), "receiver:"+key) {
		return strings.TrimSpace(toReceiver(key) + " " + text)
	}
	return text
}

func (r *request) query(now time.Time) (query, error) {
	q, err := parseQuery(r.search(), now)
	if err != nil {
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
	for _, word := range typed {
		name, value, named := strings.Cut(word, ":")
		if key, wanted, found := strings.Cut(word, "="); found && (!named || len(key) < len(name)) {
			if q.search != nil {
				return bad("search for one value of a payload at a time, and not also for %s", word)
			}
			q.search = &store.Search{Path: strings.Split(key, "."), Value: wanted}
			continue
		}
		if id, err := parse.ID(word); err == nil && id > 0 {
			if len(typed) > 1 {
				return bad("search for the id %d alone, or put a value with spaces in quotes", id)
			}
			q.id = id
			continue
		}
		if earlier, repeated := seen[name]; repeated && earlier != word {
			return bad("%s and %s exclude each other: remove one", earlier, word)
		}
		seen[name] = word
		switch name {
		case "status":
			q.Status = waybill.Status(value)
			if !slices.Contains(statusWords, "status:"+value) {
				return bad("there is no status %q: use pending, queued, running, succeeded, failed or cancelled", value)
			}
		case "receiver":
			q.Receiver = value
		case "target":
			q.Target = value
		case "event":
			if id, err := parse.ID(value); err == nil {
				q.Events = []int64{id}
			} else {
				q.Event = value
			}
		case "error":
			q.Error = value
		case "since":
			if q.Since, err = parse.Since(value, now); err != nil {
				return bad("%s: %w", word, err)
			}
		default:
			return bad("%q means nothing here: write an id, a word such as %s, or key=value of a payload",
				word, strings.Join(otherWords, ", "))
		}
		if value == "" {
			return bad("%s has no value", word)
		}
	}
	if q.search != nil {
		q.search.Since = q.Since
		q.Since = time.Time{}
		if !reflect.ValueOf(q.Filter).IsZero() {
			return bad("with %s=%s, only since: can limit the search", strings.Join(q.search.Path, "."), q.search.Value)
		}
	}
	return q, nil
}

// toReceiver returns the word that finds the deliveries to a receiver.
func toReceiver(key string) string {
	if strings.ContainsAny(key, ` "`) {
		return `receiver:"` + strings.ReplaceAll(key, `"`, `""`) + `"`
	}
	return "receiver:" + key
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
