package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
)

// RowUploaded is one line of a customer's file, and a member of that file's batch.
type RowUploaded struct {
	Line     int    `json:"line"`
	SKU      string `json:"sku"`
	Category string `json:"category"`
}

// ImportFinished is the completion event.
type ImportFinished struct {
	Email string `json:"email"`
}

type shop struct {
	database
	mail io.Writer // stands in for a mail server
}

func (s *shop) receivers() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[RowUploaded](reg, "import.row")
	waybill.Declare[ImportFinished](reg, "import.finished")
	// The rows have a lane of their own, so that a large import doesn't delay anyone's mail.
	waybill.On(reg, "import.save", s.saveRow, waybill.Options{Lane: "imports"})
	waybill.On(reg, "import.report", s.sendReport)
	return reg
}

// startImport fires all rows and starts their batch in one transaction, so a file is accepted whole or not at all.
func (s *shop) startImport(ctx context.Context, name, email string, rows []any) (id int64, err error) {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback() // does nothing after a commit
	ctx = waybill.WithTx(ctx, waybill.FromSQL(tx))
	var members []int64
	for some := range slices.Chunk(rows, 1000) { // each call has to finish within the store's timeout
		ids, err := s.store.FireAll(ctx, some...)
		if err != nil {
			return 0, err
		}
		members = append(members, ids...)
	}
	options := batch.Options{Name: name, Receivers: batch.Only("import.save")}
	if id, err = batch.Start(ctx, s.store, waybill.TxFrom(ctx), ImportFinished{email}, members, options); err != nil {
		return 0, err
	}
	return id, tx.Commit()
}

// saveRow is safe to repeat, as every receiver should be.
func (s *shop) saveRow(ctx context.Context, row RowUploaded) error {
	err := s.db.QueryRowContext(ctx, s.sql.findCategory, row.Category).Scan(new(string))
	if errors.Is(err, sql.ErrNoRows) {
		return waybill.Permanent(fmt.Errorf("unknown category %q", row.Category)) // another attempt wouldn't help
	}
	if err == nil {
		_, err = s.db.ExecContext(ctx, s.sql.saveProduct, row.SKU, row.Category)
	}
	return err
}

func (s *shop) sendReport(ctx context.Context, finished ImportFinished) error {
	result, _ := batch.ResultFrom(ctx)
	var mail strings.Builder
	fmt.Fprintf(&mail, "To: %s\nSubject: %s: %d imported, %d failed\n\n", finished.Email, result.Name, result.Succeeded, result.Failed)
	for failure, err := range batch.Failures(ctx, s.store, result.ID) {
		if err != nil {
			return err
		}
		var row RowUploaded
		if err := json.Unmarshal(failure.EventPayload, &row); err != nil {
			return err
		}
		fmt.Fprintf(&mail, "line %d (%s): %s\n", row.Line, row.SKU, failure.Error)
	}
	if result.Cancelled > 0 { // Failures doesn't list these, or the failures that an operator has dismissed
		fmt.Fprintf(&mail, "%d more lines were cancelled\n", result.Cancelled)
	}
	_, err := io.WriteString(s.mail, mail.String())
	return err
}
