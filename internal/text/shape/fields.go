package shape

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
)

// CheckFields returns an error if json.Marshal would write nothing of an exported field of t.
//
// It only looks inside the structs of t's own package, because the caller can't tag or change any others. A url.URL is
// useful, for example, although its field User doesn't survive.
func CheckFields(t reflect.Type) error {
	return fieldWalk{home: t.PkgPath(), seen: map[reflect.Type]bool{}}.check(t, "")
}

type fieldWalk struct {
	home string
	seen map[reflect.Type]bool
}

// check takes the path of t's fields, which is empty or ends with a dot.
func (w fieldWalk) check(t reflect.Type, path string) error {
	if t = w.element(t); t == nil || (t.PkgPath() != w.home && t.PkgPath() != "") {
		return nil
	}
	if encodesItself(t) {
		return checkPromoted(t, path)
	}
	for field := range t.Fields() {
		inner, name := field.Type, path+field.Name+"."
		switch {
		case field.Tag.Get("json") == "-", !field.IsExported() && !field.Anonymous:
			continue
		case field.Anonymous && field.Tag.Get("json") == "":
			name = path
		case isLost(inner):
			return fmt.Errorf("the field %s%s would be empty in the payload, because %s has no exported fields: export them, "+
				`add MarshalJSON and UnmarshalJSON methods, or tag it json:"-" if receivers don't need it`, path, field.Name, inner)
		}
		if err := w.check(inner, name); err != nil {
			return err
		}
	}
	return nil
}

// element returns the struct that t is or contains, or nil if there is none or it has been checked.
func (w fieldWalk) element(t reflect.Type) reflect.Type {
	if t = structIn(t); t == nil || w.seen[t] {
		return nil
	}
	w.seen[t] = true
	return t
}

func structIn(t reflect.Type) reflect.Type {
	for seen := map[reflect.Type]bool{}; !seen[t]; t = t.Elem() { // a slice can contain its own type
		seen[t] = true
		switch t.Kind() {
		case reflect.Struct:
			return t
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			if t.Name() == "" || !encodesItself(t) {
				continue
			}
		}
		break
	}
	return nil
}

func isLost(t reflect.Type) bool {
	t = structIn(t)
	return t != nil && CannotEncode(t) && CannotDecode(t)
}

func encodesItself(t reflect.Type) bool {
	return has[json.Marshaler](t) || has[encoding.TextMarshaler](t)
}

// checkPromoted finds a struct that has only inherited its encoding, as one that embeds a time.Time does.
func checkPromoted(t reflect.Type, path string) error {
	var embedded, hidden string
	for field := range t.Fields() {
		switch inner := pointedTo(field.Type); {
		case field.Anonymous && encodesItself(inner) && encodeAlike(t, field, 0) && encodeAlike(t, field, filledLevels):
			embedded = field.Name
		case field.IsExported() && field.Tag.Get("json") != "-" && field.Type.Size() > 0:
			hidden = field.Name
		}
	}
	if embedded == "" || hidden == "" {
		return nil
	}
	return fmt.Errorf("the embedded %s would be encoded instead of the field %s%s: give the embedded field a name, "+
		`or tag the others json:"-" if receivers don't need them`, embedded, path, hidden)
}

// encodeAlike reports whether a struct is encoded like its embedded field, when its other fields are filled to some depth.
// Reflection doesn't tell an inherited method from a type's own.
func encodeAlike(outer reflect.Type, embedded reflect.StructField, levels int) (isAlike bool) {
	defer panics.Catch(new(error))
	whole, part := reflect.New(outer), reflect.New(pointedTo(embedded.Type))
	fill(whole.Elem(), levels)
	if field := whole.Elem().FieldByIndex(embedded.Index); !field.CanSet() {
		fill(part.Elem(), max(levels-1, 0))
	} else if field.SetZero(); field.Kind() == reflect.Pointer {
		field.Set(part)
	}
	a, errA := json.Marshal(whole.Interface())
	b, errB := json.Marshal(part.Interface())
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

const filledLevels = 4 // a type can contain itself

// fill gives the exported parts of v values that aren't zero.
func fill(v reflect.Value, levels int) {
	switch {
	case levels == 0:
	case v.CanSet() && v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field, levels-1)
		}
	case !v.CanSet():
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), levels-1)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), levels-1)
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("a")
	case v.CanInt(), v.CanUint(), v.CanFloat(), v.Kind() == reflect.Interface && v.NumMethod() == 0:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
