package main

import (
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// declarations returns the API of a package as Go source without function bodies.
func declarations(pkg *types.Package) string {
	p := &printer{pkg: pkg, imports: map[string]string{}, declared: map[string]string{}}
	for _, name := range pkg.Scope().Names() {
		if pkg.Scope().Lookup(name).Exported() {
			p.declare(name)
		}
	}
	lines := []string{"package " + pkg.Name(), ""}
	for _, name := range slices.Sorted(maps.Keys(p.imports)) {
		lines = append(lines, fmt.Sprintf("import %s %q", name, p.imports[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(p.declared)) {
		lines = append(lines, p.declared[name])
	}
	return strings.Join(lines, "\n") + "\n"
}

type printer struct {
	pkg      *types.Package
	imports  map[string]string // paths by name
	declared map[string]string // source by name
}

// own matches the names that qualifier marks.
var own = regexp.MustCompile(`§\.(\w+)`)

func (p *printer) qualifier(pkg *types.Package) string {
	if pkg == p.pkg {
		return "§"
	}
	name := pkg.Name()
	for p.imports[name] != "" && p.imports[name] != pkg.Path() {
		name += "_"
	}
	p.imports[name] = pkg.Path()
	return name
}

// declare adds a name, and the unexported types that programs reach through it.
func (p *printer) declare(name string) {
	if p.declared[name] != "" {
		return
	}
	text := p.object(p.pkg.Scope().Lookup(name))
	p.declared[name] = unnamedResult.ReplaceAllString(own.ReplaceAllString(text, "$1"), "")
	for _, used := range own.FindAllStringSubmatch(text, -1) {
		p.declare(used[1])
	}
}

// unnamedResult matches the names that the compiler gives to results in a function that ranges over an iterator.
var unnamedResult = regexp.MustCompile(`#rv\d+ `)

func (p *printer) text(t types.Type) string { return types.TypeString(t, p.qualifier) }

func (p *printer) object(object types.Object) string {
	switch object := object.(type) {
	case *types.Const:
		return p.constant(object)
	case *types.Func:
		return types.ObjectString(object, p.qualifier) + " {}" // a generic function needs a body
	case *types.TypeName:
		if !object.IsAlias() {
			return p.named(object.Type().(*types.Named))
		}
	}
	return types.ObjectString(object, p.qualifier)
}

func (p *printer) constant(c *types.Const) string {
	value := c.Val().ExactString()
	if c.Val().Kind() == constant.Float {
		value = "1.0 * " + value // the value can be a fraction
	}
	if basic, ok := c.Type().(*types.Basic); ok && basic.Info()&types.IsUntyped != 0 {
		return fmt.Sprintf("const %s = %s", c.Name(), value)
	}
	return fmt.Sprintf("const %s %s = %s", c.Name(), p.text(c.Type()), value)
}

func (p *printer) named(t *types.Named) string {
	var methods []string
	for method := range t.Methods() {
		if method.Exported() {
			methods = append(methods, fmt.Sprintf("\nfunc (%s) %s", p.text(method.Signature().Recv().Type()), p.method(method)))
		}
	}
	slices.Sort(methods)
	return "type " + p.text(t) + " " + p.underlying(t.Underlying()) + strings.Join(methods, "")
}

func (p *printer) method(method *types.Func) string {
	return method.Name() + strings.TrimPrefix(p.text(method.Type()), "func")
}

// underlying writes each field and method on its own line, so that an addition changes no line.
func (p *printer) underlying(t types.Type) string {
	switch t := t.(type) {
	case *types.Struct:
		text := "struct {\n"
		for field := range t.Fields() {
			if field.Embedded() {
				text += "\t" + p.text(field.Type()) + "\n"
			} else if field.Exported() {
				text += "\t" + field.Name() + " " + p.text(field.Type()) + "\n"
			}
		}
		if !types.Comparable(t) {
			text += "\t_ func() // not comparable\n"
		}
		return text + "}"
	case *types.Interface:
		if t.IsMethodSet() {
			text := "interface {\n"
			for method := range t.Methods() {
				text += "\t" + p.method(method) + "\n"
			}
			return text + "}"
		}
	}
	return p.text(t)
}
