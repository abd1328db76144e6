// Command kafka is a transactional outbox for Kafka, which docs/from-outbox-table.md explains. It commits a message for
// each line of its input, and publishes the messages of each key in order. You can run any number of replicas.
//
//	export DATABASE_URL=postgres://localhost/shop
//	echo 'invoice-7 paid' | go run . -broker localhost:9092 -topic invoices
//
// It is a separate module, so that Waybill's users don't download the Kafka clients.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

// slots is more than the shards of one topic, so that the others keep going while its calls wait for a timeout.
const slots = 100

var (
	broker = flag.String("broker", "localhost:9092", "the address of a Kafka broker")
	topic  = flag.String("topic", "invoices", "the topic for the lines of the input")
	client = flag.String("client", "franz-go", "franz-go or kafka-go")
	move   = flag.Bool("move", false, "first move the unsent rows of the table outbox")
	step   = flag.Int("switch", 0, "deploy 1 or 2 of a change in the number of shards")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	kafka, err := connect(*client, *broker)
	if err != nil {
		return err
	}
	defer kafka.Close()
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := postgres.Migrate(ctx, pool); err != nil {
		return err
	}
	reg := waybill.NewRegistry("shop")
	switch *step {
	case 1:
		declareOutbox(reg, oldShard, inTurn(pool, kafka))
	case 2:
		declareOutbox(reg, sharder(kafka), inTurn(pool, kafka))
	default:
		declareOutbox(reg, sharder(kafka), publisher(kafka))
	}
	store, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	if *move {
		if err := moveUnsent(ctx, pool, store); err != nil {
			return err
		}
	}
	go commitInput(ctx, pool, store)
	return bridge.Run(ctx, store, local.New(), bridge.Options{Slots: slots})
}

func connect(client, broker string) (producer, error) {
	switch client {
	case "franz-go":
		return newFranzGo(broker)
	case "kafka-go":
		return newKafkaGo(broker)
	}
	return nil, fmt.Errorf("unknown client %q: use franz-go or kafka-go", client)
}

func commitInput(ctx context.Context, pool *pgxpool.Pool, store *postgres.Store) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), " ")
		err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			// Your own writes go here, so that the shard is only locked for the commit.
			_, err := store.Fire(ctx, tx, Message{Topic: *topic, Key: []byte(key), Value: []byte(value)})
			return err
		})
		if err != nil {
			log.Print(err)
		}
	}
}
