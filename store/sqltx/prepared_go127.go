//go:build go1.27

package sqltx

import "database/sql/driver"

var _ driver.RowsColumnScanner = (*forwardedRows)(nil)

// ScanColumn lets the real driver scan straight into the program's variables, as pgx does for arrays. It is called for
// each column in turn, whereas the real rows can only scan them all at once.
func (r *forwardedRows) ScanColumn(_ driver.ScanContext, index int, into any) error {
	if r.into[index] = into; index < len(r.into)-1 {
		return nil
	}
	return r.Scan(r.into...)
}
