// Command csvimport imports a customer's file as a batch, and lets an operator repair the rows that failed.
//
//	go run ./examples/csvimport
//
// Open http://localhost:8080, and upload the sample with its 50,000 rows. You get a progress bar, and then a mail in the
// terminal that lists 12 bad rows. Now play the operator: add the category "garden", open the batch in the dashboard, and
// retry its failures. The file import.go has everything that concerns batches.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
)

// run serves the shop until ctx ends, and then waits for running receivers.
func run(ctx context.Context, listener net.Listener, address string, mail io.Writer) (err error) {
	s := &shop{mail: mail}
	if s.database, err = open(ctx, address, s.receivers()); err != nil {
		return err
	}
	defer s.close()
	if err := s.createTables(ctx); err != nil {
		return err
	}
	routes, err := s.routes()
	if err != nil {
		return err
	}
	server := http.Server{Handler: routes}
	go server.Serve(listener) // returns after Close
	defer server.Close()
	return bridge.Run(ctx, s.store, local.New())
}

func main() {
	address := flag.String("database", "import.db", "a SQLite file, postgres://…, or MySQL's user:password@tcp(host)/database")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", "localhost:8080")
	if err == nil {
		err = run(ctx, listener, *address, os.Stdout)
	}
	if err != nil {
		log.Fatal(err)
	}
}
