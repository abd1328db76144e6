package asynq_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// redisWork returns how many commands Redis has run during f, including those in scripts.
func (b *inspectBundle) redisWork(f func()) int {
	b.Helper()
	b.ok(b.redis.ConfigResetStat(b.Context()).Err())
	f()
	_, rest, _ := strings.Cut(b.redis.Info(b.Context(), "stats").Val(), "total_commands_processed:")
	number, _, _ := strings.Cut(rest, "\r")
	n, err := strconv.Atoi(number)
	b.ok(err)
	return n
}

// repeat duplicates a task in a sorted set under the ids from 1 to n, which is much faster than enqueuing as many.
func (b *inspectBundle) repeat(state, id string, n int) {
	b.Helper()
	b.ok(b.redis.Eval(b.Context(), `
		local fields, at = redis.call("HGETALL", KEYS[1] .. "t:" .. ARGV[2]), redis.call("ZSCORE", KEYS[1] .. ARGV[1], ARGV[2])
		for id = 1, ARGV[3] do
			redis.call("HSET", KEYS[1] .. "t:" .. id, unpack(fields))
			redis.call("ZADD", KEYS[1] .. ARGV[1], at + id, id)
		end
		return 0`, []string{"asynq:{" + b.queue + "}:"}, state, id, n).Err())
}

// Each case reads later pages of a long list, and does something else after each one.
func TestPagingReadsAheadOnlyWhileThatPays(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		ids := make([]string, 700)
		for n := range ids {
			task := hibiken.NewTask("ok", nil, hibiken.Queue(b.queue), hibiken.ProcessIn(time.Hour+time.Duration(n)*time.Second))
			info, err := hibiken.NewClientFromRedisClient(b.redis).Enqueue(task)
			b.ok(err)
			ids[n] = info.ID
		}
		b.repeat("scheduled", ids[len(ids)-1], 3000)
		read := func(page int) {
			t.Helper()
			tasks, err := b.inspector.ListScheduledTasks(b.queue, hibiken.PageSize(10), hibiken.Page(page))
			b.ok(err)
			if !slices.EqualFunc(tasks, ids[10*page-10:10*page], func(t *hibiken.TaskInfo, id string) bool { return t.ID == id }) {
				t.Fatalf("page %d has the wrong tasks", page)
			}
		}
		perPage := b.redisWork(func() { read(50) })
		for _, c := range []struct {
			name    string
			between func()
			pages   int
			percent int // of the work without reading ahead
		}{
			{"nothing", func() {}, 16, 50},
			{"a delete", func() {
				b.ok(b.inspector.DeleteTask(b.queue, ids[0]))
				ids = ids[1:]
			}, 16, 50},
			{"a pause", func() { time.Sleep(time.Minute) }, 4, 120},
		} {
			read(1)
			work := b.redisWork(func() {
				for page := 51; page <= 50+c.pages; page++ {
					read(page)
					c.between()
				}
			})
			if most := c.pages * perPage * c.percent / 100; work > most {
				t.Errorf("with %s between the pages, Redis ran %d commands, want at most %d", c.name, work, most)
			}
		}
	})
}
