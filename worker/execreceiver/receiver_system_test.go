//go:build (system || soak) && unix

package execreceiver_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker/execreceiver"
)

func TestProgramGetsPayloadAndVariables(t *testing.T) {
	t.Parallel()
	config := shell(t, `cat >payload; env >env; pwd >pwd`)
	config.Env = map[string]string{"CRM_TOKEN": "a b\nc", "LANG": "xx"}
	d := delivery()
	d.Target = "tenant 5/ü%\nx=y"
	d.Event.Headers = map[string]string{"traceparent": "00-a-b-01", "tracestate": "x=1", "baggage": "tenant=acme", "PATH": "/tmp"}
	if err := run(t, config, d); err != nil {
		t.Fatal(err)
	}
	if got := read(t, config.Dir, "payload"); got != string(d.Event.Payload) {
		t.Errorf("standard input = %q, want the payload %q", got, d.Event.Payload)
	}
	env := "\n" + read(t, config.Dir, "env")
	for _, want := range []string{
		"WAYBILL_IDEMPOTENCY_KEY=" + d.IdempotencyKey() + "\n", "WAYBILL_DELIVERY_ID=42\n", "WAYBILL_EVENT=order.placed\n", "WAYBILL_EVENT_ID=7\n", "WAYBILL_ATTEMPT=3\n",
		"WAYBILL_EVENT_VERSION=2\n", "WAYBILL_CORRELATION_ID=réq 1\n",
		"WAYBILL_RECEIVER=crm sync\n", "WAYBILL_TARGET=tenant 5/ü%\nx=y\n", "CRM_TOKEN=a b\nc\n", "LANG=xx\n",
		"TRACEPARENT=00-a-b-01\n", "TRACESTATE=x=1\n", "BAGGAGE=tenant=acme\n", "PATH=" + os.Getenv("PATH") + "\n",
	} {
		if !strings.Contains(env, "\n"+want) {
			t.Errorf("the environment lacks %q:\n%s", want, env)
		}
	}
	if got := strings.TrimSpace(read(t, config.Dir, "pwd")); !sameFile(t, got, config.Dir) {
		t.Errorf("it runs in %s, want %s", got, config.Dir)
	}
}

func sameFile(t *testing.T, a, b string) bool {
	t.Helper()
	one, err := os.Stat(a)
	if err != nil {
		t.Fatal(err)
	}
	two, err := os.Stat(b)
	return err == nil && os.SameFile(one, two)
}

// TestProgramGetsNoSecretsOfTheWorker changes the environment, so it is not parallel.
func TestProgramGetsNoSecretsOfTheWorker(t *testing.T) {
	t.Setenv("WAYBILL_STORE", "postgres://app:topsecret@db/app")
	t.Setenv("CRM_TOKEN", "topsecret")
	t.Setenv("WAYBILL_TARGET", "of another delivery")
	t.Setenv("LC_TIME", "C")
	config := shell(t, `env >env`)
	if err := run(t, config, delivery()); err != nil {
		t.Fatal(err)
	}
	env := read(t, config.Dir, "env")
	if strings.Contains(env, "secret") || strings.Contains(env, "WAYBILL_TARGET") || !strings.Contains(env, "LC_TIME=C\n") {
		t.Errorf("the environment is\n%s", env)
	}
}

// TestExitCodeDecidesTheOutcome: an error is retried after the backoff, unless it is
// permanent or defers.
func TestExitCodeDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, script string
		deferFor     time.Duration
		permanent    []int
		deferred     time.Duration
		want         string
		answer       string // for operators; the default is the exit status of the name
	}{
		{name: "0", script: "exit 0"},
		{name: "0 with a warning", script: "echo no >&2"},
		{name: "1", script: "exit 1", want: "sh exited with code 1"},
		{name: "1 with a reason", script: "echo 'no  such'; echo 'customer' >&2; printf 'file\\n\\n' >&2; exit 1", want: "sh exited with code 1 (answer)", answer: "exit status 1: customer\nfile"},
		{name: "127", script: "no-such-program 2>/dev/null", want: "sh exited with code 127"},
		{name: "SIGKILL", script: "kill -KILL $$", want: "sh was ended by a signal: killed", answer: "signal: killed"},
		{name: "SIGTERM", script: "kill -TERM $$", want: "sh was ended by a signal: terminated", answer: "signal: terminated"},
		{name: "75", script: "echo busy >&2; exit 75", deferred: time.Minute, want: "sh exited with code 75: deferred for 1m0s (answer)", answer: "exit status 75: busy"},
		{name: "75 with another wait", script: "exit 75", deferFor: 10 * time.Second, deferred: 10 * time.Second, want: "sh exited with code 75: deferred for 10s"},
		{name: "65", script: "exit 65", want: "sh exited with code 65"},
		{name: "65 as a permanent code", script: "echo bad >&2; exit 65", permanent: []int{64, 65}, want: "sh exited with code 65 (answer)", answer: "exit status 65: bad"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			config := shell(t, c.script)
			config.DeferFor, config.PermanentExit = c.deferFor, c.permanent
			d := delivery()
			err := run(t, config, d)
			if want := cmp.Or(c.answer, "exit status "+strings.Fields(c.name)[0]); d.Answer != want {
				t.Errorf("the answer is %q, want %q", d.Answer, want)
			}
			text := regexp.MustCompile(`\(answer [a-z]{4}\)`).ReplaceAllString(errorText(err), "(answer)")
			if text != c.want || waybill.IsPermanent(err) != (c.permanent != nil) {
				t.Errorf("the run returned %v, permanent: %t; want %q", err, waybill.IsPermanent(err), c.want)
			}
			var retry interface{ Retry() (time.Duration, bool) }
			var wait time.Duration
			if errors.As(err, &retry) {
				wait, _ = retry.Retry()
			}
			if wait != c.deferred {
				t.Errorf("deferred for %s, want %s", wait, c.deferred)
			}
		})
	}
}

// TestPayloadThatIsNotRead is no failure, although it is larger than a pipe.
func TestPayloadThatIsNotRead(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		script string
		ok     bool
	}{
		{"exit 0", true},
		{"exec <&-; exit 0", true},
		{"exit 3", false},
		{"head -c 100 >/dev/null", true},
		{"sleep 0.1 & exit 0", true},
	} {
		d := delivery()
		d.Event.Payload = bytes.Repeat([]byte("1234567 "), 1<<17)
		d.Lease = 2 * time.Second // so that the rest is killed soon
		if err := run(t, shell(t, test.script), d); (err == nil) != test.ok {
			t.Errorf("%s: the run returned %v", test.script, err)
		}
	}
}

func TestLargePayload(t *testing.T) {
	t.Parallel()
	config := shell(t, "cat >payload; head -c 1000000 payload")
	d := delivery()
	d.Event.Payload = bytes.Repeat([]byte("1234567 "), 1<<17)
	if err := run(t, config, d); err != nil {
		t.Fatal(err)
	}
	if read(t, config.Dir, "payload") != string(d.Event.Payload) {
		t.Error("the payload did not arrive byte for byte")
	}
}

func TestAnswerHasTheEndOfTheOutput(t *testing.T) {
	t.Parallel()
	// Any cut can split an é, and \377 is not valid UTF-8.
	config := shell(t, `yes é | head -c 10485761 >&2; printf '\033[31m\377 the cause\000 \n' >&2; exit 1`)
	d := delivery()
	if run(t, config, d) == nil {
		t.Fatal("the run returned nil")
	}
	text := d.Answer
	if !utf8.ValidString(text) || len(text) > 1600 || !strings.HasPrefix(text, "exit status 1: …é\n") || !strings.HasSuffix(text, "é[31m\uFFFD the cause") {
		t.Errorf("%d bytes of error: %.60q … %q", len(text), text, text[max(0, len(text)-30):])
	}
}

func TestSecretsAreHidden(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("k3y", 400)
	var log bytes.Buffer
	config := shell(t, `printf "$TOKEN" >&2; printf ' %8000s\n' "" >&2; echo "token $TOKEN of $NAME at acme-7"; echo "no $TOKEN" >&2; exit 1`)
	config.Env, config.Secrets = map[string]string{"TOKEN": secret, "NAME": "ann"}, []string{"acme-7"}
	config.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	d := delivery()
	if err := run(t, config, d); err == nil || !strings.HasSuffix(d.Answer, "no [hidden]") || strings.Contains(d.Answer, "k3y") {
		t.Errorf("the run returned %v with the answer %q", err, d.Answer)
	}
	if text := log.String(); strings.Contains(text, "k3y") || !strings.Contains(text, `stdout="token [hidden] of ann at [hidden]"`) {
		t.Errorf("the log is %s", text)
	}
}

// The kept output can begin inside a secret, and must not show the rest of it.
func TestSecretAtTheBeginningOfTheOutputIsHidden(t *testing.T) {
	t.Parallel()
	for length := 8<<10 - 900; length < 10<<10; length += 100 {
		config := shell(t, `exec >&2; printf "$TOKEN"; head -c `+strconv.Itoa(length)+` /dev/zero; echo no; exit 1`)
		config.Env = map[string]string{"TOKEN": strings.Repeat("k3y", 100)}
		d := delivery()
		if err := run(t, config, d); err == nil || !strings.HasSuffix(d.Answer, "no") || strings.Contains(d.Answer, "k3y") {
			t.Errorf("before %d control characters: %v, %q", length, err, d.Answer)
		}
	}
}

func TestOutputIsOnlyLoggedOnRequest(t *testing.T) {
	t.Parallel()
	var ofRun, own bytes.Buffer
	debug := &slog.HandlerOptions{Level: slog.LevelDebug}
	config := shell(t, `echo begin; yes x | head -c 1000000; echo last; echo warning >&2`)
	for _, config.Logger = range []*slog.Logger{nil, slog.New(slog.NewTextHandler(&own, debug))} {
		d := delivery()
		if err := runIn(d.Context(t.Context(), slog.New(slog.NewTextHandler(&ofRun, debug))), t, config, d); err != nil {
			t.Fatal(err)
		}
	}
	if ofRun.Len() > 0 {
		t.Errorf("the run's log is %s", &ofRun)
	}
	if text := own.String(); strings.Count(text, "\n") != 1 || len(text) > 4000 || !strings.Contains(text, `x\nlast" stderr=warning`) {
		t.Errorf("the log is %s", text)
	}
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	config := shell(t, "echo waiting >&2; exec sleep 60")
	config.Timeout = 100 * time.Millisecond
	// On a busy machine, the time can be over before the output or even before the start.
	want := regexp.MustCompile(`^sh (was ended|did not start): it did not exit within 100ms( \(answer [a-z]+\))?$`)
	if err := run(t, config, delivery()); !want.MatchString(errorText(err)) {
		t.Errorf("the run returned %v", err)
	}
}

func TestCancelledRunStartsNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(waybill.ErrStopping)
	config := shell(t, "echo ran >out")
	if err := runIn(ctx, t, config, delivery()); !errors.Is(err, waybill.ErrStopping) || exists(config.Dir, "out") {
		t.Errorf("the run returned %v", err)
	}
}

func TestProgramThatIsDeletedLater(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	hook := dir + "/hook"
	if err := os.Symlink("/bin/sh", hook); err != nil {
		t.Fatal(err)
	}
	receive, err := execreceiver.New(execreceiver.Config{Command: []string{hook, "-c", "exit 0"}})
	if err != nil {
		t.Fatal(err)
	}
	for n := range 2 {
		if err := receive(t.Context(), delivery()); err != nil {
			t.Errorf("run %d: %v", n, err)
		}
	}
	if err := os.Remove(hook); err != nil {
		t.Fatal(err)
	}
	err = receive(t.Context(), delivery())
	if want := fmt.Sprintf("%s did not start: ", hook); err == nil || !strings.HasPrefix(err.Error(), want) || waybill.IsPermanent(err) {
		t.Errorf("the run returned %v, want an error that is not permanent", err)
	}
}

// A deploy points a link to the new release, and deletes the old one.
func TestFolderThatADeployReplaces(t *testing.T) {
	t.Parallel()
	current := t.TempDir() + "/current"
	deploy := func(exitCode string) (release string) {
		release = t.TempDir()
		_ = os.Remove(current)
		if err := errors.Join(os.WriteFile(release+"/hook", []byte("exit "+exitCode), 0o600), os.Symlink(release, current)); err != nil {
			t.Fatal(err)
		}
		return release
	}
	old := deploy("1")
	receive, err := execreceiver.New(execreceiver.Config{Command: []string{"sh", "hook"}, Dir: current})
	if err := errors.Join(err, os.RemoveAll(old)); err != nil {
		t.Fatal(err)
	}
	if err := receive(t.Context(), delivery()); err == nil || !strings.Contains(err.Error(), current) {
		t.Errorf("without its folder the run returned %v, want the name of the folder", err)
	}
	deploy("0")
	if err := receive(t.Context(), delivery()); err != nil {
		t.Errorf("in the new release the run returned %v", err)
	}
}
