package admin

import (
	"fmt"
	"io"
	"net/http"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
)

const (
	defaultProfile = 30 * time.Second
	maxProfile     = time.Minute
)

// profile serves profiles for `go tool pprof`. It does not use package net/http/pprof,
// which registers its handlers globally and shows the command line with its passwords.
func profile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/octet-stream")
	name := r.PathValue("name")
	switch name {
	case "profile":
		record(w, r, pprof.StartCPUProfile, pprof.StopCPUProfile)
		return
	case "trace":
		record(w, r, trace.Start, trace.Stop)
		return
	}
	found := pprof.Lookup(name)
	if found == nil {
		http.Error(w, "there is no such profile: use profile, heap or goroutine", http.StatusNotFound)
		return
	}
	debug, _ := strconv.Atoi(r.FormValue("debug")) // 0 is the form for tools
	_ = found.WriteTo(w, debug)                    // fails only if the client has disconnected
}

func listProfiles(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "profile?seconds=30\ntrace?seconds=1")
	for _, found := range pprof.Profiles() {
		fmt.Fprintln(w, found.Name())
	}
}

// record records for ?seconds=30, or until the client disconnects.
func record(w http.ResponseWriter, r *http.Request, start func(io.Writer) error, stop func()) {
	length := defaultProfile
	if text := r.FormValue("seconds"); text != "" {
		var err error
		length, err = parse.Seconds(text)
		if err != nil || length <= 0 || length > maxProfile {
			http.Error(w, fmt.Sprintf("seconds must be more than 0 and at most %.0f", maxProfile.Seconds()),
				http.StatusBadRequest)
			return
		}
	}
	if err := start(w); err != nil { // another recording runs
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	defer stop()
	select {
	case <-time.After(length):
	case <-r.Context().Done():
	}
}
