package amqp_test

import (
	"context"
	"encoding/json"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store/postgres"
)

// archiveVariable makes TestMain run the archive, with the URLs of the database and of RabbitMQ.
const archiveVariable = "WAYBILL_AMQP_TEST_ARCHIVE"

// runArchive stores the documents in the queue "large" until the process is killed.
func runArchive(urls []string) {
	type document struct{ Text string }
	reg := waybill.NewRegistry("shop")
	waybill.Declare[document](reg, "document")
	st, err := postgres.NewFromURL(urls[0], reg)
	must(err)
	inbox, err := amqp.NewInbox(st, urls[1], "large", func(message amqp091.Delivery) (any, error) {
		var d document
		err := json.Unmarshal(message.Body, &d)
		return d, err
	})
	must(err)
	must(inbox.Run(context.Background()))
}
