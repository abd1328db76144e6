// Command asynq025 is a server of Asynq 0.25 without Waybill, as after a rollback. Its arguments are the
// URL of Redis, a number and a queue. It ends after that many tasks. A task fails unless its type is "succeed".
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
)

func main() {
	tasks, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	redis, err := asynq.ParseRedisURI(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	server := asynq.NewServer(redis, asynq.Config{
		Queues: map[string]int{os.Args[3]: 1}, LogLevel: asynq.FatalLevel, TaskCheckInterval: 20 * time.Millisecond,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Hour },
	})
	ran := make(chan struct{}, 1000)
	err = server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		ran <- struct{}{}
		if task.Type() == "succeed" {
			return nil
		}
		return errors.New("the mail server is down")
	}))
	if err != nil {
		log.Fatal(err)
	}
	for range tasks {
		<-ran
	}
	server.Shutdown()
}
