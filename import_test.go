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
	"@":                       "@/internal/mark @/internal/limit @/internal/cronspec",
	"@/store":                 "@",
	"@/backend":               "@ @/internal/heartbeat",
	"@/store/internal/scan":   "@ @/store @/internal/mark @/internal/schedule",
	"@/store/internal/replay": "@ @/store @/store/internal/scan",
	"@/store/postgres":        "@ @/internal/mark @/store/internal/prune @/store/internal/turns @/internal/ready @/store @/internal/taskrows @/store/internal/replay @/store/internal/scan @/store/internal/lanes @/store/internal/ahead @/internal/brief @/store/internal/fanout @/internal/schema @/internal/tracing @/internal/primary @/internal/parse github.com/jackc/pgx/v5 @/internal/schedule @/internal/flow",
	"@/store/sqlite":          "@ @/internal/mark @/store/internal/prune @/store/internal/turns @/internal/ready @/store @/internal/taskrows @/store/internal/replay @/store/internal/scan @/store/internal/lanes @/store/internal/ahead @/internal/brief @/store/internal/fanout @/internal/schema @/internal/tracing modernc.org/sqlite github.com/google/uuid @/internal/schedule @/internal/flow",
	"@/backend/local":         "@ @/backend",
	"@/backend/asynq":         "@ @/internal/flow @/internal/ready @/internal/record @/internal/testhook @/backend @/internal/quiet @/store @/internal/taskrows @/relay @/worker @/internal/redisconn github.com/hibiken/asynq github.com/redis/go-redis/v9 golang.org/x/sync @/internal/schedule",
	"@/backend/river":         "@ @/internal/ready @/backend @/internal/quiet @/internal/primary github.com/riverqueue/river github.com/jackc/pgx/v5",
	"@/backend/amqp":          "@ @/internal/parse @/internal/ready @/internal/record @/internal/testhook @/store @/backend @/internal/quiet @/relay @/internal/heartbeat github.com/rabbitmq/amqp091-go",
	"@/relay":                 "@ @/internal/record @/store @/backend @/internal/window @/internal/heartbeat @/internal/perstore @/internal/brief @/internal/schedule",
	"@/worker":                "@ @/internal/record @/internal/share @/store @/backend @/internal/heartbeat @/internal/quiet @/internal/tracing golang.org/x/sync",
	"@/worker/httpreceiver":   "@ @/internal/escape @/internal/parse @/internal/secrets",
	"@/worker/execreceiver":   "@ @/internal/secrets",
	"@/ops":                   "@ @/internal/escape @/internal/parse @/store @/internal/taskrows @/backend @/sizing @/internal/heartbeat @/internal/schedule @/internal/flow @/internal/limit @/internal/secrets",
	"@/sizing":                "@ @/store @/backend @/internal/window",
	"@/sizing/window":         "@ @/store @/internal/window",
	"@/internal/window":       "@ @/store @/backend",
	"@/metrics":               "@ @/store @/backend @/relay @/worker @/ops github.com/prometheus/client_golang",
	"@/bridge":                "@ @/internal/ready @/store @/backend @/backend/local @/relay @/worker golang.org/x/sync",
	"@/web":                   "@ @/internal/escape @/internal/secrets @/internal/parse @/store @/backend @/ops @/sizing @/internal/advice @/internal/heartbeat @/internal/plot @/internal/textfile golang.org/x/crypto/bcrypt",
	"@/waybilltest":           "@ @/store @/store/postgres @/store/sqlite @/worker @/internal/testhook github.com/jackc/pgx/v5 @/internal/schedule",
	"@/internal/testhook":     "@ @/store",
	"@/store/storetest":       "@ @/store",
	"@/internal/primary":      "github.com/jackc/pgx/v5",
	"@/internal/cronspec":     "github.com/robfig/cron/v3",
	"@/internal/schedule":     "@ @/store @/internal/cronspec @/internal/flow",
	"@/internal/parse":        "",
	"@/internal/redisconn":    "@/internal/parse @/internal/textfile github.com/redis/go-redis/v9",
	"@/internal/record":       "@ @/store @/internal/flow",
	"@/internal/share":        "",
	"@/internal/ready":        "@/store @/backend",
	"@/internal/schema":       "",
	"@/internal/textfile":     "",
	"@/internal/buildinfo":    "",
	"@/internal/tracing":      "@ @/store go.opentelemetry.io/otel",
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
