package stored

import (
	"errors"
	"slices"
	"strings"
)

// The values of store.Filter.State. They divide the owed deliveries as the command status does.
const (
	Waiting   = "waiting"
	Scheduled = "scheduled"
	Retrying  = "retrying"
	Unplanned = "unplanned"
	Owed      = "owed"
)

var (
	states = []string{Retrying, Waiting, Scheduled, Unplanned, Owed}
	// StatusWords are the statuses and the states. Each flag or search that takes a status accepts all of them.
	StatusWords = slices.Concat([]string{"pending", "queued", "running", "succeeded", "failed", "cancelled"}, states)
)

// ParseStatus reads one of StatusWords in any case, and returns it as either a status or a state.
func ParseStatus(word string) (status, state string, err error) {
	switch word = strings.ToLower(word); {
	case slices.Contains(states, word):
		return "", word, nil
	case slices.Contains(StatusWords, word):
		return word, "", nil
	}
	return "", "", errors.New("use one of " + strings.Join(StatusWords, ", "))
}
