// Package visible decides what people may read of an error, an answer or a header if they may not see payloads.
//
// A stored error mixes Waybill's words with those of a receiver, which can quote a payload in any encoding. So instead of
// looking for what is secret, this package lists what isn't: the phrases that Waybill and Go's network packages write.
// Errors are wrapped at their ends, so it only looks for them there, and hides everything in between. That also works for
// the rows of earlier releases. If you reword a phrase and forget this list, it is merely hidden.
package visible

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/badjson"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

const (
	duration = `-?\d[\d.hmsµn]*`
	address  = `[-\w.:\[\]>%]*[\w\]]`
	place    = `https?://[^\s/"@]+?(?:/…?)?`
	goType   = ` \[type \*?\w+\.\w+\]`
)

var hidden = regexp.QuoteMeta(secrets.Hidden)

// column matches a value of a row from SQL that is quoted in the middle of a phrase.
var column = regexp.MustCompile(`\b(header|occurred_at|due_at|version|dedupe key) "(?:[^"\\]|\\.)*"`)

// phrases are parts of errors between colons. A placeholder in one must never match a value from a payload.
var phrases = `(?:` + strings.Join([]string{
	// Workers and relays.
	`not run`, `panic`, `runtime error`, `cancelled by the receiver`,
	`(?:deferred for|snoozed for|retry after) ` + duration, stored.Expired + duration + ` after it became due`,
	stored.EndedTxError,
	stored.StoppedError, `its worker died during its last run`, `the receiver's timeout is over`, `the worker is stopping`,
	`the lease is over: declare a longer lease or timeout`, `an operator has cancelled the delivery`,
	`the receiver did not return within ` + duration + ` after its context ended(?:, and \d+ of its runs are hanging)?`,
	`the connection pool was full(?:, so the only attempt has not started)?`, `the database refuses the outcome`,
	`a run must end within its first lease above READ COMMITTED: declare a longer Lease`,
	`\d+ of the call's events failed, the first at index \d+`,
	`the receiver has reordered its events, so this error may belong to another event`,
	`a middleware has swallowed an error that may only concern some events`,
	`the task was cancelled in Asynq, or its server is stopping`, `the Asynq server stopped during the run`,
	`skip retry for the task`, `a worker of its lane does not declare the receiver`,
	`receiver \S+ is not declared for event \S+`, `\S+ has no receiver in this service, and no subscriber`,
	`\S+ only went to \S+, through "\*": if that has dealt with the failure, don't retry it, and add the name to its events`,
	`the delivery is from before the receiver had targets`, `replay its event with --new-targets [a-z ,]+ this delivery`,
	`the database's answer did not reach the worker`, `waiting for another release`,
	`the lease of ` + duration + ` ended before the run could start: declare a longer one`,
	`\d+ runs ended without an outcome: the receiver may crash its worker`,
	`event \d+ is missing, as after an incomplete copy of the database: restore it and retry`,
	`event \S+ has version \d+, and this program declares version \d+: deploy the release that fired it`,
	`the (?:receiver|handler) ended its goroutine with runtime\.Goexit: return an error instead`,

	// Planning and decoding.
	`(?:fire [\w.-]+: )?targets of receiver [^\s:]+`, `find the event's key`, `[\w.-]+ was not fired`,
	`decode the payload of \S+ as [^:]+(?:: field [\w.*\[\]]+)?`,
	`json: cannot unmarshal \w+ into Go (?:value|struct field [\w.]+) of type \S+`,
	`upgrade the payload of \S+ from version \d+ to \d+`,
	`the event has no key, and the receiver is ordered: give the event its key`, `the event does not exist: cancel its delivery`,
	`the payload is not (?:JSON|UTF-8)`, `the payload is null: send an object with fields such as "[^"]*"`,
	`the payload lacks the field "[^"]*", but has it with other underscores or hyphens`,
	`none of the payload's keys is a field of the type, such as "[^"]*"`, `none of the type's fields is exported`,
	`the row has \d+ bytes, and the limit is 16 MiB: store the data elsewhere, and insert only its id`,
	`the payload has an object or a list at \S+: a key is text, a number or a boolean`,
	`the payload has no value at \S+, and the receiver is ordered: give the event its key`,

	// Rows from SQL. Error has hidden the values that these quote.
	`the headers are not a JSON object(?:: write them as in \{"tenant": "7"\})?`, `headers: ` + regexp.QuoteMeta(badjson.Twice),
	`header ` + hidden + ` is (?:an object or a list: write it as text, or move it to the payload|Waybill's own: use another name)`,
	`(?:occurred|due)_at ` + hidden + ` is not a time: write it as in 2030-01-31T12:00:00Z`,
	`version ` + hidden + ` is not a whole number between 1 and \d+`, `names that begin with "[\w.]+" are Waybill's own: use another name`,
	`(?:fire [\w.-]+: )?dedupe key ` + hidden + ` is in use by an event named \S+: ` +
		`a key only stands for one kind of event, so include the event's name in it`,

	// URLs and commands.
	strings.TrimSuffix(stored.EndpointError, ": "), `given up`, `look up the endpoint`, `not sent`, stored.NotSent,
	`(?:POST|PUT|PATCH) ` + place + `(?:: \d\d\d)?`, `(?:Get|Head|Post|Put|Patch|Delete) "` + place + `"`, httpStatus,
	`no answer within ` + duration, `the destination closed the connection without an answer`,
	`the destination sent no valid HTTP response`, `the proxy cannot be used`, `the endpoint is deleted(?: or disabled)?`,
	`the secret is missing: create one with webhooks\.NewSecret`, `the address is (?:not public|in Options\.DenyNetworks)`,
	`exited with code \d+`, `was ended(?: by a signal: [a-z ]+)?`, `it did not exit within ` + duration, `did not start`,

	// Go's network packages.
	`context deadline exceeded`, `context canceled`, `(?:unexpected )?EOF`, `i/o timeout`, `connect`, `read`, `write`,
	`(?:dial|read|write|proxyconnect) tcp[46]?(?: ` + address + `)?`, `lookup ` + address + `(?: on ` + address + `)?: no such host`,
	`connection (?:refused|reset by peer|timed out)`, `broken pipe`, `no route to host`, `network is unreachable`,
	`net/http: TLS handshake timeout`, `tls: failed to verify certificate`, `x509: certificate signed by unknown authority`,

	// The RabbitMQ Outbox, whose errors go on with a routing key.
	`no queue takes the message`, `waiting to keep the order of a route that has failed`,
	`RabbitMQ refused the message: the queue is full or not available`,
	`the body has \d+ bytes, but RabbitMQ only accepts \d+`, `the queue rejects a body of \d+ bytes even when it is empty`,
}, "|") + `)`

// remarks are added to the end of a phrase or of a receiver's text.
var remarks = `(?:` + goType + `| \((?:` + strings.Join([]string{
	phrases, `answer [a-z]{4}`, `SQLSTATE \w{5}`, `Client\.Timeout exceeded while awaiting headers`,
	`not followed: a redirect to (?:another path|` + place + `)`,
	`in a call with \d+ events(?:, which will be split|; if calls keep timing out, lower MaxEvents or raise Timeout)`,
}, "|") + `)\))`

// These are slow to compile, and most programs never need them.
var (
	start = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:` + phrases + remarks + `*(?:: |$))*(?:Exception \(\d+\) Reason: "[A-Z_]+ - )?`)
	})
	end = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:: ` + phrases + `|` + remarks + `)*$`)
	})
)

// command is the name of a program. A Go receiver can write the same words about something else, so it is hidden.
var command = regexp.MustCompile(`^\S+ (exited with code \d|was ended|did not start)`)

// Error returns an error's text with secrets.Hidden in place of all that Waybill hasn't written.
func Error(text string) string {
	const unreceived = "; " + stored.Unreceived + ": "
	if before, after, found := strings.Cut(text, unreceived); found {
		return Error(before) + unreceived + Error(after)
	}
	text, name := column.ReplaceAllString(secrets.HideURLs(text), "$1 "+secrets.Hidden), ""
	if at := command.FindStringSubmatchIndex(text); at != nil {
		text, name = text[at[2]:], secrets.Hidden+" "
	}
	first := start().FindString(text)
	if first == text {
		return name + text
	}
	for i := len(first); i < len(text); i++ { // several times faster than a search without an anchor
		if rest := text[i:]; (rest[0] == ':' || rest[0] == ' ') && end().MatchString(rest) {
			return name + first + secrets.Hidden + rest
		}
	}
	return name + first + secrets.Hidden
}

// wrapper matches the types that say nothing about an error.
var wrapper = regexp.MustCompile(`^\*?(?:fmt|errors|context|waybill|many|panics|secrets|asynq|execreceiver|river|rivertype)\.`)

// TypeRemark returns a text such as " [type *url.Error]" for the outermost type in err that tells an operator something.
// It returns "" for errors that are only a text.
func TypeRemark(err error) string {
	name, _, _ := strings.Cut(fmt.Sprintf("%T", err), "[")
	if strings.Contains(name, ".") && !wrapper.MatchString(name) {
		return " [type " + name + "]"
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return TypeRemark(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			if remark := TypeRemark(inner); remark != "" {
				return remark
			}
		}
	}
	return ""
}

var typeRemark = regexp.MustCompile(goType)

// WithoutType returns a stored error as its receiver has worded it, for programs that compare the text.
func WithoutType(text string) string { return typeRemark.ReplaceAllString(text, "") }
