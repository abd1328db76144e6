//go:build system || soak

package manual_test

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
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var goBlock = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

var partOfAProgram = regexp.MustCompile(`newFranzGo\(|^package tenants|serve\(ctx`)

// All blocks of Go code must compile. Blocks without a package clause can use the names and
// imports of testdata/names.go, and the declarations of earlier blocks on their page.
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
		var earlier []*ast.File
		for _, at := range goBlock.FindAllStringSubmatchIndex(page, -1) {
			code := page[at[2]:at[3]]
			// These need the other files of their programs, which other tests build and run.
			if partOfAProgram.MatchString(code) {
				continue
			}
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
			problems := typeErrors(packages, files, program)
			if problems != nil && typeErrors(packages, files, append(program, earlier...)) != nil {
				t.Error(problems)
			}
			earlier = append(earlier, file)
		}
	}
}

func typeErrors(packages types.Importer, files *token.FileSet, program []*ast.File) (all error) {
	config := types.Config{Importer: packages, Error: func(err error) {
		if found, ok := errors.AsType[types.Error](err); ok && !found.Soft { // soft: an import or a variable is not used
			all = errors.Join(all, err)
		}
	}}
	_, _ = config.Check("docs", files, program, nil) // the errors are collected above
	return all
}

// onlyInSQLModule matches the libraries that only the module internal/test/sqlmodule depends on.
var onlyInSQLModule = regexp.MustCompile(`^(gorm\.io|github\.com/(nats-io|avito-tech))/`)

// compiled returns the compiled packages with their dependencies.
func compiled(t *testing.T, imports []*ast.ImportSpec) func(path string) (io.ReadCloser, error) {
	t.Helper()
	paths := map[string][]string{}
	for _, spec := range imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		module := repository
		if onlyInSQLModule.MatchString(path) {
			module = "../sqlmodule"
		}
		paths[module] = append(paths[module], path)
	}
	exports := map[string]string{}
	for module, paths := range paths {
		args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
		if module != repository {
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
			if _, ok := exports[path]; !ok || module == repository {
				exports[path] = file
			}
		}
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}
