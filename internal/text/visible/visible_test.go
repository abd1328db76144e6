package visible

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

func TestError(t *testing.T) {
	t.Parallel()
	// What is between braces must be hidden, and nothing else.
	for _, marked := range []string{
		``,
		`{no account for Ann}`,
		`{refused (ann.smith) for 404 Not Found, true}`,
		`{order: 404}`,
		`{said "deferred for 1s: connection refused"}`,
		`{busy with Ann}: deferred for 1h0m0s`,
		`{event 4242: sold out}: deferred for 1s`,
		`{Ann is unknown} (the receiver's timeout is over) [type *pgconn.PgError]`,
		`{ERROR: Ann exists} (SQLSTATE 23505) [type *pgconn.PgError] (in a call with 4 events, which will be split)`,
		`{notify Ann}: Post "https://h.example/…": dial tcp 10.0.0.1:443: connect: connection refused [type *url.Error]`,
		`Get "http://h": dial tcp: lookup h on 127.0.0.53:53: no such host`,
		`POST https://crm.example/…: 422 Unprocessable Entity (answer kqzt)`,
		`POST https://crm.example:8443: 422 Unprocessable Entity: {Ann is invalid}`, // as 0.14.0 writes it
		`POST https://crm.example/…: 522`,
		`customer's endpoint: PUT http://[::1]:80/…: no answer within 30s: deferred for 5s`,
		`{/bin/export} exited with code 3 (answer kqzt)`,
		`{export} exited with code 3: {KeyError: Ann}`,
		`{export} was ended: it did not exit within 1s`,
		"panic: {Ann\ngoroutine 1 [running]:\nmain.go:1}",
		`cancelled by the receiver: {Ann has left}`,
		`2 of the call's events failed, the first at index 0: {Ann}`,
		`not run: a worker of its lane does not declare the receiver`,
		`expired: it did not succeed within 1h0m0s after it became due`,
		`{Ann}; no receiver got the failure event: crm.failed has no receiver in this service, and no subscriber`,
		`decode the payload of e as main.T: the payload is not JSON: {Ann}`,
		`header {"Ann"} is an object or a list: write it as text, or move it to the payload`,
		`header {"waybill-ann"} is Waybill's own: use another name`,
		`version {"Ann"} is not a whole number between 1 and 2147483647`,
		`headers: the JSON is encoded twice: if the driver encodes it, leave out json.dumps or JSON.stringify`,
		`due_at {"Ann: soon"} is not a time: write it as in 2030-01-31T12:00:00Z`,
		`fire e: dedupe key {"Ann"} is in use by an event named tick: a key only stands for one kind of event, so include the event's name in it`,
		`find the event's key: the payload has an object or a list at customer.id: a key is text, a number or a boolean`,
		`find the event's key: the payload has no value at customer.id, and the receiver is ordered: give the event its key`,
		`Exception (406) Reason: "PRECONDITION_FAILED - {user_id property set to 'ann'"}`,
	} {
		text := strings.NewReplacer("{", "", "}", "").Replace(marked)
		want := regexp.MustCompile(`{[^}]*}`).ReplaceAllString(marked, "[hidden]")
		if got := Error(text); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestAnswer(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "200 OK": "200 OK", "exit status 0": "exit status 0", "replaced by delivery 7": "replaced by delivery 7",
		"409 Conflict: Ann": "409 Conflict: [hidden]", "200 OK for Ann": "[hidden]", "404": "[hidden]",
	} {
		if got := Answer(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}
}

func TestAnswerRemarkDependsOnlyOnTheCause(t *testing.T) {
	t.Parallel()
	remark := func(cause, email, id string) string {
		return AnswerRemark(fmt.Sprintf(`{"error":"%s: %s","request":%q}`, cause, email, id), fmt.Appendf(nil, `{"email":%q}`, email))
	}
	first := remark("invalid", "ann@a.example", "1f0c-abcd")
	if same := remark("invalid", "bob.b@b.example", "77ab-feed"); same != first {
		t.Errorf("one cause has the remarks %q and %q", first, same)
	}
	payload := []byte(`{"email": "ann", "phone": "none"}`)
	if AnswerRemark("email is invalid", payload) == AnswerRemark("phone is invalid", payload) {
		t.Error("two fields have the same remark")
	}
	if remark("taken", "ann@a.example", "1f0c-abcd") == first {
		t.Errorf("two causes have the remark %q", first)
	}
}

func TestTypeRemark(t *testing.T) {
	t.Parallel()
	plain := errors.New("no")
	if got := TypeRemark(fmt.Errorf("a: %w", plain)); got != "" {
		t.Errorf("a plain error has %q", got)
	}
	got := TypeRemark(fmt.Errorf("%w: %w", plain, &fs.PathError{Err: plain}))
	if got != " [type *fs.PathError]" || WithoutType("no"+got) != "no" {
		t.Errorf("got %q", got)
	}
}
