package web

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// The dashboard does not know below which path a browser sees it, because a proxy or the program removes that
// path. So links are relative. That fails only if the user opens the overview without its last slash: the link
// "errors" on /waybill leads to /errors. A proxy then reports the path in a header. A program that has removed it
// leaves it in Request.RequestURI.

// root returns the path of the overview, for the links of a page.
func root(r *http.Request) string {
	seen, _, _ := strings.Cut(r.RequestURI, "?")
	switch {
	case r.URL.Path != "/":
		return relativeRoot(r.URL.Path, seen)
	case seen == "/":
		return proxyRoot(r)
	case seen == "" || strings.HasSuffix(seen, "/") || !strings.HasPrefix(seen, "/"):
		return "./"
	}
	return "." + seen[strings.LastIndex(seen, "/"):] + "/"
}

// relativeRoot returns the way up from a page. The address that the browser has can end with more slashes.
func relativeRoot(page, seen string) string {
	lastSlashes := len(seen) - len(strings.TrimRight(seen, "/"))
	if depth := strings.Count(strings.TrimSuffix(page, "/"), "/") - 1 + lastSlashes; depth > 0 {
		return strings.Repeat("../", depth)
	}
	return "./"
}

// plainPath cannot name another host, as //host and /\host do. No part of it begins with a dot.
var plainPath = regexp.MustCompile(`^(/[\w~%@+=-][\w~%@+=.:-]*)+$`)

// proxyRoot joins the paths that proxies have removed, the outermost first. Any client can send the header,
// but it changes only its own page, because no cache may store a page.
func proxyRoot(r *http.Request) string {
	prefix := ""
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("X-Forwarded-Prefix"), ","), ",") {
		prefix += strings.TrimSuffix(strings.TrimSpace(part), "/")
	}
	if !plainPath.MatchString(prefix) {
		return "./"
	}
	return prefix + "/"
}

// cleanPath accepts a path with a missing or a surplus slash at its ends, as proxies and users make them.
// ServeMux would redirect some of them to an address outside of the dashboard.
func cleanPath(next http.Handler) http.Handler {
	clean := func(text string) string {
		trimmed := "/" + strings.Trim(text, "/")
		if (trimmed == "/api" || trimmed == "/static") && strings.HasSuffix(text, "/") {
			return trimmed + "/"
		}
		return trimmed
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		escaped := clean(r.URL.EscapedPath())
		unescaped, _ := url.PathUnescape(escaped) // cannot fail on the result of EscapedPath
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = unescaped, escaped
		next.ServeHTTP(w, r)
	})
}
