package web

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
)

var update = flag.Bool("update", false, "write the schemas of openapi.yaml, and the screenshots in docs")

// schema is a part of openapi.yaml that describes a value.
type schema struct {
	Ref         string             `yaml:"$ref,omitempty"`
	AnyOf       []*schema          `yaml:"anyOf,omitempty"`
	Description string             `yaml:"description,omitempty"`
	Type        string             `yaml:"type,omitempty"`
	Format      string             `yaml:"format,omitempty"`
	Items       *schema            `yaml:"items,omitempty"`
	Values      *schema            `yaml:"additionalProperties,omitempty"`
	Required    []string           `yaml:"required,flow,omitempty"`
	Properties  map[string]*schema `yaml:"properties,omitempty"`
}

type document struct {
	Paths map[string]struct {
		Parameters []describedParameter
		Get, Post  *operation
	}
	Components struct{ Parameters map[string]describedParameter }
}

type describedParameter struct {
	Ref      string `yaml:"$ref"`
	Name, In string
}

// names returns the sorted names of the parameters that are not in the path.
func (d document) names(lists ...[]describedParameter) (all []string) {
	for _, p := range slices.Concat(lists...) {
		if p = cmp.Or(d.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")], p); p.In == "query" {
			all = append(all, p.Name)
		}
	}
	slices.Sort(all)
	return all
}

type operation struct {
	Parameters []describedParameter
	Responses  map[string]struct {
		Content map[string]struct{ Schema schema }
	}
}

func (d document) operations() map[string]*operation {
	all := map[string]*operation{}
	for path, at := range d.Paths {
		all["GET "+path], all["POST "+path] = at.Get, at.Post
	}
	maps.DeleteFunc(all, func(_ string, o *operation) bool { return o == nil })
	return all
}

// generated begins the part of openapi.yaml that the test writes.
const generated = "  # The rest comes from the Go types: go test ./web -run OpenAPI -update\n"

// The schemas come from the Go types of the answers, and the paths are those of the handler. The
// test also compares the schemas with real answers.
func TestOpenAPI(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.insert("order.placed", "{")
		b.declareReport()
		b.declareStatements("acme")
		failed := b.incident()
		if got := b.get("rita", "api/openapi.yaml"); got.status != 200 || got.body != string(openAPI) {
			t.Errorf("api/openapi.yaml has the status %d, and is not the file", got.status)
		}
		var described document
		if err := yaml.Unmarshal(openAPI, &described); err != nil {
			t.Fatal(err)
		}
		schemas := schemas{all: map[string]*schema{}, comments: readComments(t)}
		operations := described.operations()
		routes := []string{"GET /api/openapi.yaml"}
		for _, v := range views() {
			path := strings.TrimSuffix("/api"+v.path, "{$}")
			route := v.method + " " + path
			if routes = append(routes, route); operations[route] == nil {
				continue
			}
			id := failed.ID
			if v.name == "event" {
				id = failed.EventID
			}
			form := url.Values{
				"receiver": {"mail.receipt"}, "reason": {"test"}, "payload": {"1"}, "rate": {"20/s"},
				"failed": {"true"}, "kind": {"removed"},
			}
			if v.name == "receiver" {
				form.Set("name", "crm.notify")
			}
			form.Set("schedule", "report")
			if strings.Contains(v.path, "batch") {
				id = startBatch(b.t, b.store, "march", waybill.Event{Name: "import.done"})
				form.Set("batch", fmt.Sprint(id))
			}
			if v.path == "/schedule_keys" {
				form.Set("schedule", "statements")
			}
			if v.path == "/remove_schedule" {
				form.Set("schedule", b.formerSchedule(v.method))
			}
			accepted := slices.Sorted(maps.Keys(v.parameters()))
			maps.DeleteFunc(form, func(name string, _ []string) bool { return !slices.Contains(accepted, name) })
			if got := described.names(described.Paths[path].Parameters, operations[route].Parameters); !slices.Equal(got, accepted) {
				t.Errorf("%s accepts %v, and openapi.yaml has %v", route, accepted, got)
			}
			r := httptest.NewRequest(v.method, strings.NewReplacer("{id}", fmt.Sprint(id), "{lane}", "crm").Replace(path)+"?"+form.Encode(), nil)
			r.Header.Set("User", "ada")
			var answer any
			var handler http.ServeMux // it finds the id in the path
			handler.HandleFunc(v.method+" /api"+v.path, func(w http.ResponseWriter, r *http.Request) {
				var err error
				if answer, err = newDashboard(b.config).newRequest(r, users["ada"], v, true).answer(w); err != nil {
					t.Errorf("%s: %v", path, err)
				}
			})
			handler.ServeHTTP(httptest.NewRecorder(), r)
			want := schemas.of(reflect.TypeOf(answer))
			got := operations[route].Responses["200"].Content["application/json"].Schema
			if diff := gocmp.Diff(want, &got); diff != "" {
				t.Errorf("the answer of %s (-got +openapi.yaml):\n%s", route, diff)
			}
			encoded, err := json.Marshal(answer)
			if err != nil {
				t.Fatal(err)
			}
			var value any
			if err := json.Unmarshal(encoded, &value); err != nil {
				t.Fatal(err)
			}
			for _, fault := range schemas.check(path, want, value) {
				t.Error(fault)
			}
		}
		slices.Sort(routes)
		if diff := gocmp.Diff(routes, slices.Sorted(maps.Keys(operations))); diff != "" {
			t.Errorf("routes and the paths of openapi.yaml (-routes +openapi.yaml):\n%s", diff)
		}
		schemas.compare(t)
	})
}

// schemas describes Go types by name, as in ops.Report.
type schemas struct {
	all      map[string]*schema
	comments map[string]string // of fields, by names such as ops.Report.OK
}

// schemaName returns the name of a type's schema. Generated clients use these names, so they stay when a type is renamed.
var schemaName = strings.NewReplacer(
	"planner.", "advice.", "console.", "ops.",
	"web.overviewPage", "web.Overview", "web.deliveriesPage", "web.Deliveries", "web.lanePage", "web.Lane",
	"web.deliveryData", "web.Delivery", "web.errorsData", "web.Errors", "web.planData", "web.Plan",
	"web.changeData", "web.Change",
).Replace

func (s schemas) of(t reflect.Type) *schema {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return &schema{Type: "string", Format: "date-time"}
	case t == reflect.TypeFor[json.RawMessage]():
		return &schema{} // any value
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Struct:
		name := schemaName(t.String())
		if s.all[name] == nil {
			described := &schema{Type: "object", Properties: map[string]*schema{}}
			s.all[name] = described
			s.addFields(described, t)
			slices.Sort(described.Required)
		}
		return &schema{Ref: "#/components/schemas/" + name}
	case reflect.Slice:
		return &schema{Type: "array", Items: s.of(t.Elem())}
	case reflect.Map:
		return &schema{Type: "object", Values: s.of(t.Elem())}
	case reflect.Bool:
		return &schema{Type: "boolean"}
	case reflect.Float64:
		return &schema{Type: "number"}
	case reflect.String:
		return &schema{Type: "string"}
	}
	return &schema{Type: "integer"}
}

func (s schemas) addFields(to *schema, t reflect.Type) {
	for i := range t.NumField() {
		field := t.Field(i)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case field.Anonymous && name == "":
			embedded := field.Type
			if embedded.Kind() == reflect.Pointer {
				embedded = embedded.Elem()
			}
			s.addFields(to, embedded)
			continue
		case name == "-" || !field.IsExported():
			continue
		}
		value := s.of(field.Type)
		value.Description = s.comments[t.String()+"."+field.Name]
		if options == "" {
			to.Required = append(to.Required, name)
			if field.Type.Kind() == reflect.Pointer {
				null := &schema{Type: "null"}
				value = &schema{Description: value.Description, AnyOf: []*schema{{Ref: value.Ref, Type: value.Type}, null}}
			}
		}
		to.Properties[name] = value
	}
}

// check returns how a value differs from its schema.
func (s schemas) check(at string, want *schema, value any) (faults []string) {
	if want.AnyOf != nil && value != nil {
		want = want.AnyOf[0]
	}
	if name, ok := strings.CutPrefix(want.Ref, "#/components/schemas/"); ok {
		want = s.all[name]
	}
	if want.Type == "" { // any value
		return nil
	}
	switch value := value.(type) {
	case map[string]any:
		for _, name := range want.Required {
			if _, exists := value[name]; !exists {
				faults = append(faults, fmt.Sprintf("%s has no %s", at, name))
			}
		}
		for name, field := range value {
			described := want.Properties[name]
			if described == nil {
				described = want.Values
			}
			if described != nil {
				faults = append(faults, s.check(at+"."+name, described, field)...)
			} else if want.Type != "" {
				faults = append(faults, fmt.Sprintf("%s has %s, which openapi.yaml does not describe", at, name))
			}
		}
	case []any:
		for _, element := range value {
			faults = append(faults, s.check(at+"[]", want.Items, element)...)
		}
	case nil:
		if want.Type == "array" {
			faults = append(faults, at+" is null, and should be an empty list")
		}
	}
	return faults
}

// compare compares the schemas with those in the file, or writes them.
func (s schemas) compare(t *testing.T) {
	t.Helper()
	text, err := yaml.Marshal(map[string]any{"schemas": s.all})
	if err != nil {
		t.Fatal(err)
	}
	written, old, found := strings.Cut(string(openAPI), generated)
	if !found {
		t.Fatalf("openapi.yaml has no line %q", generated)
	}
	want := "  " + strings.TrimSpace(strings.ReplaceAll(string(text), "\n", "\n  ")) + "\n"
	if *update {
		if err := os.WriteFile("openapi.yaml", []byte(written+generated+want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := gocmp.Diff(old, want); diff != "" {
		t.Errorf("openapi.yaml is out of date: run go test ./web -run OpenAPI -update (-old +new):\n%s", diff)
	}
}

// readComments returns the comments of fields of the packages whose types the answers have.
func readComments(t *testing.T) map[string]string {
	t.Helper()
	comments := map[string]string{}
	for name, folder := range map[string]string{"web": ".", "ops": "../ops", "store": "../store", "backend": "../backend", "sizing": "../sizing", "planner": "../internal/planner", "console": "../internal/status/console"} {
		files, err := os.ReadDir(folder)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if !strings.HasSuffix(file.Name(), ".go") || strings.HasSuffix(file.Name(), "_test.go") {
				continue
			}
			parsed, err := parser.ParseFile(token.NewFileSet(), folder+"/"+file.Name(), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(parsed, func(node ast.Node) bool {
				if spec, ok := node.(*ast.TypeSpec); ok {
					if fields, ok := spec.Type.(*ast.StructType); ok {
						maps.Copy(comments, commentsOf(name+"."+spec.Name.Name, fields))
					}
				}
				return true
			})
		}
	}
	return comments
}

func commentsOf(name string, fields *ast.StructType) map[string]string {
	comments := map[string]string{}
	for _, field := range fields.Fields.List {
		text := cmp.Or(field.Comment.Text(), field.Doc.Text())
		for _, ident := range field.Names {
			comments[name+"."+ident.Name] = strings.Join(strings.Fields(text), " ")
		}
	}
	return comments
}
