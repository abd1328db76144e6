package waybill_test

import (
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/waybill-go/waybill"

// A layerRule forbids that packages depend on others, directly or through further packages. It doesn't
// apply to tests. In a path, @ is this module, and a final /... includes the packages below.
type layerRule struct {
	reason    string
	packages  string
	exempt    string // of packages
	forbidden string
	except    string // of forbidden
}

const (
	storeClients = "github.com/jackc/... modernc.org/... github.com/go-sql-driver/..."
	queueClients = "github.com/hibiken/... github.com/redis/... github.com/riverqueue/... github.com/rabbitmq/..."
	allClients   = storeClients + " " + queueClients
	adapters     = "@/store/postgres/... @/store/sqlite/... @/store/mysql/... " +
		"@/backend/asynq/... @/backend/river/... @/backend/amqp/..."
	features    = "@/internal/feature/... @/internal/flow/... @/internal/storage/taskrows @/internal/status/figures"
	aboveStores = "@/internal/feature/... @/internal/flow @/internal/flow/flowrows @/internal/flow/sharedrate " +
		"@/internal/engine/... @/internal/planner/... @/internal/status/... @/internal/connect/..."
	testSupport = "@/internal/test/... @/bench/... @/backend/backendtest"
)

var layerRules = []layerRule{
	{
		reason:    "the root package is the lowest layer",
		packages:  "@ @/internal/base/... @/internal/text/... @/internal/flow/limit @/internal/flow/share",
		forbidden: "@/store/... @/backend/... @/internal/storage/... " + aboveStores,
	},
	{
		reason: "the engine and the tools work with any store and queue",
		packages: "@ @/store @/store/sqltx @/backend @/backend/local @/relay @/worker/... @/bridge @/batch @/schedule " +
			"@/ops @/web @/metrics @/sizing/... @/declare @/internal/engine/... @/internal/feature/... @/internal/flow/... @/internal/storage/port",
		forbidden: adapters + " " + storeClients + " " + queueClients,
	},
	{
		reason: "a feature runs its own statements through package sqldb", packages: features + " @/internal/storage/sqldb/...",
		forbidden: adapters + " " + storeClients + " @/store/internal/...",
	},
	{
		reason: "a value in a context only describes a call", packages: "@/internal/ambient/...",
		forbidden: adapters + " " + aboveStores,
	},
	{reason: "package store names these types", packages: "@/internal/storage/port", forbidden: "@/store/..."},
	{reason: "the stores are built from these", packages: "@/internal/storage/...", forbidden: adapters + " " + aboveStores},
	{
		reason: "only features can plug into a store", packages: "@/store/...",
		forbidden: "@/internal/engine/... @/internal/planner/... @/internal/status/... @/internal/connect/...",
	},
	{
		reason:    "stores, relays and workers meet only in the database",
		packages:  "@/store/...",
		forbidden: "@/relay @/worker/... @/ops",
	},
	{
		reason: "the rules for slots are tested against a model", packages: "@/internal/engine/slots",
		forbidden: "@/store/... @/internal/storage/... @/internal/feature/...",
	},
	{reason: "a relay needs no worker", packages: "@/relay", forbidden: "@/worker/... @/ops"},
	{reason: "a worker needs no relay", packages: "@/worker/...", forbidden: "@/relay @/ops"},
	{
		reason: "only the tools of operators write command lines", packages: "@/store/... @/relay @/worker/...",
		forbidden: "@/internal/status/command",
	},
	{
		reason: "the status doesn't need the planner", packages: "@/internal/status/...", forbidden: "@/internal/planner/...",
		except: "@/internal/planner/coverage", // through package ops
	},

	// A program links only the clients that it uses.
	{reason: "another client", packages: "@/store/postgres", forbidden: allClients, except: "github.com/jackc/..."},
	{reason: "another client", packages: "@/store/sqlite", forbidden: allClients, except: "modernc.org/..."},
	{reason: "another client", packages: "@/store/mysql", forbidden: allClients, except: "github.com/go-sql-driver/..."},
	{reason: "another client", packages: "@/waybilltest", forbidden: "github.com/go-sql-driver/... " + queueClients},
	{
		reason: "another client", packages: "@/backend/asynq @/backend/asynq/metrics",
		forbidden: allClients, except: "github.com/hibiken/... github.com/redis/...",
	},
	{
		reason: "another client", packages: "@/backend/amqp",
		forbidden: allClients, except: "github.com/rabbitmq/...",
	},
	{
		reason: "another client", packages: "@/backend/river",
		forbidden: allClients, except: "github.com/riverqueue/... github.com/jackc/...",
	},
	{
		reason:    "only the two packages named metrics, and cli, may need Prometheus",
		packages:  "@ @/store/... @/backend/... @/relay @/worker/... @/bridge @/ops @/web @/waybilltest/...",
		exempt:    "@/backend/asynq/metrics",
		forbidden: "github.com/prometheus/...",
	},
}

func TestLayers(t *testing.T) {
	t.Parallel()
	dependencies := listDependencies(t)
	for _, rule := range layerRules {
		for _, pattern := range strings.Fields(rule.packages) {
			found := false
			for name, all := range dependencies {
				if !matches(name, pattern) || matches(name, rule.exempt) || matches(name, testSupport) {
					continue
				}
				found = true
				breaks := func(path string) bool { return matches(path, rule.forbidden) && !matches(path, rule.except) }
				if i := slices.IndexFunc(all, breaks); i >= 0 {
					t.Errorf("%s depends on %s: %s", name, all[i], rule.reason)
				}
			}
			if !found {
				t.Errorf("a rule is for %s, and there is no such package", pattern)
			}
		}
	}
	for name, all := range dependencies {
		i := slices.IndexFunc(all, func(path string) bool { return matches(path, testSupport) })
		if i >= 0 && !matches(name, testSupport) {
			t.Errorf("%s depends on %s, which is for tests", name, all[i])
		}
	}
}

// The commands and the dashboard get their data and their actions from ops and console, so that they can't disagree.
func TestOperatorsToolsUseOneLayer(t *testing.T) {
	t.Parallel()
	const (
		below   = "@/internal/status/... @/internal/feature/... @/internal/storage/... @/internal/flow/... @/internal/engine/..."
		allowed = "@/internal/status/console/... @/internal/status/command @/internal/status/phrase @/internal/flow/share"
		// These open, migrate or serve a store.
		exempt = "cli/cli.go cli/app_open.go cli/app_own.go cli/app_process.go cli/migrate.go cli/relay_stock.go"
	)
	for _, folder := range []string{"cli", "web"} {
		for _, name := range listPackages(t, "-f", `{{.ImportPath}} {{join .GoFiles " "}}`)["@/"+folder] {
			file, err := parser.ParseFile(token.NewFileSet(), folder+"/"+name, nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, spec := range file.Imports {
				path := strings.Replace(strings.Trim(spec.Path.Value, `"`), module, "@", 1)
				if matches(path, below) && !matches(path, allowed) && !matches(folder+"/"+name, exempt) {
					t.Errorf("%s/%s imports %s: move that work to package ops or console", folder, name, path)
				}
			}
		}
	}
}

// `go mod tidy` follows the tests of every package that a program imports, whatever their build tags. So a test that needs
// another queue belongs in a package that no program imports, such as internal/test/queues.
func TestTestsAddNoQueueToAProgramsGoSum(t *testing.T) {
	t.Parallel()
	dependencies := listDependencies(t)
	testImports := listPackages(t, "-tags=system,soak,matrix", "-f", `{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}}`)
	for _, client := range []string{"github.com/hibiken/...", "github.com/riverqueue/..."} {
		isClient := func(path string) bool { return matches(path, client) }
		needsClient := func(path string) bool { return isClient(path) || slices.ContainsFunc(dependencies[path], isClient) }
		imported := map[string]bool{} // by programs that don't use the client
		for name, all := range dependencies {
			if !strings.Contains(name, "/internal/") && !matches(name, "@/bench/... @/examples/... @/cmd/... @/deploy/...") && !needsClient(name) {
				for _, path := range append(all, name) {
					imported[path] = true
				}
			}
		}
		for name := range imported {
			if i := slices.IndexFunc(testImports[name], needsClient); i >= 0 {
				t.Errorf("a test of %s imports %s, which adds %s to the go.sum of programs that don't use it: move that test",
					name, testImports[name][i], client)
			}
		}
	}
}

// If a package has a test file inside it, and its external tests import something that depends on it, Go compiles
// everything in between again. For a package below the stores, that is most of the product.
func TestTestsDoNotRecompileTheProduct(t *testing.T) {
	t.Parallel()
	const format = `{{if .ForTest}}{{.ForTest}} {{.ImportPath}}{{end}}`
	out, err := exec.Command("go", "list", "-tags=soak", "-test", "-deps", "-f", format, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	copies := map[string][]string{}
	for line := range strings.Lines(strings.ReplaceAll(string(out), module, "@")) {
		paths := strings.Fields(line)
		if tested, copied := paths[0], paths[1]; strings.TrimSuffix(copied, "_test") != tested {
			copies[tested] = append(copies[tested], copied)
		}
	}
	for tested, copied := range copies {
		if len(copied) > 2 {
			t.Errorf("the tests of %s recompile %v: move all its test files to the package with the suffix _test", tested, copied)
		}
	}
}

// listDependencies returns all that each package of the module needs.
func listDependencies(t *testing.T) map[string][]string {
	return listPackages(t, "-f", `{{.ImportPath}} {{join .Deps " "}}`)
}

// listPackages runs `go list` with a format that prints each package's path, followed by other paths.
func listPackages(t *testing.T, flags ...string) map[string][]string {
	out, err := exec.Command("go", slices.Concat([]string{"list"}, flags, []string{"./..."})...).Output()
	if err != nil {
		t.Fatal(err)
	}
	dependencies := map[string][]string{}
	for line := range strings.Lines(strings.ReplaceAll(string(out), module, "@")) {
		paths := strings.Fields(line)
		dependencies[paths[0]] = paths[1:]
	}
	return dependencies
}

func matches(path, patterns string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		parent, below := strings.CutSuffix(pattern, "/...")
		return path == parent || (below && strings.HasPrefix(path, parent+"/"))
	})
}

// abilityCheck matches a type assertion that asks a store or its tables for an optional interface.
var abilityCheck = regexp.MustCompile(`, \w+ :?= (\S+\.)?(st|[sS]tore|db|tables|Tables\(\))\.\([^*]\w`)

// A store has one contract, and what only Waybill calls is internal, so no comment has to warn users of it.
func TestNoSecondContract(t *testing.T) {
	t.Parallel()
	for name, files := range listPackages(t, "-f", `{{.ImportPath}} {{join .GoFiles " "}}`) {
		if matches(name, testSupport) {
			continue
		}
		for _, file := range files {
			path := "." + strings.TrimPrefix(name, "@") + "/" + file
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(source)) {
				if strings.Contains(line, ".(") && abilityCheck.MatchString(line) {
					t.Errorf("%s: a wrapper would lose this ability, so add the method to store.Store:\n%s", path, line)
				}
				if strings.Contains(line, "lumbing") && !strings.Contains(name, "/internal/") {
					t.Errorf("%s: move what users don't call to an internal package:\n%s", path, line)
				}
			}
		}
	}
}
