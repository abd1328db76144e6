package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

// A program's middleware can begin a transaction for each request, on any database.
func TestAnActionIgnoresTheTransactionOfARequest(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		ctx := waybill.WithTx(b.t.Context(), waybill.FromSQL(nil))
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/waybill/api/pause", strings.NewReader("receiver=mail.receipt&reason=test"))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		b.shows(b.send("oscar", r), http.StatusOK)
	})
}
