package web

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// unwrapped are the methods with texts that concealed leaves to the store.
var unwrapped = strings.Fields(
	"Ack Claim Take Lane LockIncoming PlanPlaceholders ReadQueued " + // only relays and workers call these
		"Info Tables " + // they read no row
		"FindByOwnIDs " + // it returns only ids; selection.ByOwnIDs writes the note from those
		"TaskRows") // package ops reads only ids and names from it

// A new method of the stores, or a new text in the result of an old one, must not get past concealed.
func TestEachMethodWithTextsIsConcealed(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("conceal.go") // reflection cannot distinguish a type's own methods from embedded ones
	if err != nil {
		t.Fatal(err)
	}
	for _, methods := range []reflect.Type{reflect.TypeFor[store.Store](), reflect.TypeFor[port.Driver]()} {
		for method := range methods.Methods() {
			if slices.Contains(unwrapped, method.Name) || strings.Contains(string(source), "*concealed) "+method.Name+"(") {
				continue
			}
			for result := range method.Type.Outs() {
				if texts := textsIn(result, result.String()); result != reflect.TypeFor[error]() && texts != nil {
					t.Errorf("%s returns the texts %q: wrap it in conceal.go, or add the fields to names", method.Name, texts)
				}
			}
		}
	}
}

// textsIn returns the places in a type that can hold other texts than names.
func textsIn(t reflect.Type, place string) (found []string) {
	switch t.Kind() {
	case reflect.String, reflect.Uint8, reflect.Interface:
		return []string{place}
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return textsIn(t.Elem(), place)
	case reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() && !slices.Contains(names, field.Name) {
				found = append(found, textsIn(field.Type, place+"."+field.Name)...)
			}
		}
	}
	return found
}

func TestUnknownFieldsAreHidden(t *testing.T) {
	t.Parallel()
	type inner struct{ Text, Empty string }
	type result struct {
		Receiver, Excepted, Text string
		Count                    int
		Bytes                    []byte
		Any                      any
		ByName                   map[string]string
		List                     []*inner
		Missing                  *inner
	}
	const secret = "SECRET"
	got := []result{{"crm", "own", secret, 7, []byte(secret), secret, map[string]string{"a": secret}, []*inner{{secret, ""}}, nil}}
	var c concealed
	c.hideRest(got, "Excepted")
	want := []result{{Receiver: "crm", Excepted: "own", Text: "[hidden]", Count: 7, List: []*inner{{Text: "[hidden]"}}}}
	if diff := cmp.Diff(want, got); diff != "" || !c.hid.Load() {
		t.Errorf("hidden: %t (-want +got):\n%s", c.hid.Load(), diff)
	}
}

// Without these reports, a user who may not see payloads would get a status without their problems.
func TestReportsOfWorkersAreNames(t *testing.T) {
	t.Parallel()
	report := &store.QueueState{Hanging: map[string]int{"crm": 2}, ForeignRelays: []string{"staging:7"}}
	var c concealed
	if c.hideRest(report); c.hid.Load() {
		t.Errorf("a part is hidden: %+v", report)
	}
}
