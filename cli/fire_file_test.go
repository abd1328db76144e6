package cli

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

const placedLine = `{"name":"order.placed","payload":1}` + "\n"

// lineOfSize returns an event of that many bytes, and a line end.
func lineOfSize(size int) string {
	return strings.Replace(placedLine, "1", `"`+strings.Repeat("x", size-len(placedLine))+`"`, 1)
}

func TestFireFlagsCompleteAFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		own := `{"name":"order.placed","payload":1,"version":2,"headers":{"a":"own"},"correlation_id":"own","occurred_at":"2020-01-01"}` + "\n"
		args := []string{
			"fire", "--file", b.file("events.jsonl", own+placedLine), "--dedupe-key", "k", "--event-version", "3",
			"--header", "a=1", "--header", "b: 2, 3", "--correlation-id", "c", "--occurred-at", "2026-03-04 09:30",
		}
		b.succeeds(args...)
		b.fails(1, []string{"nothing was written", `dedupe key "k"`}, args...)
		keyed := b.file("keyed.jsonl", `{"name":"a","payload":1,"dedupe_key":"own"}`)
		b.fails(1, []string{"remove --dedupe-key"}, "fire", "--file", keyed, "--dedupe-key", "other")
		var got []string
		for _, event := range b.events() {
			got = append(got, fmt.Sprintf("%d %v %s %s", event.Version, event.Headers, event.CorrelationID, event.OccurredAt.Format("2006 15:04")))
		}
		if diff := cmp.Diff([]string{"2 map[a:own b:2, 3] own 2020 00:00", "3 map[a:1 b:2, 3] c 2026 09:30"}, got); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
	})
}

func TestFireFilesOfWindows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		wide := func(text string) string {
			data := []byte{0xff, 0xfe}
			for _, letter := range text + "\r\n" {
				data = append(data, byte(letter), byte(letter>>8))
			}
			return b.file("wide", string(data))
		}
		b.succeeds("fire", "--file", wide(`{"name":"order.placed","payload":"Müller"}`))
		b.succeeds("fire", "order.placed", "--payload", "@"+wide(`"Müller"`))
		b.succeeds("fire", "order.placed", "--payload", "\uFEFF\"Müller\"")
		b.runIn(t.Context(), &output{}, "\"Müller\"\r\n", "fire", "order.placed", "--payload", "@-")
		ansi := b.file("ansi", "{\"name\":\"a\",\"payload\":1,\"dedupe_key\":\"M\xfcller\"}")
		b.fails(1, []string{"ansi:1: ", "not UTF-8"}, "fire", "--file", ansi)
		got := ""
		for _, event := range b.events() {
			got += string(event.Payload)
		}
		if got != strings.Repeat(`"Müller"`, 4) {
			t.Errorf("the payloads are %s", got)
		}
	})
}

func TestFireLongestLine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		b.succeeds("fire", "--max-mib", "1", "--file", b.file("fits", lineOfSize(1<<20)))
		long, want := b.file("long", lineOfSize(1<<20+1)), []string{"longer than 1 MiB", "raise --max-mib"}
		b.fails(1, want, "fire", "--max-mib", "1", "--file", long)
		b.fails(1, want, "fire", "--max-mib", "1", "a", "--payload", "@"+long)
	})
}

func TestFireWaitsForAPipeWithoutALock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		in, pipe := io.Pipe()
		defer pipe.Close()
		a, out := b.program(b.registry()), &output{}
		a.root.SetIn(in)
		a.root.SetErr(out)
		ctx, interrupt := context.WithCancel(t.Context())
		status := make(chan int, 1)
		go func() {
			defer in.Close()
			status <- a.execute(ctx, []string{"fire", "--file", "-", "--store", b.store, "--receivers", b.receivers})
		}()
		io.WriteString(pipe, strings.Repeat(placedLine, 8*fire.ChunkEvents))
		b.succeeds("fire", "order.placed", "--payload", "2")
		interrupt()
		if <-status != 1 || out.String() != "bridge: interrupted\n" || len(b.events()) != 1 {
			t.Errorf("the output is %q, with %d events", out, len(b.events()))
		}
	})
}

func TestFireFileThatIsCutOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		first := lineOfSize(fire.ChunkBytes)
		path := b.file("events.jsonl", first+strings.Repeat("\n", 1<<17)+placedLine)
		b.registry = func() *waybill.Registry {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{
				Key: "cuts", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil },
				Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
					b.file("events.jsonl", first)
					return nil, nil
				},
			})
			return reg
		}
		b.fails(1, []string{"changed while it was read"}, "fire", "--file", path)
		if n := len(b.events()); n != 0 {
			t.Errorf("%d events were written", n)
		}
	})
}

func TestFirePipeWithoutTemporaryFolder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, twoReceivers)
		t.Setenv("TMPDIR", filepath.Join(b.folder, "none"))
		got := b.runIn(t.Context(), &output{}, lineOfSize(fire.SpoolMemory)+placedLine, "fire", "--file", "-")
		if got.out != "fired 2 events, 4 deliveries\n" || strings.Count(got.err, "set TMPDIR") != 1 {
			t.Errorf("fire = %+v", got)
		}
	})
}

func TestFireNamesFewIgnoredEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lines := ""
		for _, name := range "hgfaaedicb" {
			lines += strings.Replace(placedLine, "order.placed", string(name), 1)
		}
		got := setup(t, twoReceivers).runIn(t.Context(), &output{}, lines, "fire", "--file", "-")
		if !strings.HasSuffix(got.err, "declared for a, b, c, d, e, …\n") {
			t.Errorf("fire = %+v", got)
		}
	})
}
