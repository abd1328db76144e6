package main

import (
	"go/types"
	"strings"
)

// leaks returns the names in a package's documentation whose type or signature has a type of an internal package. Users
// could see such a name, but neither look its type up nor write it.
func leaks(pkg *types.Package) (names []string) {
	check := func(name string, object types.Object) {
		isLeak := false
		types.TypeString(object.Type(), func(of *types.Package) string {
			isLeak = isLeak || strings.Contains(of.Path()+"/", "/internal/")
			return ""
		})
		if isLeak && object.Exported() {
			names = append(names, name)
		}
	}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if alias, ok := object.Type().(*types.Alias); ok {
			object = types.NewVar(object.Pos(), pkg, name, types.Unalias(alias))
		}
		check(name, object)
		if _, isType := object.(*types.TypeName); isType && object.Exported() {
			for _, member := range members(object.Type().(*types.Named)) {
				check(name+"."+member.Name(), member)
			}
		}
	}
	return names
}

// members returns the fields and methods that a type declares itself.
func members(t *types.Named) (all []types.Object) {
	for method := range t.Methods() {
		all = append(all, method)
	}
	switch t := t.Underlying().(type) {
	case *types.Struct:
		for field := range t.Fields() {
			all = append(all, field)
		}
	case *types.Interface:
		for method := range t.ExplicitMethods() {
			all = append(all, method)
		}
	}
	return all
}
