// Package docs_test checks the code and the links of the pages.
package docs_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

// pages returns the text of each page by its relative path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, pattern := range []string{"../*.md", "*.md", "*/*.md"} {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			pages[path] = string(text)
		}
	}
	return pages
}

var goBlock = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// All blocks of Go code must compile. Blocks without a package clause can use the names and
// imports of testdata/names.go.
func TestCode(t *testing.T) {
	t.Parallel()
	const names = "testdata/names.go"
	declared, err := os.ReadFile(names)
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	parse := func(name, text string) (*ast.File, error) {
		return parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	}
	common, err := parse(names, string(declared))
	if err != nil {
		t.Fatal(err)
	}
	imports := string(declared[common.Decls[0].Pos()-common.FileStart : common.Decls[0].End()-common.FileStart])
	packages := importer.ForCompiler(files, "gc", compiled(t, common.Imports))

	for path, page := range pages(t) {
		for _, at := range goBlock.FindAllStringSubmatchIndex(page, -1) {
			code := page[at[2]:at[3]]
			place := fmt.Sprintf("%s:%d", path, strings.Count(page[:at[2]], "\n")+1)
			line := fmt.Sprintf("\n//line %s\n", place)
			file, err := parse("block", "//line "+place+"\n"+code) // a whole program
			program := []*ast.File{file}
			if err != nil {
				file, err = parse("block", "package docs\n"+imports+line+code) // declarations
				if err != nil {
					file, err = parse("block", "package docs\n"+imports+"\nfunc _() error {"+line+code+"\nreturn nil }") // statements
				}
				program = []*ast.File{file, common}
			}
			if err != nil {
				t.Error(err)
				continue
			}
			config := types.Config{Importer: packages, Error: func(err error) {
				var found types.Error
				if errors.As(err, &found) && !found.Soft { // soft: an import or a variable is not used
					t.Error(err)
				}
			}}
			_, _ = config.Check("docs", files, program, nil) // the errors are reported above
		}
	}
}

// compiled returns the compiled packages with their dependencies. GORM and NATS are
// dependencies of module internal/test/sqlmodule only.
func compiled(t *testing.T, imports []*ast.ImportSpec) func(path string) (io.ReadCloser, error) {
	t.Helper()
	paths := map[string][]string{}
	for _, spec := range imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		module := ".."
		if strings.HasPrefix(path, "gorm.io/") || strings.HasPrefix(path, "github.com/nats-io/") {
			module = "../internal/test/sqlmodule"
		}
		paths[module] = append(paths[module], path)
	}
	exports := map[string]string{}
	for module, paths := range paths {
		args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
		if module != ".." {
			args = append(args, "-modfile=go.mod") // make test-newest sets that of the root module
		}
		list := exec.CommandContext(t.Context(), "go", slices.Concat(args, paths)...)
		list.Dir = module
		var stderr strings.Builder
		list.Stderr = &stderr
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list: %v: %s", err, &stderr)
		}
		for line := range strings.Lines(string(out)) {
			path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
			if _, ok := exports[path]; !ok || module == ".." {
				exports[path] = file
			}
		}
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}

var yamlBlock = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$")

// All YAML blocks must be valid files for --receivers.
func TestReceiverFiles(t *testing.T) {
	t.Parallel()
	for path, page := range pages(t) {
		for _, found := range yamlBlock.FindAllStringSubmatch(page, -1) {
			file := filepath.Join(t.TempDir(), "receivers.yaml")
			if err := os.WriteFile(file, []byte(found[1]), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := declare.Load(waybill.NewRegistry(), file); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	heading = regexp.MustCompile("(?m)^#+ (.*)$")
	punct   = regexp.MustCompile("[^a-z0-9 _-]")
)

// anchors returns GitHub's anchors of the headings.
func anchors(page string) (anchors []string) {
	for _, found := range heading.FindAllStringSubmatch(page, -1) {
		anchors = append(anchors, strings.ReplaceAll(punct.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-"))
	}
	return anchors
}

// All links to files and headings of this repository must work.
func TestLinks(t *testing.T) {
	t.Parallel()
	all := pages(t)
	for path, page := range all {
		for _, found := range link.FindAllStringSubmatch(page, -1) {
			target, anchor := found[1], found[2]
			if strings.Contains(target, "://") {
				continue
			}
			file := path
			if target != "" {
				file = strings.TrimPrefix(filepath.Join(filepath.Dir(path), target), "../docs/")
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s: the link %s has no target", path, target)
			} else if anchor != "" && !slices.Contains(anchors(all[file]), anchor) {
				t.Errorf("%s: %s has no heading #%s", path, file, anchor)
			}
		}
	}
}
