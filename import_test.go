package waybill_test

import (
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/waybill-go/waybill"

// importRules lists what packages may import besides the standard library. @ is this
// module. A package that is not listed may import everything, except test support.
var importRules = map[string]string{
	"@":                            "@/internal/mark @/internal/engine/limit @/internal/engine/cronspec",
	"@/store":                      "@",
	"@/backend":                    "@ @/internal/engine/heartbeat",
	"@/store/internal/scan":        "@ @/store @/internal/mark @/internal/engine/schedule",
	"@/store/internal/replay":      "@ @/store @/store/internal/scan",
	"@/store/postgres":             "@ @/internal/mark @/store/internal/prune @/store/internal/turns @/internal/engine/ready @/store @/internal/taskrows @/store/internal/replay @/store/internal/scan @/store/internal/lanes @/store/internal/ahead @/internal/brief @/store/internal/fanout @/internal/schema @/internal/engine/tracing @/internal/connect/primary @/internal/text/parse github.com/jackc/pgx/v5 @/internal/engine/schedule @/internal/engine/flow",
	"@/store/sqlite":               "@ @/internal/mark @/store/internal/prune @/store/internal/turns @/internal/engine/ready @/store @/internal/taskrows @/store/internal/replay @/store/internal/scan @/store/internal/lanes @/store/internal/ahead @/internal/brief @/store/internal/fanout @/internal/schema @/internal/engine/tracing modernc.org/sqlite github.com/google/uuid @/internal/engine/schedule @/internal/engine/flow",
	"@/backend/local":              "@ @/backend",
	"@/backend/asynq":              "@ @/internal/engine/flow @/internal/engine/ready @/internal/engine/record @/internal/engine/testhook @/backend @/internal/text/quiet @/store @/internal/taskrows @/relay @/worker @/internal/connect/redisconn github.com/hibiken/asynq github.com/redis/go-redis/v9 golang.org/x/sync @/internal/engine/schedule",
	"@/backend/river":              "@ @/internal/engine/ready @/backend @/internal/text/quiet @/internal/connect/primary github.com/riverqueue/river github.com/jackc/pgx/v5",
	"@/backend/amqp":               "@ @/internal/text/parse @/internal/engine/ready @/internal/engine/record @/internal/engine/testhook @/store @/backend @/internal/text/quiet @/relay @/internal/engine/heartbeat github.com/rabbitmq/amqp091-go",
	"@/relay":                      "@ @/internal/engine/record @/store @/backend @/internal/engine/window @/internal/engine/heartbeat @/internal/engine/perstore @/internal/brief @/internal/engine/schedule",
	"@/worker":                     "@ @/internal/engine/record @/internal/engine/share @/store @/backend @/internal/engine/heartbeat @/internal/text/quiet @/internal/engine/tracing golang.org/x/sync",
	"@/worker/httpreceiver":        "@ @/internal/text/escape @/internal/text/parse @/internal/text/secrets",
	"@/worker/execreceiver":        "@ @/internal/text/secrets",
	"@/ops":                        "@ @/internal/text/escape @/internal/text/parse @/store @/internal/taskrows @/backend @/sizing @/internal/engine/heartbeat @/internal/engine/schedule @/internal/engine/flow @/internal/engine/limit @/internal/text/secrets",
	"@/sizing":                     "@ @/store @/backend @/internal/engine/window",
	"@/sizing/window":              "@ @/store @/internal/engine/window",
	"@/internal/engine/window":     "@ @/store @/backend",
	"@/metrics":                    "@ @/store @/backend @/relay @/worker @/ops github.com/prometheus/client_golang",
	"@/bridge":                     "@ @/internal/engine/ready @/store @/backend @/backend/local @/relay @/worker golang.org/x/sync",
	"@/web":                        "@ @/internal/text/escape @/internal/text/secrets @/internal/text/parse @/store @/backend @/ops @/sizing @/internal/advice @/internal/engine/heartbeat @/internal/advice/plot @/internal/text/textfile golang.org/x/crypto/bcrypt",
	"@/waybilltest":                "@ @/store @/store/postgres @/store/sqlite @/worker @/internal/engine/testhook github.com/jackc/pgx/v5 @/internal/engine/schedule",
	"@/internal/engine/testhook":   "@ @/store",
	"@/store/storetest":            "@ @/store",
	"@/internal/connect/primary":   "github.com/jackc/pgx/v5",
	"@/internal/engine/cronspec":   "github.com/robfig/cron/v3",
	"@/internal/engine/schedule":   "@ @/store @/internal/engine/cronspec @/internal/engine/flow",
	"@/internal/text/parse":        "",
	"@/internal/connect/redisconn": "@/internal/text/parse @/internal/text/textfile github.com/redis/go-redis/v9",
	"@/internal/engine/record":     "@ @/store @/internal/engine/flow",
	"@/internal/engine/share":      "",
	"@/internal/engine/ready":      "@/store @/backend",
	"@/internal/schema":            "",
	"@/internal/text/textfile":     "",
	"@/internal/engine/buildinfo":  "",
	"@/internal/engine/tracing":    "@ @/store go.opentelemetry.io/otel",
}

func TestImports(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(strings.ReplaceAll(line, module, "@"))
		name := fields[0]
		seen[name] = true
		for _, imported := range fields[1:] {
			if !allowed(name, imported) {
				t.Errorf("%s imports %s: see importRules", name, imported)
			}
		}
	}
	for name := range importRules {
		if !seen[name] {
			t.Errorf("importRules has %s, and there is no such package", name)
		}
	}
}

func allowed(name, imported string) bool {
	ours := strings.HasPrefix(imported, "@")
	if !ours && !strings.Contains(imported, ".") {
		return true // the standard library
	}
	rule, limited := importRules[name]
	if !limited {
		supports := strings.HasPrefix(name, "@/internal/test/") || strings.HasPrefix(name, "@/bench") || name == "@/backend/backendtest"
		return supports || !strings.HasPrefix(imported, "@/internal/test/")
	}
	for _, prefix := range strings.Fields(rule) {
		if imported == prefix || !ours && strings.HasPrefix(imported, prefix+"/") {
			return true
		}
	}
	return false
}
