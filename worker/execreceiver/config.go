// Package execreceiver delivers events to a command, which is useful if the work is done by a script or by a program in
// another language. [New] returns a function for [waybill.Receiver.Run] that starts the program once for each delivery.
// To do the same without Go code, use the field exec in a YAML file for package [declare].
//
// The program gets the payload on standard input, and these environment variables:
//
//	WAYBILL_IDEMPOTENCY_KEY a UUID, the same for all attempts
//	WAYBILL_DELIVERY_ID     the delivery's id, which other databases use as well
//	WAYBILL_EVENT           the event's name
//	WAYBILL_EVENT_ID        the event's id
//	WAYBILL_EVENT_VERSION   the version of the payload
//	WAYBILL_CORRELATION_ID  the event's correlation id
//	WAYBILL_ATTEMPT         1 for the first run
//	WAYBILL_RECEIVER        the receiver's key
//	WAYBILL_TARGET          the target or the key, if the delivery has one
//	TRACEPARENT, TRACESTATE the W3C trace context of the run, if it has one
//	BAGGAGE                 the event's header baggage, if it has one
//
// It also gets Config.Env, PATH, HOME, USER, LOGNAME, SHELL, TZ, TMPDIR and the locale. It doesn't inherit the worker's
// other variables, because they may contain passwords.
//
// The exit code decides what happens to the delivery:
//
//	0                         it has succeeded
//	75 (EX_TEMPFAIL)          it waits for Config.DeferFor, as with waybill.Defer
//	one of PermanentExit      it has failed, as with waybill.Permanent
//	anything else, a signal   another attempt follows after the backoff
//
// While the worker is shutting down, a failure doesn't count as an attempt, because the supervisor may have sent its
// SIGTERM to the program too.
//
// If the program fails, the end of its standard error is stored as the attempt's [waybill.Delivery.Answer]. It can quote
// the payload, so the error only has the exit code, and four letters that tell different outputs apart. The output is
// only logged if you set Config.Logger.
//
// The program doesn't run in a shell. If you need one, use a command such as {"/bin/sh", "-c", "jq .id | xargs …"}.
//
// The program runs in its own session, without a terminal. If it exits with 0, the run lasts until the rest of that
// session has ended too, so a script can end with "work &". Waybill can't see the exit codes of those processes, so
// wait for them in the script if they matter. If the run times out while only they are left, the delivery fails without
// a retry, because the program has already done its own work. The program already leads its process group, so setpgrp
// fails there.
//
// A process that should outlive the run has to leave the session, as daemons do. Start it with setsid, because nohup
// isn't enough. Redirect its output too, which Waybill only reads and discards for as long as the worker is running.
//
// When the run's context is cancelled, the session gets SIGTERM, followed by SIGKILL a second later. If the program
// fails, the rest of its session is killed. On Windows, Waybill only waits for the program itself, and only kills that.
// On the BSDs, it does both for the program's process group.
//
// On Linux, the program's process group is also killed if the worker is. In that group, only a process that was started
// in the very first moment of the run can survive. It still gets the whole payload, because standard input is filled
// before the program starts, using a pipe, or a file for payloads over 1 MB. Linux can't do that for the other groups of
// the session, which a script creates with "set -m", or with timeout unless it has the flag --foreground. Those only end
// with the worker if a container or systemd ends them, and can otherwise run beside the retry.
//
// On Linux, the program can't read the worker's environment through /proc. The price is that the worker doesn't produce
// core dumps, and a debugger running as the same user can't attach to it. The program can still read the worker's
// arguments, and inspect the user's other processes. If the worker runs as root, the program can read everything.
//
// A delivery can run twice, so your program should use WAYBILL_IDEMPOTENCY_KEY to recognize repeats.
//
// [declare]: https://pkg.go.dev/github.com/waybill-go/waybill/declare
package execreceiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// Config configures the program of a receiver. Command is required.
type Config struct {
	// Command is the program and its arguments. A name without a slash is searched in
	// PATH. A relative path begins in Dir.
	Command []string
	// Dir is where the program runs. Defaults to the directory of this process.
	Dir string
	// Env has more variables for the program. Errors and logs never contain their values,
	// unless a value has fewer than 6 bytes.
	Env map[string]string
	// Secrets are more values that errors and logs must not contain.
	Secrets []string
	// Timeout limits a run. Defaults to none, because the receiver has a timeout as well.
	Timeout time.Duration
	// DeferFor is how long the delivery waits after exit code 75. Defaults to 1m.
	DeferFor time.Duration
	// PermanentExit lists the exit codes after which the delivery has failed for good.
	PermanentExit []int
	// Logger gets the end of the program's output at level DEBUG, even if that quotes the payload. By default, the output
	// isn't logged.
	Logger *slog.Logger
}

const (
	tempFail        = 75 // EX_TEMPFAIL in sysexits.h
	defaultDeferFor = time.Minute
)

// Check returns an error if the configuration is wrong on every machine. It does not look
// for the program, which only workers need.
func (c Config) Check() error {
	switch {
	case len(c.Command) == 0 || c.Command[0] == "":
		return errors.New("command is empty: list the program and its arguments")
	case strings.ContainsRune(strings.Join(c.Command, ""), 0):
		return errors.New("command contains a NUL")
	case strings.ContainsRune(c.Dir, 0):
		return errors.New("dir contains a NUL")
	case c.Timeout < 0:
		return fmt.Errorf("timeout %s is negative", c.Timeout)
	case c.DeferFor < 0:
		return fmt.Errorf("defer-for %s is negative", c.DeferFor)
	}
	for _, code := range c.PermanentExit {
		if code < 1 || code > 255 {
			return fmt.Errorf("permanent exit code %d is not between 1 and 255", code)
		}
		if code == tempFail {
			return fmt.Errorf("permanent exit code %d cannot be used, because it defers the delivery", code)
		}
	}
	return checkEnv(c.Env)
}

// New returns the Run function of a receiver:
//
//	reg.Add(waybill.Receiver{Key: "stock.export", Event: "stock.counted", Run: run})
//
// It returns an error if the configuration is wrong, or if this machine does not have the
// program or the directory.
func New(config Config) (run func(ctx context.Context, d *waybill.Delivery) error, err error) {
	if err := config.Check(); err != nil {
		return nil, err
	}
	config.DeferFor = cmp.Or(config.DeferFor, defaultDeferFor)
	config.Command = slices.Clone(config.Command)
	config.PermanentExit = slices.Clone(config.PermanentExit)
	c := &command{Config: config, env: environment(config.Env)}
	c.hide = secrets.New(slices.AppendSeq(slices.Clone(config.Secrets), maps.Values(config.Env))...)
	if c.Dir, err = findDir(config.Dir); err != nil {
		return nil, fmt.Errorf("dir: %w", err)
	}
	if c.path, err = findProgram(c.Dir, config.Command[0]); err != nil {
		return nil, fmt.Errorf("command: %q: %w", config.Command[0], err)
	}
	return c.run, nil
}

// findDir returns the absolute path, which stays right if this process changes its
// directory.
func findDir(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is not a directory", dir)
	}
	return dir, err
}

// findProgram returns the absolute path of an executable file.
func findProgram(dir, name string) (string, error) {
	if strings.ContainsRune(filepath.ToSlash(name), '/') && !filepath.IsAbs(name) {
		var err error
		if name, err = filepath.Abs(filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	path, err := exec.LookPath(name)
	var withName *exec.Error
	if errors.As(err, &withName) {
		err = withName.Err
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}
