//go:build unix

package execreceiver_test

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker/execreceiver"
)

// A receiver that passes orders to a script. The exit code decides what happens to the
// delivery.
func ExampleNew() {
	export, err := execreceiver.New(execreceiver.Config{
		Command: []string{"/bin/sh", "-c", `
			read -r order
			case "$order" in *'"email":""'*)
				echo "delivery $WAYBILL_DELIVERY_ID of $WAYBILL_EVENT has no address" >&2
				exit 65
			esac
			test "$FTP_PASSWORD" = s3cret # upload it`},
		Env:           map[string]string{"FTP_PASSWORD": "s3cret"}, // the script gets no other secrets
		PermanentExit: []int{65},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, payload := range []string{`{"id":7,"email":"ada@example.com"}`, `{"id":8,"email":""}`} {
		d := &waybill.Delivery{
			ID: 42, Receiver: "stock.export", Attempt: 1, Event: &waybill.Event{ID: 3, Name: "order.placed", Version: 1, Payload: []byte(payload)},
		}
		fmt.Println("error:", export(context.Background(), d)) // a worker calls it
		fmt.Println("answer:", d.Answer)
	}
	// Output:
	// error: <nil>
	// answer: exit status 0
	// error: /bin/sh exited with code 65 (answer cchn)
	// answer: exit status 65: delivery 42 of order.placed has no address
}
