package declare_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

func TestMergedFields(t *testing.T) {
	t.Parallel()
	const text = `---
x-slow: &slow {lease: 1h, max_attempts: 3}
receivers:
  - &crm {key: crm, event: order.placed, http: 'http://sink.example', lease: 1m, delay: 0, give_up_after: 3d}
  - key: crm.paid
    <<: [*slow, *crm]
    event: order.paid
lanes:
  default: {in_relay: True}
---
`
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, saved := range []string{text, "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"), utf16} {
		reg, err := load(t, saved)
		if err != nil {
			t.Fatal(err)
		}
		r := reg.Receiver("crm.paid")
		if r.Event != "order.paid" || r.Lease != time.Hour || r.MaxAttempts != 3 || r.Delay != 0 || r.GiveUpAfter != 72*time.Hour {
			t.Errorf("the receiver is %+v", r)
		}
		if reg.Receiver("crm").Lease != time.Minute || !reg.Lanes()["default"].InRelay {
			t.Errorf("crm is %+v, and the lanes are %v", reg.Receiver("crm"), reg.Lanes())
		}
	}
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	header := func(value string) string { return "event: x, http: {url: 'http://a', headers: {A: " + value + "}}" }
	shared := func(name string) string {
		return "event: x, exec: [echo], flow: {limit: {rate: 5/s}, shared_rate: " + name + "}"
	}
	const braces = "write ${NAME}"
	for fields, want := range map[string]string{
		header("Bearer $WAYBILL_DECLARE_TOKEN"):             "is set",
		header("$(WAYBILL_DECLARE_TOKEN)"):                  "is set",
		header("$(UNKNOWN)"):                                braces,
		header("'%WAYBILL_DECLARE_TOKEN%'"):                 braces,
		header("'{{ WAYBILL_DECLARE_TOKEN }}'"):             braces,
		header("$T0PS3CRET"):                                "write ${NAME}",
		header("“a”"):                                       "typographic quotes",
		header("!env TOKEN"):                                "begins with !",
		header("'${WAYBILL_DECLARE_TOKEN} $${A}'"):          "",
		header("!!str pa$SWORD"):                            "",
		"event: x, http: 'http://a/%C3%BC%EF%BB?$filter=1'": "",
		"event: x, http: 'http://a?key=1#t0ps3cret'":        "after # is not sent",
		"event: x, http: {url: 'http://b:t0ps3cret@a', headers: {authorization: c}}":   "replaces the user",
		"event: x, exec: {command: [echo], env: {A: $WAYBILL_DECLARE_TOKEN}}":          "is set",
		"event: x, exec: [aws, cp, 's3://$WAYBILL_DECLARE_TOKEN/a']":                   "is set",
		"event: x, exec: {command: [echo, '--to=$BUCKET'], env: {BUCKET: a}}":          "is set",
		"event: x, exec: {command: [echo, '${bucket}'], env: {bucket: a}}":             "is set",
		"event: x, exec: {command: [echo, '$${bucket}'], env: {bucket: a}}":            "",
		"event: x, exec: {command: [jq, '.a as $id | $id'], env: {SORT: id}}":          "",
		"event: x, exec: [awk, '$NF']":                                                 braces,
		"event: x, exec: [ssh, a, 'ls $PATH']":                                         "is set",
		"event: x, exec: [sh, -c, '$PATH']":                                            "",
		"event: x, exec: [su, '-', -s, /bin/sh, app, -c, 'echo ${A}']":                 "",
		"event: x, exec: [pwsh, -NoProfile, -Command, 'echo ${A}']":                    "",
		"event: x, exec: [runuser, --user=app, --, psql, -c, '${A}']":                  "inserted only in",
		"event: x, exec: [runuser, -u, app, --, psql, -c, '${A}']":                     "inserted only in",
		"event: x, exec: [echo, '${A}']":                                               "inserted only in",
		"event: x, exec: [docker, run, -e, 'A=${A}', image]":                           "inserted only in",
		"event: x, exec: [psql, -c, 'DELETE FROM ${A:-a}']":                            "inserted only in",
		"event: x, exec: [sh, upload.sh, '${A}']":                                      "inserted only in",
		"event: x, exec: [sh, -c, 'echo $0', '${A}']":                                  "inserted only in",
		"event: x, exec: [timeout, 9, /bin/bash, -o, pipefail, -c, 'echo ${A} $${A}']": "",
		"event: x, exec: [echo, '$${A}']":                                              "",
		"event: x, exec: [echo]}\nlanes: {default: {queue: '${STAGE}-mail'}":           "inserted only in",
		"event: x, exec: [bash, -ceo, pipefail, 'echo ${A}']":                          "",
		"event: x, exec: [bash, -c, +e, -o, pipefail, 'echo ${A}']":                    "",
		"event: x, exec: [su, -s, /bin/sh, app, --command, 'echo ${A}']":               "",
		"event: x, exec: [flock, lock, tar, -czf, '${A}.tar']":                         "inserted only in",
		"event: x, exec: [flock, lock, psql, -c, '${A}']":                              "inserted only in",
		"event: x, exec: [bash, backup.sh, -bucket, '${A}']":                           "inserted only in",
		"event: x, exec: [git, push, -c, '${A}']":                                      "inserted only in",
		"event: x, exec: [flock, --timeout, 5, -E, 0, lock, -c, 'echo ${A}']":          "",
		"event: x, exec: [su, '-', app, -lc, 'echo ${A}']":                             "",
		"event: x, exec: [su, -g, staff, app, -c, 'echo ${A}']":                        "",
		"event: x, exec: [tcsh, -c, 'echo ${A}']":                                      "",
		"event: x, exec: [flock, -s, lock, psql, -c, '${A}']":                          "inserted only in",
		"event: x, exec: [sh, -ce, 'echo ${A}']":                                       "",
		"event: x, exec: [bash, -Eeuc, --, 'echo ${A}']":                               "",
		"event: x, exec: [bash, -c, -e, 'echo ${A}']":                                  "",
		"event: x, exec: [env, flock, lock, -c, 'echo ${A}']":                          "",
		"event: x, exec: [echo, '${A%/}']":                                             "inserted only in",
		"event: x, exec: [echo, '${bucket}']":                                          braces,
		"event: x, exec: [sh, -ec, 'echo ${A}']":                                       "",
		"event: '${EVENT}', exec: [echo]":                                              "inserted only in",
		shared("80/s"):                                                                 "only a name",
		shared("80"):                                                                   "only a name",
		shared("true"):                                                                 "only a name",
		shared("crm/eu"):                                                               "",
		shared("'365'"):                                                                "",
		"event: order.placed order.paid, exec: [echo]":                                 "write one name",
		"event: a;b, exec: [echo]":                                                     "write one name",
		"event: 'a, b', exec: [echo]":                                                  "write one name",
		"event: 'order.#', exec: [echo]":                                               "as in order.*",
		"event: x, exec: [echo]}\nevents: {x: {keep: 6m}":                              "180d",
		"event: x, exec: [echo]}\nevents: {x: {keep: 6min}":                            "",
		"event: ['Shop.Placed, Shop.Contracts'], exec: [echo]":                         "",
		"event: order.*, exec: [echo]":                                                 "",
	} {
		path := filepath.Join(t.TempDir(), "r.yaml")
		if err := os.WriteFile(path, []byte("receivers:\n- {key: a, "+fields+"}"), 0o600); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		err := declare.LoadWith(waybill.NewRegistry("shop"), path, declare.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		got := log.String()
		if err != nil {
			got += err.Error() + "\n"
		}
		isHarmless := slices.Contains([]string{"", braces}, want)
		if (err == nil) != isHarmless || strings.Count(got, "\n") != min(1, len(want)) || !strings.Contains(got, want) || strings.Contains(strings.ToLower(got), "t0ps3cret") {
			t.Errorf("%s: error %v, log %q; want %q", fields, err, got, want)
		}
	}
}
