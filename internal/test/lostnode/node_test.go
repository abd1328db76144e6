//go:build soak

package lostnode

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"log"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestMain turns the test binary into a node if it is started under the name of one.
func TestMain(m *testing.M) {
	switch os.Args[0] {
	case "bridge":
		os.Exit(cli.Main(waybill.NewRegistry("")))
	case "program":
		log.Fatal(runProgram(context.Background()))
	}
	flag.Parse()
	if err := flag.Set("test.parallel", "100"); err != nil { // the tests mostly wait
		panic(err)
	}
	m.Run()
}

// job is the payload of both events. Postings have an account, which is their ordered key.
type job struct {
	Account string
	N       int
}

type (
	posting job
	mail    job
)

// receiversFile declares the same as newRegistry. Without a timeout, a request would end after 30 s.
const receiversFile = `
service: shop
receivers:
  - {key: book, event: posting, timeout: 5m, http: '%[1]s/run', flow: {by: Account, ordered: true}}
  - {key: send, event: mail, timeout: 5m, http: '%[1]s/run'}
`

// newRegistry returns receivers that run for as long as the witness takes to answer them.
func newRegistry(witness string, lease time.Duration) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[posting](reg, "posting")
	waybill.Declare[mail](reg, "mail")
	byAccount := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(p posting) string { return p.Account })}
	waybill.On(reg, "book", func(ctx context.Context, p posting) error { return post(ctx, witness+"/run", p) }, waybill.Options{Flow: byAccount})
	waybill.On(reg, "send", func(ctx context.Context, m mail) error { return post(ctx, witness+"/run", m) })
	if lease > 0 {
		reg.SetDefaultLease(lease)
	}
	return reg
}

func post(ctx context.Context, url string, value any) error {
	body, _ := json.Marshal(value)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// runProgram is an application that calls bridge.Run with the default options.
func runProgram(ctx context.Context) error {
	witness := flag.String("witness", "", "the URL to which this node reports")
	lease := flag.Duration("lease", 0, "the default lease")
	step := flag.String("step", "", "the step at which the witness may stop this node")
	flag.Parse()
	database := os.Getenv("WAYBILL_STORE")
	st, err := postgres.NewFromURL(database, newRegistry(*witness, *lease))
	if err != nil {
		return err
	}
	queue, _, err := wire.OpenQueue(ctx, wire.QueueOptions{URL: os.Getenv("WAYBILL_BACKEND"), StoreURL: database})
	if err != nil {
		return err
	}
	if *step == "" {
		return bridge.Run(ctx, st, queue)
	}
	reach := func(reached string) {
		if reached == *step {
			_ = post(ctx, *witness+"/step", nil) // the test notices if no node gets here
		}
	}
	if r, ok := queue.(*river.Backend); ok {
		queue = &steppingRiver{r, reach}
	}
	return bridge.Run(ctx, &steppingStore{st, reach}, queue)
}

// At these steps, a node has jobs that it hasn't started. They are too short to hit by chance.
const (
	claimed = "claimed" // its relay hasn't enqueued them yet
	fetched = "fetched" // its worker has their messages, but hasn't taken their rows
)

type steppingStore struct {
	*postgres.Store
	reach func(step string)
}

func (s *steppingStore) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	rows, err := s.Store.Claim(ctx, request)
	if len(rows) > 0 {
		s.reach(claimed)
	}
	return rows, err
}

func (s *steppingStore) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	if len(request.Messages) > 0 {
		s.reach(fetched)
	}
	return s.Store.Take(ctx, request)
}

// steppingRiver stops inside the transaction that claims and enqueues, which doesn't go through steppingStore.
type steppingRiver struct {
	*river.Backend
	reach func(step string)
}

func (r *steppingRiver) EnqueueTx(ctx context.Context, tx any, queue string, messages []waybill.Message) error {
	r.reach(claimed)
	return r.Backend.EnqueueTx(ctx, tx, queue, messages)
}
