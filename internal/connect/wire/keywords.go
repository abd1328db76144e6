package wire

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	keyword = regexp.MustCompile(`(?s)^\s*([\w.]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s'\\]|\\.)(?:[^\s\\]|\\.)*)|$)\s*`)
	dotNet  = regexp.MustCompile(`(?i);(host|port|database|user|username|password)(=|$)`) // as in host=db;password=…
	escaped = regexp.MustCompile(`(?s)\\(.)`)
)

// keywordURL converts PostgreSQL's form "host=db dbname=shop" to a URL, so that defaults and the
// hiding of passwords apply to both.
func keywordURL(text string) (rawURL string, ok bool) {
	query := url.Values{}
	for text != "" {
		pair := keyword.FindStringSubmatch(text)
		if pair == nil || len(query) == 0 && dotNet.MatchString(pair[3]) {
			return "", false
		}
		query.Set(pair[1], escaped.ReplaceAllString(pair[2]+pair[3], "$1"))
		text = text[len(pair[0]):]
	}
	// Without one of these, the text is more likely a mistake such as DATABASE_URL=postgres://….
	ok = slices.ContainsFunc([]string{"host", "port", "dbname", "database", "user", "service"}, query.Has)
	return "postgres:///?" + strings.ReplaceAll(query.Encode(), "+", "%20"), ok
}
