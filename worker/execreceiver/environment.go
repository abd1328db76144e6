package execreceiver

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill"
)

// inherited are the variables of this process that programs need and that contain no
// passwords.
var inherited = []string{"PATH", "HOME", "USER", "LOGNAME", "SHELL", "TZ", "TMPDIR", "LANG", "LANGUAGE"}

// inheritedOnWindows is without SYSTEMROOT, which os/exec always adds.
var inheritedOnWindows = []string{
	"PATHEXT", "COMSPEC", "TEMP", "TMP", "USERPROFILE", "USERNAME", "APPDATA", "LOCALAPPDATA", "PROGRAMDATA", "WINDIR",
}

func inherits(name string) bool {
	if runtime.GOOS == "windows" {
		name = strings.ToUpper(name)
		if slices.Contains(inheritedOnWindows, name) {
			return true
		}
	}
	return slices.Contains(inherited, name) || strings.HasPrefix(name, "LC_")
}

// environment returns the variables of every run.
func environment(own map[string]string) []string {
	all := map[string]string{}
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); inherits(name) {
			all[name] = value
		}
	}
	maps.Copy(all, own)
	return variables(all)
}

func variables(all map[string]string) (list []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		list = append(list, name+"="+all[name])
	}
	return list
}

// describe returns the variables that describe a delivery.
func describe(d *waybill.Delivery) map[string]string {
	all := map[string]string{
		"WAYBILL_IDEMPOTENCY_KEY": d.IdempotencyKey(),
		"WAYBILL_DELIVERY_ID":     strconv.FormatInt(d.ID, 10),
		"WAYBILL_EVENT":           d.Event.Name,
		"WAYBILL_EVENT_ID":        strconv.FormatInt(d.Event.ID, 10),
		"WAYBILL_EVENT_VERSION":   strconv.Itoa(d.Event.Version),
		"WAYBILL_CORRELATION_ID":  d.Event.CorrelationID,
		"WAYBILL_ATTEMPT":         strconv.Itoa(d.Attempt),
		"WAYBILL_RECEIVER":        d.Receiver,
	}
	if d.Target != "" {
		all["WAYBILL_TARGET"] = d.Target
	}
	for _, name := range []string{"traceparent", "tracestate", "baggage"} {
		if value := d.Event.Headers[name]; value != "" {
			all[strings.ToUpper(name)] = value
		}
	}
	return all
}

// checkEnv never quotes a value, which can be a secret.
func checkEnv(env map[string]string) error {
	traced := &waybill.Event{Headers: map[string]string{"traceparent": "any", "tracestate": "any"}}
	reserved := describe(&waybill.Delivery{Event: traced, Target: "any"})
	for _, name := range slices.Sorted(maps.Keys(env)) {
		_, isReserved := reserved[name]
		switch {
		case !validName.MatchString(name):
			return fmt.Errorf("env %q is not a valid name: use letters, digits and _, and do not begin with a digit", name)
		case isReserved:
			return fmt.Errorf("env %s cannot be configured, because it describes the delivery", name)
		case strings.ContainsRune(env[name], 0):
			return fmt.Errorf("env %s contains a NUL", name)
		}
	}
	return nil
}

var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
