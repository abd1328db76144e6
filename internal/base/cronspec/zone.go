package cronspec

import (
	"errors"
	"fmt"
	"time"
)

// ErrNoZoneFiles is a problem of the machine, and not of the spec.
var ErrNoZoneFiles = errors.New(`this machine has no zone files, so install tzdata or import _ "time/tzdata"`)

// renamedZones has former names, each with its current one. Chrome still reports the former ones, which Debian 13 has
// moved to the optional package tzdata-legacy. Other browsers report the current ones, which old zone files don't have.
var renamedZones = map[string]string{
	"Africa/Asmera":         "Africa/Asmara",
	"America/Buenos_Aires":  "America/Argentina/Buenos_Aires",
	"America/Catamarca":     "America/Argentina/Catamarca",
	"America/Coral_Harbour": "America/Atikokan",
	"America/Cordoba":       "America/Argentina/Cordoba",
	"America/Godthab":       "America/Nuuk",
	"America/Indianapolis":  "America/Indiana/Indianapolis",
	"America/Jujuy":         "America/Argentina/Jujuy",
	"America/Louisville":    "America/Kentucky/Louisville",
	"America/Mendoza":       "America/Argentina/Mendoza",
	"Asia/Calcutta":         "Asia/Kolkata",
	"Asia/Katmandu":         "Asia/Kathmandu",
	"Asia/Rangoon":          "Asia/Yangon",
	"Asia/Saigon":           "Asia/Ho_Chi_Minh",
	"Atlantic/Faeroe":       "Atlantic/Faroe",
	"Europe/Kiev":           "Europe/Kyiv",
	"Pacific/Enderbury":     "Pacific/Kanton",
	"Pacific/Ponape":        "Pacific/Pohnpei",
	"Pacific/Truk":          "Pacific/Chuuk",
}

// loadLocation is a variable because a test can't hide the machine's zone files from Go.
var loadLocation = time.LoadLocation

func loadZone(name string) (*time.Location, error) {
	if name == "" || name == "Local" || name == "localtime" {
		return nil, errors.New("name the time zone, as in CRON_TZ=Europe/Berlin")
	}
	for _, name := range namesOf(name) {
		if zone, err := loadLocation(name); err == nil {
			return zone, nil
		}
	}
	if _, err := loadLocation("Europe/Berlin"); err != nil {
		return nil, fmt.Errorf("time zone %.60q is unknown: %w", name, ErrNoZoneFiles)
	}
	return nil, fmt.Errorf("time zone %.60q is unknown: use a name such as Europe/Berlin", name)
}

// namesOf returns the name of a zone, followed by its other name if it has one.
func namesOf(name string) []string {
	for former, current := range renamedZones {
		switch name {
		case former:
			return []string{name, current}
		case current:
			return []string{name, former}
		}
	}
	return []string{name}
}
