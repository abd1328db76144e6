package cli

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHeadersArriveAsTyped(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flags   []string
		want    map[string]string
		warning string
	}{
		{[]string{`Link=</2>; rel="next"`}, map[string]string{"Link": `</2>; rel="next"`}, ""},
		{[]string{`Link=</2>; rel="next", </9>; rel="last"`}, map[string]string{"Link": `</2>; rel="next", </9>; rel="last"`}, ""},
		{[]string{`Accept=text/html;q=0.9,text/plain`}, map[string]string{"Accept": "text/html;q=0.9,text/plain"}, ""},
		{[]string{`Filter={"a":"b=c","d":1}`}, map[string]string{"Filter": `{"a":"b=c","d":1}`}, ""},
		{[]string{"Note=a=1\nb=2"}, map[string]string{"Note": "a=1\nb=2"}, ""},
		{[]string{"Tags: a=1,b=2"}, map[string]string{"Tags": "a=1,b=2"}, ""},
		{[]string{"Tags=a=1,b=secret"}, map[string]string{"Tags": "a=1", "b": "secret"}, "--header 'Tags: VALUE'"},
		{[]string{"Tags=a,Tags=secret"}, map[string]string{"Tags": "secret"}, "--header 'Tags: VALUE'"},
		{[]string{"Tags=a", "Tags=secret"}, map[string]string{"Tags": "secret"}, "--header Tags"},
	} {
		b := setup(t, oneReceiver)
		args := []string{"fire", "a", "--payload", "1"}
		for _, flag := range c.flags {
			args = append(args, "--header", flag)
		}
		got := b.run(args...)
		if got.status != 0 || (got.err == "") != (c.warning == "") || !strings.Contains(got.err, c.warning) || strings.Contains(got.err, "secret") {
			t.Errorf("%q: exit status %d and the log %q, want %q", c.flags, got.status, got.err, c.warning)
		} else if diff := cmp.Diff(c.want, b.events()[0].Headers); diff != "" {
			t.Errorf("%q (-want +got):\n%s", c.flags, diff)
		}
	}
}

// An empty value often is a variable of the shell that is not set.
func TestEmptyValues(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	for line, want := range map[string]string{
		"fire x --payload 1 --dedupe-key=":     "--dedupe-key",
		"fire x --payload 1 --correlation-id=": "--correlation-id",
		"resume mail --receiver=":              "--receiver",
		"relay --once --worker-id=":            "", // overrides its variable
	} {
		got := b.succeeds(append(strings.Fields(line), "--backend", "local:")...).err
		if strings.Count(got, "\n") != min(1, len(want)) || !strings.Contains(got, want) {
			t.Errorf("%s: log %q, want a warning of %q", line, got, want)
		}
	}
}

func TestNameOfTheReceiversFileArrivesAsTyped(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	other := b.file("other.yaml", "receivers: [{key: other, event: x, exec: [sh]}]")
	for _, b.receivers = range []string{b.file("Acme, Inc.yaml", oneReceiver), b.file(`the "new".yaml`, oneReceiver), b.receivers + "," + other} {
		if got := b.run("fire", "a", "--payload", "1"); got.status != 0 || got.err != "" {
			t.Errorf("%s: %+v", b.receivers, got)
		}
	}
}

func TestRunPolls(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers: [{key: crm, event: '*', exec: ['true']}]")
	b.fails(2, []string{"--poll", "above 0"}, "run", "--poll", "0")
	b.fire(1)
	_, stop := b.start("run", "--backend", "local:", "--poll", "200ms")
	b.awaitSuccess()
	stops(t, "run", stop)
}
