//go:build system || soak

package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/connect/admin"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func setupWithDestination(t *testing.T) *testBundle {
	t.Helper()
	destination := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(destination.Close)
	return setup(t, "receivers:\n- {key: crm, event: e, lane: mail, http: '"+destination.URL+"'}\n")
}

// awaitReadyz waits for an answer with a text, or for a ready process if that is empty.
func awaitReadyz(t *testing.T, addr, want string) {
	t.Helper()
	poll.Until(t, "/readyz answers "+want, func() bool {
		err := admin.Ask(t.Context(), addr, true)
		return (want == "" && err == nil) || (want != "" && err != nil && strings.Contains(err.Error(), want))
	})
}

func TestDocumentedGrants(t *testing.T) {
	t.Parallel()
	b, owner, addr := setupWithDestination(t), services.Postgres(t)+"&search_path=public", closedPort(t)
	b.store, b.backend = owner, "river:"
	b.succeeds("migrate")
	services.PostgresExec(t, owner, "REVOKE ALL ON SCHEMA public FROM PUBLIC")
	worker, asWorker := services.PostgresRole(t, owner)
	reader, asReader := services.PostgresRole(t, owner)
	web, asWeb := services.PostgresRole(t, owner)
	grants := strings.NewReplacer("shop_worker", worker, "shop_reader", reader, "shop_web", web).Replace(
		documented(t, "postgres.md", "(?s)```sql\n(.*?)-- and if their deliveries have unique keys"))
	services.PostgresExec(t, owner, grants+"REVOKE SELECT ON waybill.subscription FROM PUBLIC") // as the page allows

	b.store = asReader
	b.succeeds("fire", "e", "--payload", "{}", "--dedupe-key", "k", "--store", asWeb)
	log, stop := b.start("run", "--store", asWorker, "--admin", addr)
	b.awaitSuccess()
	awaitReadyz(t, addr, "")
	b.succeeds("prune", "--older-than", "1d", "--yes", "--store", asWorker)
	if text := b.succeeds("status", "--json").out + log.String(); strings.Contains(text, "denied") {
		t.Errorf("a grant is missing: %s", text)
	}
	_, asOther := services.PostgresRole(t, owner)
	b.fails(1, []string{"permission denied"}, "list", "--store", asOther)
	b.fails(1, []string{"permission denied"}, "list", "--store", asWeb)
	b.fails(1, []string{"permission denied"}, "fire", "e", "--payload", "{}", "--store", asReader)
	b.fails(1, []string{"permission denied"}, "pause", "mail", "--reason", "test", "--store", asReader)
	for privilege, command := range map[string]string{
		"DELETE ON waybill.delivery": "run", "UPDATE ON waybill.delivery": "relay", "INSERT ON waybill.history": "worker",
		"INSERT ON public.river_job": "run", "USAGE ON SEQUENCE public.river_job_id_seq": "run",
		"UPDATE ON public.river_job": "worker", "SELECT ON public.river_queue": "worker",
	} {
		grant := "GRANT " + privilege + " TO " + worker
		services.PostgresExec(t, owner, "REVOKE "+privilege+" FROM "+worker)
		awaitReadyz(t, addr, grant)
		b.fails(1, []string{grant}, command, "--store", asWorker)
		if command == "worker" {
			b.succeeds("relay", "--once", "--all-lanes", "--store", asWorker)
		}
		services.PostgresExec(t, owner, grant)
	}
	awaitReadyz(t, addr, "")
	stops(t, "run", stop)
}

func TestDocumentedRedisUser(t *testing.T) {
	t.Parallel()
	b, server, addr := setupWithDestination(t), services.OwnRedis(t), closedPort(t)
	options, err := redis.ParseURL(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	client := redis.NewClient(options)
	defer client.Close()
	do := func(command string) {
		t.Helper()
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		if err := client.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	do("ACL SETUSER shop on >secret " + documented(t, "backends/asynq.md", "`(~asynq.*?)`"))
	do("CONFIG SET maxmemory-policy volatile-lru")
	b.backend = "redis://shop:secret@" + server.Addr + "?read_timeout=10s"
	b.succeeds("fire", "e", "--payload", "{}")
	b.succeeds("relay", "--once", "--all-lanes")

	do("CONFIG SET maxmemory 1") // the process must start, and empty the full server
	log, stop := b.start("run", "--admin", addr)
	awaitReadyz(t, addr, "raise maxmemory")
	b.awaitSuccess()
	do("CONFIG SET maxmemory 0")
	awaitReadyz(t, addr, "")
	if denied, err := client.Do(t.Context(), "ACL", "LOG").Slice(); err != nil || len(denied) > 0 {
		t.Errorf("denied commands: %v, %v", denied, err)
	}
	if n := strings.Count(log.String(), "noeviction"); n != 1 {
		t.Errorf("%d warnings about the policy, want 1", n)
	}

	shop := redis.NewClient(&redis.Options{Addr: options.Addr, Username: "shop", Password: "secret", ReadTimeout: time.Minute})
	defer shop.Close()
	for _, command := range [][]any{{"GET", "session:1"}, {"PUBLISH", "news", "x"}, {"FLUSHALL"}, {"CONFIG", "GET", "dir"}} {
		if err := shop.Do(t.Context(), command...).Err(); err == nil || !strings.Contains(err.Error(), "NOPERM") {
			t.Errorf("%v: got %v, want NOPERM", command, err)
		}
	}

	do("ACL SETUSER shop resetkeys ~asynq:{waybill-mail}:*") // the default lane has no receivers
	awaitReadyz(t, addr, "")
	do("ACL SETUSER shop -@scripting")
	awaitReadyz(t, addr, "NOPERM")
	b.fails(1, []string{"NOPERM", "ACL"}, "worker", "--log-level", "error")
	stops(t, "run", stop)
}
