// Package port reports how GORM behaves on an SQLite file. The programs in its folders open that file with different
// drivers, each in its own process, so that a test can compare a shop before and after its port to Waybill.
package port

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"time"
	_ "time/tzdata" // for TZ on a machine without zones

	"github.com/google/uuid"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// Config returns the shop's settings.
func Config() *gorm.Config { return &gorm.Config{TranslateError: true, Logger: logger.Discard} }

// Must ends the program after an error.
func Must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// sample has a field of each common type.
type sample struct {
	ID                                              int64
	UTC, Local, Offset, Monotonic, Nanos, ZeroTime  time.Time
	TimePointer, NilTime                            *time.Time
	NullTime, NoTime                                sql.NullTime
	DeletedAt                                       gorm.DeletedAt
	Seconds                                         int64 `gorm:"serializer:unixtime;type:datetime"`
	NullString, NoString                            sql.NullString
	NullInt                                         sql.NullInt64
	NullBool                                        sql.NullBool
	NullFloat                                       sql.NullFloat64
	True, False                                     bool
	Int8                                            int8
	MinInt                                          int64
	Uint                                            uint64
	Float32                                         float32
	Float, WholeFloat, Infinity                     float64
	Text, EmptyText, TextWithNUL, InvalidText, Date string
	TextPointer, NilText                            *string
	Bytes, EmptyBytes, NilBytes                     []byte
	JSON                                            map[string]any `gorm:"serializer:json"`
	Duration                                        time.Duration
	UUID                                            uuid.UUID `gorm:"uniqueIndex"`
}

func newSample(id int64) *sample {
	at := time.Date(2026, 12, 29, 9, 5, 2, 1e7, time.UTC)
	now := time.Now()
	return &sample{
		ID: id, UTC: at, Local: at.Local(), Offset: at.In(time.FixedZone("", -12600)),
		Monotonic: now.Add(at.Sub(now)), Nanos: at.Add(123), TimePointer: &at,
		NullTime: sql.NullTime{Time: at, Valid: true}, DeletedAt: gorm.DeletedAt{Time: at, Valid: true}, Seconds: at.Unix(),
		NullString: sql.NullString{Valid: true}, NullInt: sql.NullInt64{Int64: 7, Valid: true},
		NullBool: sql.NullBool{Bool: true, Valid: true}, NullFloat: sql.NullFloat64{Float64: 0.1, Valid: true},
		True: true, Int8: -8, MinInt: math.MinInt64, Uint: math.MaxInt64,
		Float32: 0.1, Float: 0.1, WholeFloat: 3, Infinity: math.Inf(1),
		Text: "it's ü", TextWithNUL: "a\x00b", InvalidText: "\xff", Date: "2026-12-29", TextPointer: new("text"),
		Bytes: []byte{0, 255}, EmptyBytes: []byte{}, JSON: map[string]any{"a": []int{1}},
		Duration: 90 * time.Second, UUID: uuid.UUID{15: byte(id)},
	}
}

// Customer and Order have a foreign key.
type (
	Customer struct {
		ID     int64
		Orders []Order `gorm:"constraint:OnDelete:CASCADE"`
	}
	Order struct{ ID, CustomerID int64 }
)

// Report prints what a user can observe, as a JSON object. It migrates the file and adds rows to it.
func Report(db *gorm.DB) {
	seen := map[string]string{}
	query := func(statement string, args ...any) (text string) {
		check(db.Raw(statement, args...).Row().Scan(&text))
		return text
	}
	check(db.AutoMigrate(&sample{}, &Customer{}, &Order{}))
	seen["tables"] = query(`SELECT group_concat(sql, ';' ORDER BY name) FROM sqlite_schema
		WHERE tbl_name IN ('samples', 'customers', 'orders')`)

	var id int64
	check(db.Raw(`SELECT count(*) + 1 FROM samples`).Scan(&id).Error)
	written := newSample(id)
	check(db.Create(written).Error)
	var first, last sample // an earlier process has written the first row
	check(errors.Join(db.Unscoped().First(&first).Error, db.Unscoped().Last(&last).Error))
	for field := range reflect.TypeFor[sample]().Fields() {
		column := `"` + db.NamingStrategy.ColumnName("", field.Name) + `"`
		// The raw value is needed too, because quote ends a text at a NUL, and its digits depend on SQLite's version.
		const stored = `SELECT typeof(%s), iif(typeof(%[1]s) = 'real', '', quote(%[1]s)), +%[1]s FROM samples WHERE id = ?`
		var kind, quoted, raw any
		check(db.Raw(fmt.Sprintf(stored, column), id).Row().Scan(&kind, &quoted, &raw))
		seen["stored "+field.Name] = fmt.Sprintf("%s %s %x", kind, quoted, raw)
		for _, row := range []sample{first, last} {
			value := reflect.ValueOf(row).FieldByName(field.Name).Interface()
			seen["read "+field.Name] += show(value) + ";"
			if at, ok := value.(time.Time); ok {
				seen["locations"] += at.Location().String() + ";"
			}
		}
	}
	seen["rows of a day"] = query(`SELECT count(*) FROM samples WHERE date(monotonic) = '2026-12-29'`)
	seen["rows of a time"] = query(`SELECT count(*) FROM samples WHERE utc = ?`, written.UTC)
	var number time.Time
	check(db.Exec(`UPDATE samples SET no_time = 1798535102 WHERE id = ?`, id).Error)
	err := db.Raw(`SELECT no_time FROM samples WHERE id = ?`, id).Row().Scan(&number)
	seen["number in a column of times"] = fmt.Sprint(err == nil)
	check(db.Exec(`UPDATE samples SET no_time = NULL`).Error)

	for _, pragma := range []string{"foreign_keys", "journal_mode", "busy_timeout", "synchronous"} {
		seen[pragma] = query("PRAGMA " + pragma)
	}
	seen["same primary key"] = fmt.Sprint(db.Create(written).Error)
	written.ID = 0
	seen["same unique key"] = fmt.Sprint(db.Create(written).Error)
	seen["missing parent"] = fmt.Sprint(db.Create(&Order{CustomerID: 404}).Error)
	seen["write beside a transaction"] = fmt.Sprint(canWriteBesideTransaction(Must(db.DB())))
	check(json.NewEncoder(os.Stdout).Encode(seen))
}

// show omits the names of zones and the addresses in pointers.
func show(value any) string {
	if text, err := json.Marshal(value); err == nil && reflect.TypeOf(value).Kind() != reflect.String {
		return string(text)
	}
	return fmt.Sprintf("%#v", value)
}

// canWriteBesideTransaction reports whether a transaction that has not written yet lets others write.
func canWriteBesideTransaction(pool *sql.DB) bool {
	defer Must(pool.Begin()).Rollback()
	other := Must(pool.Conn(context.Background()))
	defer other.Close()
	_, err := other.ExecContext(context.Background(), `PRAGMA busy_timeout = 0; INSERT INTO customers DEFAULT VALUES`)
	return err == nil
}
