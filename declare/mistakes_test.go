package declare_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/test/mutate"
)

func TestErrorListsEveryMistake(t *testing.T) {
	t.Parallel()
	reg, err := load(t, `receivers:
  - key: one
    event: order.placed
    leese: 60s
    lease: 60
    lane: Not A Lane
    max_attempts: none
    http:
      url: ftp://ann:t0ps3cret@sink.example
  - key: two
    event: '*'
    event: order.placed
    http:
      urL: http://sink.example
      headers: {Authorization: "Bearer ${WAYBILL_DECLARE_NONE}"}
  - event: order.placed
    http: http://sink.example
  - key: one
    event: x
    exec: sync --all
  - key: four
    event: x
    exec:
      command: [sh, ~, [a]]
      permanent_exit: [65, none]
  - key: five
    event: x
    ecec: [sh]
lanes:
  Not A Lane: {queue_lease: 25m}
  mail: {queue_leese: 25m, in_relay: maybe}
  none:
  text: 25m
`)
	if err == nil {
		t.Fatal("the file is accepted")
	}
	want := `r.yaml:4: receiver "one": leese: unknown field: use one of key, event, lane, delay, lease, timeout, max_attempts, backoff, give_up_after, expires_after, subscribe, on_failure, flow, http, exec, renamed_from
r.yaml:5: receiver "one": lease: 60: the unit is missing: add s, m, h or d, as in 30s
r.yaml:7: receiver "one": max_attempts: none: write a whole number, like 20 or 10,000
r.yaml:12: receiver 2: event: line 11 has the same field: remove one
r.yaml:14: receiver "two": http.url: this field is missing: name the destination
r.yaml:14: receiver "two": http.urL: unknown field: use one of url, method, headers, sign, forward_headers, wait_while_down
r.yaml:15: receiver "two": http.headers.Authorization: the environment variable WAYBILL_DECLARE_NONE is not set or empty: set it for this process
r.yaml:16: receiver 3: key: this field is missing: name the receiver
r.yaml:20: receiver "one": exec.command: use a list, as in [program, argument], or [/bin/sh, -c, sync --all] to use a shell
r.yaml:24: receiver "four": exec.command: item 2 is not a single value
r.yaml:24: receiver "four": exec.command: item 3 is not a single value
r.yaml:25: receiver "four": exec.permanent_exit: none is not an exit code of a failure: use 1 to 255
r.yaml:26: receiver "five": http: this field is missing: give a URL, or a command in exec
r.yaml:28: receiver "five": ecec: unknown field: use one of key, event, lane, delay, lease, timeout, max_attempts, backoff, give_up_after, expires_after, subscribe, on_failure, flow, http, exec, renamed_from
r.yaml:30: lane "Not A Lane": use at most 100 lower-case letters and digits, with single - or _ between them
r.yaml:31: lane "mail": in_relay: maybe: write true or false
r.yaml:31: lane "mail": queue_leese: unknown field: use one of queue, queue_lease, in_relay
r.yaml:32: lanes: none: this field has no value: add one, or remove the field
r.yaml:33: lane "text": this has no fields: write each as name: value`
	got := strings.Split(err.Error(), "\n")
	// Package httpreceiver has the text of this error.
	got = removeLine(t, got, `r.yaml:9: receiver "one": http: url `)
	if diff := cmp.Diff(strings.Split(want, "\n"), got); diff != "" {
		t.Errorf("mistakes (-want +got):\n%s", diff)
	}
	if strings.Contains(err.Error(), "t0ps3cret") {
		t.Error("the error contains a password")
	}
	if len(reg.Receivers("")) != 0 || len(reg.Lanes()) != 1 || reg.Err() != nil {
		t.Errorf("a file with mistakes declares %d receivers and lanes %v, %v", len(reg.Receivers("")), reg.Lanes(), reg.Err())
	}
}

func removeLine(t *testing.T, lines []string, prefix string) (rest []string) {
	t.Helper()
	for _, line := range lines {
		if !strings.HasPrefix(line, prefix) {
			rest = append(rest, line)
		}
	}
	if len(rest) != len(lines)-1 {
		t.Errorf("%d lines begin with %q, want 1", len(lines)-len(rest), prefix)
	}
	return rest
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	receiver := func(fields string) string {
		return "receivers:\n- key: a\n  event: x\n  http: 'http://sink.example'\n" + fields
	}
	tests := []struct{ name, file, want string }{
		{"empty file", "", "r.yaml:1: the file declares no receivers"},
		{"comments only", "# soon\n", "r.yaml:1: the file declares no receivers"},
		{"empty list", "\nreceivers: []\n", "r.yaml:2: receivers: this list is empty: declare a receiver"},
		{"no value", "receivers:\n", "r.yaml:1: receivers: this field has no value"},
		{"only lanes", "lanes: {mail: {queue_lease: 5m}}\n", "r.yaml:1: the file declares no receivers"},
		{"http and exec", receiver("  exec: [sh]\n"), `r.yaml:5: receiver "a": exec: a receiver has http or exec`},
		{"list at the top", "- key: a\n", "r.yaml:1: this has no fields"},
		{"receiver is text", "receivers: [a]", "r.yaml:1: receiver 1: this has no fields"},
		{"mapping of receivers", "receivers:\n  a: {event: x}\n", "r.yaml:1: receivers: this is not a list"},
		{"unknown field at the top", "version: 1\n" + receiver(""), "r.yaml:1: version: unknown field: use one of receivers, service"},
		{"wildcard without quotes", "receivers:\n- key: a\n  event: *\n", "r.yaml:3: this is not YAML: "},
		{"tab", "receivers:\n\t- key: a\n", "r.yaml:2: this is not YAML: "},
		{"joined files", receiver("\ufeff- key: b\n  event: x\n"), "r.yaml:"},
		{"no-break space", "receivers:\n- key:\u00a0a\n  event: x\n", "indent with plain spaces"},
		{"variable between braces", "receivers:\n- {key: a, http: ${URL}}", "${NAME} between braces"},
		{"two documents", receiver("") + "---\nreceivers: []\n", "r.yaml:5: a second document begins here"},
		{"Latin-1", "receivers:\n- key: caf\xe9\n", "r.yaml:2: the file is not UTF-8"},
		{"empty name in a list of events", "receivers:\n- key: a\n  event: [x, '']\n  http: 'http://sink.example'", `r.yaml:2: receiver "a": the event name is empty`},
		{"no event", "receivers:\n- key: a\n  http: 'http://sink.example'", `r.yaml:2: receiver "a": event: this field is missing`},
		{"not a duration", receiver("  lease: long\n"), `r.yaml:5: receiver "a": lease: long: write a duration like 90s`},
		{"zero", receiver("  lease: 0s\n"), `lease: 0s is not positive`},
		{"negative", receiver("  give_up_after: -5m\n"), `give_up_after: -5m is not positive`},
		{"no attempts", receiver("  max_attempts: 0\n"), `max_attempts: 0 is not a whole number above 0`},
		{"too many attempts", receiver("  max_attempts: 1000001\n"), `r.yaml:2: receiver "a": max attempts 1000001 is not between 1 and 1000000`},
		{"more attempts than a number can have", receiver("  max_attempts: 99999999999999999999\n"), `the number is too large`},
		{"too short lease", receiver("  lease: 1ns\n"), `r.yaml:2: receiver "a": lease 1ns is too short`},
		{"backoff maximum below base", receiver("  backoff:\n    base: 1m\n    max: 1s\n"), `r.yaml:2: receiver "a": backoff maximum 1s is below the base 1m0s`},
		{"reserved failure event", receiver("  on_failure: waybill.action\n"), `the failure event "waybill.action" has a name that is reserved`},
		{"unknown field without a similar one", receiver("  colour: [sh]\n"), `colour: unknown field: use one of key, event, lane, delay, lease, timeout, max_attempts, backoff, give_up_after, expires_after, subscribe, on_failure, flow, http, exec`},
		{"unknown field of the backoff", receiver("  backoff:\n    bass: 1m\n"), `r.yaml:6: receiver "a": backoff.bass: unknown field: use one of base, max`},
		{"field of http beside it", receiver("  wait_while_down: true\n"), `wait_while_down: unknown field: use one of key, `},
		{"method", "receivers:\n- key: a\n  event: x\n  http:\n    url: http://sink.example\n    method: GET\n", `r.yaml:5: receiver "a": http: method `},
		{"reserved header", "receivers:\n- key: a\n  event: x\n  http:\n    url: http://sink.example\n    headers:\n      Waybill-Event: x\n", `r.yaml:5: receiver "a": http: header `},
		{"reserved variable", "receivers:\n- key: a\n  event: x\n  exec:\n    command: [sh]\n    env: {WAYBILL_EVENT: y}\n", `r.yaml:5: receiver "a": exec: env `},
		{"missing folder", "receivers:\n- key: a\n  event: x\n  exec:\n    command: [sh]\n    dir: /no/such/dir\n", `r.yaml:5: receiver "a": exec: dir: `},
		{"missing program", "receivers:\n- key: a\n  event: x\n  exec: [no-such-program]\n", `r.yaml:4: receiver "a": exec: command: `},
		{"unfinished reference", receiver("") + "- {key: b, event: x, http: 'http://${WAYBILL'}\n", `http.url: write a variable as ${NAME}`},
		{"default value", receiver("") + "- {key: b, event: x, http: '${URL:-http://sink.example}'}\n", `http.url: write a variable as ${NAME}`},
		{"name of a variable", receiver("") + "- {key: b, event: x, http: '${ URL }'}\n", `http.url: write a variable as ${NAME}`},
		{"variable in a duration", receiver("  lease: ${LEASE}\n"), `lease: ${LEASE}: variables are inserted only in`},
		{"merge without an anchor", receiver("  <<: defaults\n"), `r.yaml:5: receiver 1: <<: this has no fields`},
		{"merge of itself", "receivers:\n- &a {<<: *a, key: a, event: x, exec: [sh]}\n", `r.yaml:2: `},
		{"long name", receiver("  " + strings.Repeat("x", 500) + ": 1\n"), `x": unknown field`},
		{"lanes without a value", receiver("lanes:\n"), "r.yaml:5: lanes: this field has no value"},
		{"backoff is a duration", receiver("  backoff: 5s\n"), `r.yaml:5: receiver "a": backoff: this has no fields`},
		{"headers are a list", "receivers: [{key: a, event: x, http: {url: 'http://a', headers: ['A: b']}}]", `http.headers: this has no fields`},
		{"list of lanes", receiver("lanes: [mail]\n"), "r.yaml:5: lanes: this has no fields"},
		{"too short queue lease", receiver("lanes: {mail: {queue_lease: 1ns}}\n"), `r.yaml:5: lane "mail": queue lease 1ns is too short`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			_, err := load(t, test.file)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("error = %v\nwant %q in it", err, test.want)
			}
			if strings.Contains(err.Error(), "\n") || len(err.Error()) > 300 {
				t.Errorf("the error is not one short line: %q", err)
			}
		})
	}
}

// YAML reads some words as numbers or booleans.
func TestSpecialValuesAreRefused(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"delay", "lease", "timeout", "give_up_after", "max_attempts", "backoff: {base", "backoff: {max"} {
		for _, value := range []string{".nan", "NaN", ".inf", "-.inf", "inf", "true", "yes", "1e400", "0x10", "-1", "-1s", "0", "''"} {
			if field == "delay" && value == "0" {
				continue
			}
			text := "receivers:\n- key: a\n  event: x\n  http: 'http://sink.example'\n  " + field + ": " + value
			name, nested := strings.CutPrefix(field, "backoff: {")
			if nested {
				text += "}"
			}
			if reg, err := load(t, text+"\n"); err == nil || !strings.Contains(err.Error(), name+": ") || len(reg.Receivers("")) != 0 {
				t.Errorf("%s: %s: error %v, want one that names the field", field, value, err)
			}
		}
	}
}

func FuzzLoad(f *testing.F) {
	mutate.Fuzz(f, 600, []string{
		"receivers:\n- {key: a, event: x, http: 'http://sink.example'}\n",
		"receivers:\n- &a {key: a, event: x, exec: [sh]}\n- *a\nlanes: {mail: {in_relay: true}}",
		"lanes: {a: &b {queue: *b}}",
		"receivers:\n- &a {key: a, event: 'x.*', delay: 1d, backoff: {base: 1s}, exec: [sh]}\n- {<<: [*a], key: b}",
		"receivers:\n- key: a\n  event: x\n  http:\n    url: http://sink.example/${NOT_SET}\n    headers:\n      A: $${B} ${PATH} $$ ${PATH}",
	}, func(t *testing.T, text string) {
		path := filepath.Join(t.TempDir(), "r.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		reg := waybill.NewRegistry("shop")
		err := declare.Load(reg, path)
		if err == nil {
			return
		}
		if len(reg.Receivers("")) > 0 {
			t.Errorf("a file with mistakes declares receivers: %v", err)
		}
		for _, line := range strings.Split(err.Error(), "\n") {
			if !strings.HasPrefix(line, path+":") {
				t.Errorf("an error does not begin with file and line: %q", line)
			}
		}
	})
}

func TestWrongPath(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{
		filepath.Join(t.TempDir(), "none"): "no such file or directory: correct the path of the file",
		"/dev/zero":                        "/dev/zero is longer than 4 MiB: split the file and repeat --receivers, or correct the path",
	} {
		if err := declare.Load(waybill.NewRegistry("shop"), path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("load %s: %v, want %s", path, err, want)
		}
	}
}

func TestMistakesInRenamesAndEvents(t *testing.T) {
	t.Parallel()
	const first = "receivers:\n- {key: a, renamed_from: old, event: x, exec: [sh]}\n"
	for rest, want := range map[string]string{
		"- {key: old, event: x, exec: [sh]}":                       "the former key is in use",
		"- {key: b, renamed_from: [c, old], event: x, exec: [sh]}": "the former key is in use",
		"- {key: b, renamed_from: b, event: x, exec: [sh]}":        "the former key is in use",
		"- {key: b, renamed_from: [''], event: x, exec: [sh]}":     "the former key is empty",
		"- {key: a, event: x, exec: [sh]}":                         `r.yaml:3: receiver "a": the key is used twice`,
		"removed: [a]":                                             `r.yaml:3: remove receiver "a": the program both declares and removes it`,
		"events: {x: {delete: true}}":                              "use succeeded or settled",
		"events: {x: {delet: settled}}":                            "use one of keep, delete",
		"events: {order.*: {delete: settled}}":                     "name each event",
	} {
		reg, err := load(t, first+rest)
		if err == nil || !strings.Contains(err.Error(), want) || len(reg.Receivers("")) > 0 {
			t.Errorf("%s: got %v, want %q and no receivers", rest, err, want)
		}
	}
}

func TestAnObjectInQuotesIsNoPayload(t *testing.T) {
	t.Parallel()
	for payload, refused := range map[string]bool{
		`'{"a": 1}'`: true, `"{a: 1}"`: true, `'{}'`: true, `'[{"a": 1}]'`: true, "|\n    {\"a\": 1}": true,
		`{"a": 1}`: false, `!!str '{"a": 1}'`: false, `'{name}'`: false, `'{{ a: b }}'`: false, `{a: '{"b": 1}'}`: false,
	} {
		_, err := load(t, "receivers: [{key: a, event: x, exec: [sh]}]\n"+
			"schedules:\n- name: s\n  cron: '@daily'\n  event: x\n  payload: "+payload+"\n")
		if (err != nil) != refused || (refused && !strings.Contains(err.Error(), "!!str")) {
			t.Errorf("%s: %v", payload, err)
		}
	}
}
