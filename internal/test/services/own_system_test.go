//go:build system || soak

package services

import (
	"testing"
)

func TestOwnRedisStartsEmpty(t *testing.T) {
	t.Parallel()
	server := OwnRedis(t)
	client := redisClient(t, server.URL)
	for name, end := range map[string]func(){"Kill": server.Kill, "Stop": server.Stop} {
		set(t, client, "mark")
		end()
		if err := client.Ping(t.Context()).Err(); err == nil {
			t.Errorf("after %s the server still answers", name)
		}
		server.Start()
		if keys, err := client.DBSize(t.Context()).Result(); err != nil || keys != 0 {
			t.Errorf("after %s and Start: %d keys, error %v; want none", name, keys, err)
		}
	}
}

func TestOwnPostgresKeepsCommittedData(t *testing.T) {
	t.Parallel()
	server := OwnPostgres(t)
	mustExec(t, connect(t, server.URL), "CREATE TABLE mark (id int)")
	for i, end := range []func(){server.Kill, server.Stop} {
		conn := connect(t, server.URL)
		mustExec(t, conn, "INSERT INTO mark VALUES (1)")
		end()
		if err := conn.Ping(t.Context()); err == nil {
			t.Errorf("end %d: a connection still works", i)
		}
		if err := pingPostgres(server.URL); err == nil {
			t.Errorf("end %d: the server still answers", i)
		}
		server.Start()
		if rows := scan[int](t, connect(t, server.URL), "SELECT count(*)::int FROM mark"); rows != i+1 {
			t.Errorf("end %d: %d rows, want %d", i, rows, i+1)
		}
	}
}
