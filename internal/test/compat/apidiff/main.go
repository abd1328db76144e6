// Command apidiff compares the exported API of a module with a baseline:
//
//	apidiff [-record] MODULE BASELINE
//
// The baseline has Go declarations, one file per package. They are compiled with today's
// dependencies, so another version of a dependency is no difference.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	record := flag.Bool("record", false, "rewrite the baseline instead of comparing with it")
	flag.Parse()
	log.SetFlags(0)
	if flag.NArg() != 2 {
		log.Fatal("usage: apidiff [-record] MODULE BASELINE")
	}
	if err := run(flag.Arg(0), flag.Arg(1), *record); err != nil {
		log.Fatal(err)
	}
}

func run(folder, baseline string, record bool) error {
	m, err := load(folder)
	if err != nil {
		return err
	}
	if record {
		return m.write(baseline)
	}
	files, err := os.ReadDir(baseline)
	if err != nil {
		return err
	}
	var broken, added, leaked []string
	for _, file := range files {
		if m.packages[file.Name()] == nil {
			broken = append(broken, file.Name()+": the package was removed")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.packages)) {
		for _, leak := range leaks(m.packages[name]) {
			leaked = append(leaked, name+": "+leak)
		}
		for _, change := range m.changes(filepath.Join(baseline, name), m.packages[name]) {
			if text := name + ": " + change.Message; change.Compatible {
				added = append(added, text)
			} else {
				broken = append(broken, text)
			}
		}
	}
	return errors.Join(
		describe("these changes can break programs: if you intend them, tell users what to do in CHANGELOG.md, "+
			"and run internal/test/compat/update.sh", broken),
		describe("the API has additions: record them with internal/test/compat/update.sh", added),
		describe("these names show a type of an internal package: unexport them, or give them a public type", leaked),
	)
}

func describe(what string, changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	return fmt.Errorf("%s\n\t%s", what, strings.Join(changes, "\n\t"))
}

type module struct {
	files    *token.FileSet
	importer types.Importer
	packages map[string]*types.Package // by the name of their file in the baseline
}

// private matches packages that are not for other programs.
var private = regexp.MustCompile(`/(internal|bench|examples)(/|$)`)

// load compiles the public packages of the module in a folder.
func load(folder string) (*module, error) {
	public, err := list(folder, `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}} {{.Module.Path}}{{end}}`, "./...")
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(public, func(path, _ string) bool { return private.MatchString(path) })
	compiled, err := list(folder, "{{.ImportPath}} {{.Export}}", slices.AppendSeq([]string{"-export", "-deps"}, maps.Keys(public))...)
	if err != nil {
		return nil, err
	}
	m := &module{files: token.NewFileSet(), packages: map[string]*types.Package{}}
	m.importer = importer.ForCompiler(m.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	for path, root := range public {
		name := filepath.Base(root) + strings.ReplaceAll(strings.TrimPrefix(path, root), "/", "-") + ".txt"
		if m.packages[name], err = m.importer.Import(path); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// list runs go list with a format that prints a key and a value.
func list(folder, format string, args ...string) (map[string]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-f", format}, args...)...)
	cmd.Dir, cmd.Stderr = folder, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[key] = value
	}
	return values, nil
}

// changes compares a package with its file in the baseline.
func (m *module) changes(path string, current *types.Package) []apidiff.Change {
	file, err := parser.ParseFile(m.files, path, nil, 0)
	if errors.Is(err, os.ErrNotExist) {
		return []apidiff.Change{{Message: "the package was added", Compatible: true}}
	}
	if err != nil {
		return []apidiff.Change{{Message: err.Error()}}
	}
	config := types.Config{Importer: m.importer, IgnoreFuncBodies: true}
	released, err := config.Check(current.Path(), m.files, []*ast.File{file}, nil)
	if err != nil { // it uses a type that another package has lost
		return []apidiff.Change{{Message: err.Error()}}
	}
	return apidiff.Changes(released, current).Changes
}

// write replaces the baseline, and deletes the files of packages that no longer exist.
func (m *module) write(baseline string) error {
	files, err := os.ReadDir(baseline)
	if err != nil {
		return err
	}
	for _, file := range files {
		if m.packages[file.Name()] == nil {
			if err := os.Remove(filepath.Join(baseline, file.Name())); err != nil {
				return err
			}
		}
	}
	for name, pkg := range m.packages {
		if err := os.WriteFile(filepath.Join(baseline, name), []byte(declarations(pkg)), 0o644); err != nil {
			return err
		}
	}
	return nil
}
