package compat

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/web"
)

var silent = slog.New(slog.DiscardHandler)

func openStore(t *testing.T) *sqlite.Store {
	t.Helper()
	st, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "waybill.db"), waybill.NewRegistry("shop"), sqlite.Options{Logger: silent})
	check(t, err)
	t.Cleanup(func() { st.Close() })
	return st
}

// ask sends a request without a network.
func ask(ctx context.Context, handler http.Handler, method, target string) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, method, target, nil))
	return answer
}

// openAPI is the description that the dashboard serves. TestOpenAPI of package web makes sure
// that it has all routes, and the types of the real answers.
type openAPI struct {
	Paths map[string]struct {
		Parameters []parameter
		Get, Post  *operation
	}
	Components struct {
		Parameters map[string]parameter
		Schemas    map[string]*schema
	}
}

type operation struct {
	Parameters []parameter
	Responses  map[string]struct {
		Content map[string]struct{ Schema *schema }
	}
}

type parameter struct {
	Ref  string `yaml:"$ref"`
	Name string
}

type schema struct {
	Ref        string    `yaml:"$ref"`
	AnyOf      []*schema `yaml:"anyOf"`
	Values     *schema   `yaml:"additionalProperties"`
	Type       string
	Items      *schema
	Properties map[string]*schema
}

func (api openAPI) keys(at string, s *schema) []string {
	switch {
	case s == nil:
		return nil
	case s.Ref != "":
		return api.keys(at, api.Components.Schemas[path.Base(s.Ref)])
	case s.AnyOf != nil: // the second one is null
		return api.keys(at, s.AnyOf[0])
	}
	keys := slices.Concat(api.keys(at+"[]", s.Items), api.keys(at+".*", s.Values))
	for name, property := range s.Properties {
		keys = append(keys, api.keys(at+"."+name, property)...)
	}
	return append(keys, at+" "+cmp.Or(s.Type, "any"))
}

func TestCompatibleDashboard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Without a login, a route that exists answers 401.
		unknown := func(*http.Request) (web.User, bool) { return web.User{}, false }
		handler, err := web.New(web.Config{Store: openStore(t), Who: unknown, Logger: silent})
		check(t, err)
		var api openAPI
		check(t, yaml.Unmarshal(ask(t.Context(), handler, "GET", "/api/openapi.yaml").Body.Bytes(), &api))

		var facts []string
		probe := func(method, target string) {
			if status := ask(t.Context(), handler, method, target).Code; status == http.StatusOK || status == http.StatusUnauthorized {
				facts = append(facts, method+" "+target)
			}
		}
		for target, at := range api.Paths {
			for method, o := range map[string]*operation{"GET": at.Get, "POST": at.Post} {
				if o == nil {
					continue
				}
				probe(method, target)
				probe(method, strings.TrimPrefix(target, "/api"))
				route := method + " " + target
				for _, p := range slices.Concat(at.Parameters, o.Parameters) {
					facts = append(facts, route+" parameter "+cmp.Or(p.Name, api.Components.Parameters[path.Base(p.Ref)].Name))
				}
				facts = append(facts, api.keys(route+" $", o.Responses["200"].Content["application/json"].Schema)...)
			}
		}
		Check(t, "dashboard", facts)
	})
}
