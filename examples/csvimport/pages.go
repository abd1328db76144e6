package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/web"
)

func (s *shop) routes() (http.Handler, error) {
	// This example only listens on localhost. A real shop checks who is logged in, here and on the customer's pages.
	dashboard, err := web.New(web.Config{Store: s.store, Who: func(*http.Request) (web.User, bool) {
		return web.User{Name: "operator", Role: web.Operate, Payloads: true}, true
	}})
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, homePage) })
	mux.HandleFunc("GET /sample.csv", sample)
	mux.HandleFunc("POST /imports", s.upload)
	mux.HandleFunc("GET /imports/{id}", s.progress)
	mux.HandleFunc("POST /categories", s.addCategory)
	mux.Handle("/waybill/", http.StripPrefix("/waybill", dashboard))
	return mux, nil
}

const homePage = `<!doctype html><title>Import products</title>
<h1>Import products</h1>
<form action="/imports" method="post" enctype="multipart/form-data">
<p><label>File, such as <a href="/sample.csv">this sample</a> <input type="file" name="file" required></label>
<p><label>Send the report to <input type="email" name="email" required></label> <button>Upload</button>
</form>
<h2>For the operator</h2>
<form action="/categories" method="post"><label>New category <input name="name" required></label> <button>Add</button></form>
<p><a href="/waybill/batches">Open the dashboard</a>`

// sample writes 50,000 products, 12 of them in a category that the shop doesn't have yet.
func sample(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/csv")
	for line := 1; line <= 50_000; line++ {
		category := "books"
		if line%4000 == 0 {
			category = "garden"
		}
		fmt.Fprintf(w, "SKU-%d,%s\n", line, category)
	}
}

func (s *shop) upload(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 10<<20)
	name, rows, err := readUpload(r)
	if err != nil {
		http.Error(w, "Upload a CSV file with a SKU and a category on each line: "+err.Error(), http.StatusBadRequest)
		return
	}
	id, err := s.startImport(r.Context(), name, r.FormValue("email"), rows)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.Redirect(w, r, fmt.Sprint("/imports/", id), http.StatusSeeOther)
}

func readUpload(r *http.Request) (name string, rows []any, err error) {
	file, header, err := r.FormFile("file")
	if err != nil {
		return "", nil, err
	}
	defer file.Close()
	reader := csv.NewReader(file)
	reader.FieldsPerRecord = 2
	records, err := reader.ReadAll()
	lineOf := map[string]int{}
	for i, record := range records {
		sku := strings.TrimPrefix(record[0], "\ufeff") // spreadsheets begin a file with this mark
		// Rows run in any order, so we couldn't tell which of two lines for the same product would win.
		if lineOf[sku] != 0 {
			return "", nil, fmt.Errorf("lines %d and %d have the same SKU", lineOf[sku], i+1)
		}
		lineOf[sku] = i + 1
		rows = append(rows, RowUploaded{Line: i + 1, SKU: sku, Category: record[1]})
	}
	return header.Filename, rows, err
}

var progressPage = template.Must(template.New("").Parse(`<!doctype html><title>{{.Name}}</title>
{{if .EndedAt.IsZero}}<meta http-equiv="refresh" content="2">{{end}}
<h1>{{.Name}}</h1>
<progress value="{{.Done}}" max="{{.Members}}"></progress>
<p>{{.Done}} of {{.Members}} rows are done, and {{.Failed}} have failed.
{{if .FiredID}}We have mailed you the report.{{end}}`))

func (s *shop) progress(w http.ResponseWriter, r *http.Request) {
	id, _ := strconv.ParseInt(r.PathValue("id"), 10, 64)
	found, _, err := ops.Batches(r.Context(), s.store, ops.BatchFilter{ID: id})
	if _, isUnknown := errors.AsType[*ops.NotFoundError](err); isUnknown || id == 0 {
		http.NotFound(w, r)
		return
	}
	if err == nil {
		err = progressPage.Execute(w, struct {
			ops.Batch
			Done int64
		}{found[0], found[0].Members - found[0].Owed})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s *shop) addCategory(w http.ResponseWriter, r *http.Request) {
	if _, err := s.db.ExecContext(r.Context(), s.sql.addCategory, r.FormValue("name")); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.Redirect(w, r, "/waybill/batches", http.StatusSeeOther)
}
