package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const released = `package shop
const Share = 0.8
type Options struct { Lane string; hidden int }
type Store interface { Close() error }
type List[T any] struct{ inner }
type inner struct{}
func (inner) Len() int { return 0 }
func (*List[T]) Add(T) {}
func On[T any](key string) {}
`

func TestChanges(t *testing.T) {
	for _, test := range []struct {
		old, new, want string
		breaks         bool
	}{
		{"hidden int", "other bool", "<nil>", false},
		{"hidden int", "Rate int", "Options.Rate: added", false},
		{"hidden int", "hidden []int", "old is comparable, new is not", true},
		{"Lane string", "Lane int", "Options.Lane: changed", true},
		{"0.8", "0.9", "Share: value changed", true},
		{"Close() error", "Close() error; Open()", "Store.Open: added", true},
		{"Len()", "Size()", "Len", true},
		{"key string", "key string, more ...int", "On: changed", true},
		{"package shop", "package main", "the package was removed", true},
	} {
		t.Run(test.new, func(t *testing.T) {
			t.Parallel()
			folder, baseline := t.TempDir(), t.TempDir()
			write := func(name, text string) {
				if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("go.mod", "module shop\ngo 1.24\n")
			write("shop.go", released)
			if err := run(folder, baseline, true); err != nil {
				t.Fatal(err)
			}
			write("shop.go", strings.Replace(released, test.old, test.new, 1))
			got := fmt.Sprint(run(folder, baseline, false))
			if !strings.Contains(got, test.want) || strings.Contains(got, "can break programs") != test.breaks {
				t.Errorf("the check returns %q, want %q in it, and a break: %t", got, test.want, test.breaks)
			}
			for _, record := range []bool{true, false} { // once a change is recorded, the check passes
				if err := run(folder, baseline, record); err != nil {
					t.Errorf("record %t: %v", record, err)
				}
			}
		})
	}
}

func TestLeaks(t *testing.T) {
	folder := t.TempDir()
	os.MkdirAll(filepath.Join(folder, "internal/till"), 0o700)
	for name, text := range map[string]string{
		"go.mod":                "module shop\ngo 1.24\n",
		"internal/till/till.go": "package till\ntype Key int",
		"shop.go": `package shop
import "shop/internal/till"
func Open() []till.Key { return nil }
func open(till.Key) {}
type Key = till.Key
type Options struct { Key *till.Key; key till.Key }
func (Options) Set(till.Key) {}
type Store interface { Get() till.Key; driver }
type driver interface { Lock(till.Key) }`,
	} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m, err := load(folder)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(leaks(m.packages["shop.txt"])), "[Key Open Options.Set Options.Key Store.Get]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
