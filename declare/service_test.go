package declare_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

func TestService(t *testing.T) {
	const (
		receivers = "receivers: [{key: crm, event: e, exec: ['true']}]\n"
		schedules = "schedules: [{name: nightly, cron: '@daily', event: e}]\n"
		remedy    = "r.yaml:1: the file doesn't say which service it belongs to: add a line such as service: shop"
	)
	for name, c := range map[string]struct{ program, file, service, mistake string }{
		"in the file":       {"", "service: shop\n" + receivers, "shop", ""},
		"at its end":        {"", schedules + "service: shop", "shop", ""},
		"in the program":    {"shop", receivers, "shop", ""},
		"in both":           {"shop", "service: shop\n" + receivers, "shop", ""},
		"only settings":     {"", "default_lease: 80s", "", ""},
		"unnamed receivers": {"", receivers, "", remedy},
		"unnamed schedules": {"", schedules, "", remedy},
		"two names":         {"shop", receivers + "service: billing", "shop", `r.yaml:2: service: "billing" differs`},
		"bad name":          {"", receivers + "service: My Shop", "", `r.yaml:2: service "My Shop": `},
		"empty name":        {"", receivers + "service: ''", "", `r.yaml:2: service: `},
		"list":              {"", receivers + "service: [a, b]", "", `r.yaml:2: service: `},
	} {
		t.Run(name, func(t *testing.T) {
			path, reg := filepath.Join(t.TempDir(), "r.yaml"), waybill.NewRegistry(c.program)
			if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			err := declare.Load(reg, path)
			t.Log(err)
			if text := fmt.Sprint(err); (err == nil) != (c.mistake == "") || !strings.Contains(text, c.mistake) || strings.Contains(text, "\n") {
				t.Errorf("got the error %v, want only %q", err, c.mistake)
			}
			if got := reg.Service(); got != c.service {
				t.Errorf("the service is %q, want %q", got, c.service)
			}
		})
	}
}
