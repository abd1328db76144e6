//go:build system || soak

package web

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestPagesNameEstimates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		const note = "counts on this page are estimates"
		pages := []string{"", "receivers", "receiver?name=crm.notify"}
		b.fire(1, order)
		for _, page := range pages {
			if strings.Contains(b.get("rita", page).text(), note) {
				t.Errorf("the page %q calls a small backlog an estimate", page)
			}
		}
		sqlitetest.AddBacklog(t, b.store, "crm.notify")
		time.Sleep(time.Minute) // pages share their reads
		for _, page := range pages {
			b.shows(b.get("rita", page), http.StatusOK, note)
		}
	})
}
