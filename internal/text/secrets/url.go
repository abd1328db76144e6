package secrets

import (
	"regexp"
	"strings"
)

var (
	// urlInText matches a URL in quotes, which can contain spaces, or one without. The first form is how net/http reports
	// a URL, which may lack its scheme.
	urlInText = regexp.MustCompile(`\b(?:Get|Head|Post|Put|Patch|Delete|Options|parse) "(?:[^"/\\]*[.:][^"/\\]*)?/(?:[^"\\]|\\.)*"|` +
		`"` + scheme + `(?:[^"\\]|\\.)*"|` + scheme + `[^\s"<>]*[^\s"<>\\.,:;')]`)
	urlParts = regexp.MustCompile(`(?s)^(` + scheme + `)?(?:[^/?#]*@)?([^/?#\\]*)(.*)`) // the scheme, the host and the rest
	host     = regexp.MustCompile(`^(?:(?:[-.\pL\d_]|\[hidden\])*|\[[\w:.%]+\])(?::\d*)?$`)
)

const scheme = `[a-zA-Z][a-zA-Z0-9+.-]*:(?://|\\/\\/)`

// HideURLs leaves only the scheme and the host of each URL in a text, because any other part can be a token.
func HideURLs(text string) string {
	return urlInText.ReplaceAllStringFunc(text, func(found string) string {
		if before, quoted, isQuoted := strings.Cut(found, `"`); isQuoted {
			return before + `"` + placeOf(strings.TrimSuffix(quoted, `"`)) + `"`
		}
		return placeOf(found)
	})
}

func placeOf(url string) string {
	parts := urlParts.FindStringSubmatch(url)
	scheme, name, rest := parts[1], parts[2], parts[3]
	// If a password has a slash, what looks like the host and its port is the user and a part of that password.
	if !host.MatchString(name) || (strings.Contains(name, ":") && strings.Contains(rest, "@")) {
		name = Hidden
	}
	if len(rest) > 1 {
		rest = "/…"
	}
	return scheme + name + rest
}

// HideURLsIn is HideURLs for an error, which it returns as it is unless its text changes.
func HideURLsIn(err error) error {
	if err == nil {
		return nil
	}
	return WithText(err, HideURLs(err.Error()))
}
