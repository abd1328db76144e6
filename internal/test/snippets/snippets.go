// Package snippets checks the code blocks of a manual against the checkout. The manual can be today's, or that of the
// last release.
package snippets

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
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
	"github.com/waybill-go/waybill/internal/test/release"
)

// A Block is the text between two fences of a page.
type Block struct {
	Page string
	Line int // where Text begins
	Text string
}

// Place returns the page and the line, as in "firing.md:12".
func (b Block) Place() string { return fmt.Sprintf("%s:%d", b.Page, b.Line) }

// Blocks returns the blocks in one language, such as "go", in the order of their pages. It takes the text of each page
// by its name.
func Blocks(pages map[string]string, language string) (blocks []Block) {
	fenced := regexp.MustCompile("(?ms)^```" + language + "\n(.*?)^```$")
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		page := pages[name]
		for _, at := range fenced.FindAllStringSubmatchIndex(page, -1) {
			blocks = append(blocks, Block{name, strings.Count(page[:at[2]], "\n") + 1, page[at[2]:at[3]]})
		}
	}
	return blocks
}

// Load loads each block as a receivers file, as the stock command does, and returns the errors.
func Load(t testing.TB, blocks []Block) (all error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "receivers.yaml")
	for _, block := range blocks {
		if err := os.WriteFile(file, []byte(block.Text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := declare.Load(waybill.NewRegistry(""), file); err != nil {
			all = errors.Join(all, fmt.Errorf("%s: %w", block.Place(), err))
		}
	}
	return all
}

// partOfAProgram matches the blocks that need the other files of their programs, which other tests build.
var partOfAProgram = regexp.MustCompile(`newFranzGo\(|^package tenants|serve\(ctx`)

// Compile checks the types in blocks of Go code, and returns the errors. A block without a package clause can use the
// declarations of earlier blocks on its page, and the imports and declarations in names, which is the text of a Go file.
func Compile(t testing.TB, blocks []Block, names string) (all error) {
	t.Helper()
	files := token.NewFileSet()
	parse := func(name, text string) (*ast.File, error) {
		return parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	}
	common, err := parse("names.go", names)
	if err != nil {
		t.Fatal(err)
	}
	imports := names[common.Decls[0].Pos()-common.FileStart : common.Decls[0].End()-common.FileStart]
	packages := importer.ForCompiler(files, "gc", compiled(t, release.Files(t, release.Checkout), common.Imports))

	earlier := map[string][]*ast.File{} // by page
	for _, block := range blocks {
		if partOfAProgram.MatchString(block.Text) {
			continue
		}
		code := "//line " + block.Place() + "\n" + block.Text
		file, err := parse("block", code) // a whole program
		program := []*ast.File{file}
		if err != nil {
			file, err = parse("block", "package docs\n"+imports+"\n"+code) // declarations
			if err != nil {
				file, err = parse("block", "package docs\n"+imports+"\nfunc _() error {\n"+code+"\nreturn nil }") // statements
			}
			program = []*ast.File{file, common}
		}
		if err != nil {
			all = errors.Join(all, err)
			continue
		}
		problems := typeErrors(packages, files, program)
		if problems != nil && typeErrors(packages, files, append(program, earlier[block.Page]...)) != nil {
			all = errors.Join(all, problems)
		}
		earlier[block.Page] = append(earlier[block.Page], file)
	}
	return all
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
func compiled(t testing.TB, root string, imports []*ast.ImportSpec) func(path string) (io.ReadCloser, error) {
	t.Helper()
	paths := map[string][]string{}
	for _, spec := range imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		module := root
		if onlyInSQLModule.MatchString(path) {
			module = filepath.Join(root, "internal/test/sqlmodule")
		}
		paths[module] = append(paths[module], path)
	}
	exports := map[string]string{}
	for module, paths := range paths {
		args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
		if module != root {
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
			if _, ok := exports[path]; !ok || module == root {
				exports[path] = file
			}
		}
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}
