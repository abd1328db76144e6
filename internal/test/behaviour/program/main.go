// Program is the application that package behaviour builds against the last release and against the checkout. It follows
// the commands on its standard input, and reports what its receivers see. It may only use public API that both have.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/behaviour"
	"github.com/waybill-go/waybill/store"
)

const failureEvent = "job.failed"

// An engine delivers jobs, either to ordinary receivers or through the Asynq Outbox.
type engine struct {
	event func(behaviour.Job) any // what to fire for a job
	run   func(context.Context) error
}

func main() {
	var config behaviour.Config
	check(json.Unmarshal([]byte(os.Args[1]), &config))
	ctx := context.Background()
	gate, open := context.WithCancel(ctx)
	defer open()
	delivering, stop := context.WithCancel(ctx)
	defer stop()

	db, engine := setUp(ctx, config, &receiver{gate: gate})

	for input := json.NewDecoder(os.Stdin); input.More(); {
		var command behaviour.Command
		check(input.Decode(&command))
		answer := behaviour.Report{Kind: behaviour.Done}
		switch command.Do {
		case behaviour.Deliver:
			go func() {
				if err := engine.run(delivering); delivering.Err() == nil {
					log.Fatalf("Run returned before the stop: %v", err)
				}
				report(behaviour.Report{Kind: behaviour.Stopped})
			}()
		case behaviour.Stop:
			stop()
		case behaviour.Fire:
			var events []any
			for _, job := range command.Jobs {
				events = append(events, engine.event(job))
			}
			answer.Fired = must(db.outside.FireAll(ctx, events...))
		case behaviour.Open:
			open()
		case behaviour.FillPool:
			db.pool.fill(gate)
		case behaviour.CrowdPool:
			db.pool.crowd(gate)
		case behaviour.EndLeases:
			db.endLeases(ctx)
		case behaviour.StartBatches:
			answer.Accepted = db.startBatches(ctx)
		case behaviour.List:
			answer.Outcomes = db.outcomes(ctx, config)
		case behaviour.Inspect:
			answer.History = must(db.outside.History(ctx, store.HistoryFilter{Limit: maxRows}))
			answer.Pauses = must(db.outside.Pauses(ctx))
		default:
			log.Fatalf("unknown command %q", command.Do)
		}
		report(answer)
	}
}

func setUp(ctx context.Context, config behaviour.Config, r *receiver) (database, engine) {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "refund", Event: failureEvent, Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	if config.Redis == "" {
		declare[troubledJob]("troubled", config, reg, r)
		declare[healthyJob]("healthy", config, reg, r)
	}
	db := openDatabase(ctx, config, reg)
	must(db.tables.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+writesTable(config)+" (event bigint)"))
	r.pool = db.pool
	if config.Redis == "" {
		return db, newBridge(config, db.store, r)
	}
	return db, newOutbox(config, db.store, r)
}

func report(r behaviour.Report) { fmt.Printf("%s\n", must(json.Marshal(r))) }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
