// Package spellings is the table that every place which reads a value is tested with.
package spellings

import "time"

// Kind has the spellings of one kind of value.
type Kind[T comparable] struct {
	Right map[string]T
	Wrong map[string]string // with a part of the error
}

const day = 24 * time.Hour

// Durations are all above 0.
var Durations = Kind[time.Duration]{
	Right: map[string]time.Duration{
		"90s": 90 * time.Second, "1h30m": 90 * time.Minute, "1.5h": 90 * time.Minute, "10min": 10 * time.Minute, "2H": 2 * time.Hour,
		"3d": 3 * day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "1d-1h30m": 1350 * time.Minute, "2w": 14 * day,
		"2000 ms": 2 * time.Second, "68 s": 68 * time.Second, "10 min": 10 * time.Minute, "3 days": 3 * day, "900s (15m)": 15 * time.Minute,
		"1 hour and 5 Minutes": 65 * time.Minute, " 5s\r\n": 5 * time.Second, "5\u00a0min": 5 * time.Minute,
		"1 day 02:00:00": 26 * time.Hour, "1 day, 2:00:00": 26 * time.Hour, "1.02:00:00": 26 * time.Hour,
		"PT5M": 5 * time.Minute, "P1DT2H": 26 * time.Hour,
	},
	Wrong: map[string]string{
		"30": "the unit is missing", "6M": "minutes or months", "6 months": "180d", "P6M": "180d", "1y": "180d",
		"1,5h": "decimal point", "999999d": "too long", "1h30": "write", "soon": "write",
	},
}

// Moment is the time that most of Times mean.
var Moment = time.Date(2026, 3, 4, 9, 30, 0, 0, time.UTC)

// Times have a date.
var Times = Kind[time.Time]{
	Right: map[string]time.Time{
		"2026-03-04T09:30:00Z": Moment, "2026-03-04T10:30:00+01:00": Moment, "2026-03-04t09:30z": Moment, "20260304T093000Z": Moment,
		"2026-03-04 09:30": Moment, "2026-03-04 09:30:00 UTC": Moment, "2026-03-04 09:30 (UTC)": Moment, "2026/03/04 09:30:00\n": Moment,
		"2026-03-04":                            Moment.Truncate(day),
		"2026-03-04 09:30:00+00":                Moment, // psql
		"2026-03-04 06:00:00.25-03:30":          Moment.Add(time.Second / 4),
		"2026-03-04 10:30:00 +0100 CET":         Moment, // Go
		"2026-03-04T10:30+01:00[Europe/Berlin]": Moment, // Java
		"Wed Mar 04 2026 10:30:00 GMT+0100 (Central European Standard Time)": Moment, // JavaScript
		"Wed, 04 Mar 2026 09:30:00 GMT":                                      Moment, // HTTP
		"Wednesday, 04-Mar-26 09:30:00 GMT":                                  Moment,
		"Wed Mar  4 09:30:00 2026":                                           Moment,
		"Wed Mar  4 09:30:00 UTC 2026":                                       Moment, // date
		"Wed Mar 4 04:30:00 2026 -0500":                                      Moment, // git
		"Wednesday, March 4, 2026 9:30:00 AM":                                Moment, // PowerShell
		"March 4, 2026, 10:30 (UTC+01:00)":                                   Moment, // cloud consoles
		"Mar 4, 2026, 6:30:00\u202fPM GMT+9":                                 Moment,
	},
	Wrong: map[string]string{
		"03/04/2026": "day and month", "04.03.2026 09:30": "day and month", "2026-03-04 09:30 CST": "an offset",
		"2026-02-30": "no such day", "2026-03-04 25:00": "write", "2026-03-04 09:30+99": "write", "1772616600": "2026-12-", "noon": "write",
	},
}

// Rates are per second.
var Rates = Kind[float64]{
	Right: map[string]float64{
		"20": 20, "20/s": 20, "0.5/sec": 0.5, "120/m": 2, "1,200/min": 20, "7200 / h": 2, "86400/day": 1, "20 per second": 20, "5/10s": 0.5,
		"20 rows/s": 20,
	},
	Wrong: map[string]string{"1,5/s": "decimal point", "-1/s": "20/s", "5/0s": "20/s", "5/M": "20/s", "fast": "20/s"},
}

// Counts are whole numbers above 0.
var Counts = Kind[int]{
	Right: map[string]int{"20": 20, "+20": 20, "08": 8, "20\r\n": 20, "20.0": 20, "1,000": 1000, "1_000": 1000, "1\u202f000": 1000, "1e+03": 1000},
	Wrong: map[string]string{"1.000": "only digits", "1.5": "whole number", "1,5": "whole number", "many": "whole number", "1e30": "too large"},
}

// Shares are between 0 and 1.
var Shares = Kind[float64]{
	Right: map[string]float64{"0.99": 0.99, ".5": 0.5, "99%": 0.99, "99.9 %": 0.999},
	Wrong: map[string]string{"0,999": "decimal point", "most": "write a number"},
}

// Booleans have the words of Go, YAML and PostgreSQL.
var Booleans = Kind[bool]{
	Right: map[string]bool{
		"true": true, "True": true, "t": true, "YES": true, "on\r": true, "1": true, "false": false, "FALSE": false, "no": false, "Off": false, "0": false,
	},
	Wrong: map[string]string{"maybe": "true or false", "2": "true or false"},
}

// Headers are values of the header Token.
var Headers = Kind[string]{
	Right: map[string]string{
		"Token=a b": "a b", "Token: a b": "a b", "Token:a": "a", "Token: YQ==": "YQ==", "Token=YQ==": "YQ==", "Other=1, Token=a:b": "a:b",
	},
	Wrong: map[string]string{"Token": "NAME=VALUE", "=a": "NAME=VALUE"},
}
