package sqlite_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/sqlite"
)

// These environment variables make the test program another process of a test.
const (
	childVariable     = "WAYBILL_SQLITE_TEST_CHILD"
	childFileVariable = "WAYBILL_SQLITE_TEST_FILE"
)

// children are what tests run in processes of their own, on the file at path.
var children = map[string]func(path string) error{
	"contend": func(path string) error {
		return withStore(path, func(ctx context.Context, st *sqlite.Store) error {
			claimed, _, err := contend(ctx, st, path)
			for _, id := range claimed {
				fmt.Println(id)
			}
			return err
		})
	},
	"die in a transaction": func(path string) error {
		return withStore(path, func(ctx context.Context, st *sqlite.Store) error {
			if _, err := claim(ctx, st, 1); err != nil {
				return err
			}
			tx, err := st.DB().BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			defer tx.Rollback()
			for range 200 { // more than fits into the cache, so that uncommitted pages reach the log
				event := waybill.Event{Name: "lost", Payload: fmt.Appendf(nil, "%q", strings.Repeat("x", 50_000))}
				if _, err := st.Fire(ctx, waybill.FromSQL(tx), event); err != nil {
					return err
				}
			}
			fmt.Println("ready")
			_, err = io.ReadAll(os.Stdin) // until the process is killed
			return err
		})
	},
	"write until killed": func(path string) error {
		return withStore(path, func(ctx context.Context, st *sqlite.Store) error {
			for fmt.Println("ready"); ; {
				if err := fire(ctx, st, 20); err != nil {
					return err
				}
				messages, err := claim(ctx, st, 20)
				if err != nil {
					return err
				}
				if err := takeAndAck(ctx, st, messages); err != nil {
					return err
				}
			}
		})
	},
	"fire": func(path string) error {
		return withStore(path, func(ctx context.Context, st *sqlite.Store) error { return fire(ctx, st, 1) })
	},
}

func withStore(path string, f func(context.Context, *sqlite.Store) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	st, err := sqlite.Open(ctx, path, newRegistry())
	if err != nil {
		return err
	}
	defer st.Close()
	return f(ctx, st)
}

const (
	contenders = 8
	rounds     = 10
	perRound   = 5
)

// contend fires, claims, takes and acknowledges in many goroutines. It returns the ids
// that it claimed and the largest size of the write-ahead log.
func contend(ctx context.Context, st *sqlite.Store, path string) (claimed []int64, log int64, err error) {
	var (
		mu  sync.Mutex
		all sync.WaitGroup
	)
	for range contenders {
		all.Go(func() {
			for range rounds {
				ids, size, roundErr := contendOnce(ctx, st, path)
				mu.Lock()
				claimed, log = append(claimed, ids...), max(log, size)
				if roundErr != nil {
					err = roundErr
				}
				failed := err != nil
				mu.Unlock()
				if failed {
					return
				}
			}
		})
	}
	all.Wait()
	return claimed, log, err
}

func contendOnce(ctx context.Context, st *sqlite.Store, path string) (ids []int64, log int64, err error) {
	if err := fire(ctx, st, perRound); err != nil {
		return nil, 0, err
	}
	messages, err := claim(ctx, st, perRound)
	if err != nil {
		return nil, 0, err
	}
	for _, message := range messages {
		ids = append(ids, message.DeliveryID)
	}
	if err := takeAndAck(ctx, st, messages); err != nil {
		return ids, 0, err
	}
	info, err := os.Stat(path + "-wal")
	if err != nil {
		return ids, 0, err
	}
	return ids, info.Size(), nil
}
