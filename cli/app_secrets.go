package cli

import (
	"regexp"
	"strconv"
	"strings"
)

// hasPassword matches a URL or a DSN with a password.
var hasPassword = regexp.MustCompile(`:.*@|password=`)

// hideAddresses removes the arguments with a password from a usage error. Such an error quotes an address that was given
// in the wrong place.
func hideAddresses(text string, args []string) string {
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			_, arg, _ = strings.Cut(arg, "=")
		}
		if hasPassword.MatchString(arg) {
			text = strings.ReplaceAll(text, strconv.Quote(arg), `"[hidden]"`)
		}
	}
	return text
}
