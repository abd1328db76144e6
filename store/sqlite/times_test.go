package sqlite_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestSQLiteCanReadTheProgramsTimes(t *testing.T) {
	t.Parallel()
	const (
		ofGo     = "2026-12-29 09:05:02.01 +0100 CET"
		standard = "2026-12-29 09:05:02.01+01:00"
	)
	at := time.Date(2026, 12, 29, 9, 5, 2, 1e7, time.FixedZone("CET", 3600))
	bubble.Test(t, func(t *testing.T) {
		const want = standard + " on 2026-12-29"
		for _, path := range []string{":memory:", filepath.Join(t.TempDir(), "shop.db")} {
			db := sqlitetest.File(t, path, waybill.NewRegistry("shop")).DB()
			var stored string
			var read [3]time.Time
			if _, err := db.Exec(`CREATE TABLE times (own datetime, of_go datetime, standard datetime)`); err != nil {
				t.Fatal(err)
			}
			if _, err := db.Exec(`INSERT INTO times VALUES (?, ?, ?)`, at, ofGo, standard); err != nil {
				t.Fatal(err)
			}
			row := db.QueryRow(`SELECT own || ' on ' || ifnull(date(own), 'no day'), * FROM times`)
			if err := row.Scan(&stored, &read[0], &read[1], &read[2]); err != nil {
				t.Fatal(err)
			}
			if stored != want || !read[0].Equal(at) || !read[1].Equal(at) || !read[2].Equal(at) {
				t.Errorf("%s: stored %q, want %q; read %v", path, stored, want, read)
			}
		}
	})
}
