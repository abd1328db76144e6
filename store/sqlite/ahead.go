package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/ahead"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// selection describes the rows of one kind of claim. ?1 is the time, ?2 the receivers and ?3 the limit.
type selection struct{ index, condition string }

func (s selection) oldestSQL(columns string) string {
	return `
SELECT ` + columns + ` FROM waybill_delivery INDEXED BY ` + s.index + `
 WHERE ` + s.condition + ` AND receiver IN (SELECT value FROM json_each(?2))
 ORDER BY available_at, id LIMIT ?3`
}

// listedSQL reads the row with the id ?3.
func (s selection) listedSQL(columns string) string {
	return `SELECT ` + columns + ` FROM waybill_delivery WHERE id = ?3 AND ` + s.condition
}

// readAhead returns the rows for a claim: see package ahead. args are the parameters from ?4 on.
func readAhead[T any](
	s *step, request store.ClaimRequest, rows selection, columns string, read func(scan.Row, *T) error, receiver func(T) string, args ...any,
) (all []T, err error) {
	keep, err := s.db.lists.Claim(request, ahead.Rows{
		Search: func(n int) ([]int64, error) {
			args := append([]any{s.now, jsonArray(request.Receivers), n}, args...)
			return collect(s.ctx, s, scan.One[int64], s.db.sql(rows.oldestSQL("id")), args...)
		},
		Claim: func(listed []int64, n int) (ids []int64, err error) {
			text := rows.listedSQL(columns)
			for ; len(listed) > 0 && len(ids) < n; listed = listed[1:] {
				statement, err := s.prepare(text)
				if err != nil {
					return nil, err
				}
				var row T
				switch err := read(statement.QueryRowContext(context.WithoutCancel(s.ctx), append([]any{s.now, nil, listed[0]}, args...)...), &row); {
				case errors.Is(err, sql.ErrNoRows):
				case err != nil:
					return nil, err
				case slices.Contains(request.Receivers, receiver(row)):
					all, ids = append(all, row), append(ids, listed[0])
				}
			}
			return ids, nil
		},
	})
	if err == nil && s.db.bound == nil { // if the commit fails, these rows wait for the next search
		keep()
	}
	return all, err
}
