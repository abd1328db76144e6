//go:build system || soak

package main

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

type mailbox chan string

func (m mailbox) Write(mail []byte) (int, error) {
	m <- string(mail)
	return len(mail), nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func body(answer *http.Response, err error) string {
	defer must(answer, err).Body.Close()
	return string(must(io.ReadAll(answer.Body)))
}

func TestImportAndRepair(t *testing.T) {
	mysql := must(url.Parse(services.MySQL(t)))
	for name, address := range map[string]string{
		"sqlite":   filepath.Join(t.TempDir(), "import.db"),
		"postgres": services.Postgres(t),
		"mysql":    fmt.Sprintf("%s@tcp(%s)%s", mysql.User, mysql.Host, mysql.Path),
	} {
		t.Run(name, func(t *testing.T) { importAndRepair(t, address) })
	}
}

func importAndRepair(t *testing.T, address string) {
	ctx, listener, mails := t.Context(), must(net.Listen("tcp", "127.0.0.1:0")), make(mailbox, 10)
	site := "http://" + listener.Addr().String()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer listener.Close()
		if err := run(ctx, listener, address, mails); err != nil {
			t.Error(err)
		}
	})

	// Only the soak uploads the whole sample. Every hundredth line still includes all the bad ones.
	every := soak.Size(100, 1)
	rows := 50_000 / every
	var upload bytes.Buffer
	form := multipart.NewWriter(&upload)
	fmt.Fprint(must(form.CreateFormField("email")), "ada@example.com")
	file := must(form.CreateFormFile("file", "products.csv"))
	for i, line := range strings.Fields(body(http.Get(site + "/sample.csv"))) {
		if (i+1)%every == 0 {
			fmt.Fprintln(file, line)
		}
	}
	form.Close()
	page := body(http.Post(site+"/imports", form.FormDataContentType(), &upload))
	for deadline := time.Now().Add(15 * time.Minute); !strings.Contains(page, "We have mailed you"); time.Sleep(2 * time.Second) {
		if !strings.Contains(page, fmt.Sprintf(`max="%d"`, rows)) || time.Now().After(deadline) {
			t.Fatalf("the progress page is:\n%s", page)
		}
		page = body(http.Get(site + "/imports/1"))
	}
	poll.Until(t, "the report", func() bool { return len(mails) > 0 })
	want := fmt.Sprintf("To: ada@example.com\nSubject: products.csv: %d imported, 12 failed\n\n", rows-12)
	for sku := 4000; sku < 50_000; sku += 4000 {
		want += fmt.Sprintf("line %d (SKU-%d): unknown category \"garden\"\n", sku/every, sku)
	}
	if got := <-mails; got != want {
		t.Errorf("the report is\n%s\nwant\n%s", got, want)
	}

	body(http.PostForm(site+"/categories", url.Values{"name": {"garden"}}))
	operator := must(open(ctx, address, waybill.NewRegistry("")))
	defer operator.close()
	if retried := must(retriedOnly(ops.Retry(ctx, operator.store, store.Filter{Batch: 1}, ops.Action{By: "operator"}))); retried != 12 {
		t.Errorf("retried %d deliveries, want 12", retried)
	}
	poll.Until(t, "all products", func() bool {
		var products int
		return operator.db.QueryRowContext(ctx, "SELECT count(*) FROM products").Scan(&products) == nil && products == rows
	})
	if len(mails) > 0 {
		t.Errorf("a second report was sent:\n%s", <-mails)
	}
}

func TestFileWithARepeatedSKUIsRefused(t *testing.T) {
	var upload bytes.Buffer
	form := multipart.NewWriter(&upload)
	fmt.Fprint(must(form.CreateFormFile("file", "products.csv")), "A,books\nB,books\nA,garden\n")
	form.Close()
	request := httptest.NewRequest(http.MethodPost, "/imports", &upload)
	request.Header.Set("Content-Type", form.FormDataContentType())
	if _, rows, err := readUpload(request); !strings.Contains(fmt.Sprint(err), "lines 1 and 3") {
		t.Errorf("got %d rows and the error %v", len(rows), err)
	}
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
