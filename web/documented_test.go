package web

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/documented"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	documented.CompareLimits(t, "web", map[string]int64{
		"users file of the dashboard":        maxUsersFile,
		"body of a request":                  maxForm,
		"payload on a page of the dashboard": shownPayload,
	})
}
