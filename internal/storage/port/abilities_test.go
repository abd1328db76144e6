package port_test

import (
	"context"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/testhook"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestStoreIsFoundInsideEachWrapper(t *testing.T) {
	t.Parallel()
	for name, wrap := range wrappers {
		bubble.Run(t, name, func(t *testing.T) {
			inner := sqlitetest.Memory(t, waybill.NewRegistry())
			wrapped := wrap(inner, &seen{})
			if got := sqlite.StoreFrom(store.WithStore(t.Context(), wrapped)); got == nil || got.DB() != inner.DB() {
				t.Errorf("StoreFrom returns %v, want the wrapped store", got)
			}
			state, remove := testhook.Add(inner, nil)
			defer remove()
			if testhook.Of(wrapped) != state {
				t.Error("waybilltest doesn't recognize the store")
			}
		})
	}
}

type wrapsDriver struct {
	store.Store
	port.Driver
}

type concealer struct{ wrapsDriver }

func (concealer) Conceal(_ context.Context, result any) error {
	*result.(*string) = ""
	return nil
}

func TestWrappedConcealerStillConceals(t *testing.T) {
	t.Parallel()
	text := "secret"
	if err := port.Of(wrapsDriver{concealer{}, concealer{}}).Conceal(t.Context(), &text); err != nil || text != "" {
		t.Errorf("got %q, %v", text, err)
	}
}

// abilityCheck matches a type assertion that asks a store, its Driver or its tables for an optional interface.
var abilityCheck = regexp.MustCompile(`, \w+ :?= (\S+\.)?(st|[sS]tore|[dD]river|Origin|db|tables|Tables\(\))\.\([^*]\w`)

func TestNoAbilityDependsOnATypeAssertion(t *testing.T) {
	t.Parallel()
	module := os.DirFS("../../..")
	err := fs.WalkDir(module, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case path == ".git" && entry.IsDir(), path == "internal/storage/port", path == "internal/test", path == "store/storetest":
			return fs.SkipDir
		case err != nil, !strings.HasSuffix(path, ".go"), strings.HasSuffix(path, "_test.go"):
			return err
		}
		source, err := fs.ReadFile(module, path)
		for line := range strings.Lines(string(source)) {
			if strings.Contains(line, ".(") && abilityCheck.MatchString(line) {
				t.Errorf("%s: a wrapper would lose this ability, so add the method to port.Driver:\n%s", path, line)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
