package web

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func isAction(path string) bool {
	return slices.ContainsFunc(views(), func(v view) bool { return v.action != nil && v.link() == path })
}

func TestEachPageIsComplete(t *testing.T) {
	t.Parallel()
	used, routes := map[string]bool{"error": true}, map[string]bool{}
	for _, v := range views() {
		route := v.method + " " + v.path
		switch {
		case routes[route]:
			t.Errorf("two pages have the route %s: rename one", route)
		case templates[v.name] == nil:
			t.Errorf("%s doesn't have a template: write templates/%s.html", route, v.name)
		case len(v.parameters()) != len(v.accepts):
			t.Errorf("%s accepts a parameter twice: remove one", route)
		case v.method != http.MethodGet && v.role == Read:
			t.Errorf("%s is open to users who may only read: set its role", route)
		}
		used[v.name], routes[route] = true, true
	}
	for name := range templates {
		if !used[name] {
			t.Errorf("no page uses templates/%s.html: add its view to a section, and that section to pages.go", name)
		}
	}
}

func TestActionsCanReturnToThePagesThatLinksName(t *testing.T) {
	t.Parallel()
	back := regexp.MustCompile(`(?:back=|name="back" value=")([a-z_/]+)`)
	for name := range templates {
		source, err := files.ReadFile("templates/" + name + ".html")
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range back.FindAllStringSubmatch(string(source), -1) {
			if _, found := returnPage(strings.ReplaceAll(link[1], "/", "/7")); !found {
				t.Errorf("%s.html has back=%s, which would lead to the overview: set back in that page's view", name, link[1])
			}
		}
	}
}
