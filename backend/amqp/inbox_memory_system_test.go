//go:build (system || soak) && !race

package amqp_test

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// Unlike a container's limit, a cap on writable memory needs no privileges. But it also counts what Go only reserves, so it
// has to be higher, and the test checks the resident peak as well.
func TestInboxStoresLargeMessagesWithin256MB(t *testing.T) {
	b := postgresBilling(t)
	b.open()
	b.declare("large", amqp091.Table{"x-queue-type": "classic", "x-queue-mode": "lazy"})
	sizes := slices.Concat(slices.Repeat([]int{16 << 20}, soak.Size(6, 30)), slices.Repeat([]int{2 << 20}, soak.Size(100, 220)))
	for n, size := range sizes {
		body := `{"Text": "` + strings.Repeat("<a/>", size/4-3) + `"}`
		if n%3 == 2 { // it is set aside
			body = strings.Repeat("<a/>", size/4)
		}
		b.publish("large", amqp091.Publishing{MessageId: fmt.Sprint(n), Body: []byte(body)})
	}
	cmd := exec.Command("sh", "-c", `ulimit -d 350000 && ulimit -s 256 && exec "$0"`, os.Args[0])
	cmd.Env = append(os.Environ(), archiveVariable+"="+b.db.URL()+" "+b.url, "GOGC=100", "GOMEMLIMIT=off", "MALLOC_ARENA_MAX=1")
	archive, err := process.Start(cmd)
	wantNoError(t, err)
	defer archive.Kill()
	for n := range sizes { // together, they take minutes on a busy machine
		poll.Until(t, "the next message is stored", func() bool { return b.db.Count("event") > n || !archive.Running() })
	}
	if !archive.Running() {
		t.Fatalf("it has crashed after %d messages:\n%.500s", b.db.Count("event"), archive.Log())
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", archive.PID()))
	wantNoError(t, err)
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kB int
	_, err = fmt.Sscan(peak, &kB)
	if t.Logf("the peak was %d kB", kB); err != nil || kB > 256<<10 {
		t.Errorf("it has used more than 256 MB: %v", err)
	}
}
