// Old is a program with dependencies of December 2025. Do not update them.
package main

import (
	"context"
	"fmt"

	_ "github.com/hibiken/asynq"
	_ "github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/prometheus/client_golang/prometheus"
	_ "github.com/rabbitmq/amqp091-go"
	_ "github.com/redis/go-redis/v9"
	_ "github.com/riverqueue/river"
	_ "github.com/riverqueue/river/riverdriver/riverpgxv5"
	_ "github.com/spf13/cobra"
	"go.opentelemetry.io/otel/log"
	sdklog "go.opentelemetry.io/otel/sdk/log"
)

func main() {
	var record log.Record
	record.SetBody(log.StringValue("the old program works"))
	sdklog.NewLoggerProvider().Logger("old").Emit(context.Background(), record)
	fmt.Println(record.Body())
}
