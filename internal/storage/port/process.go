package port

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// NewProcessID returns the id of a relay or worker: name, or host:pid if that is
// empty, and a random part. So a restarted process never matches the claims of its predecessor.
func NewProcessID(name string) string {
	if name == "" {
		host, err := os.Hostname()
		if err != nil || host == "" {
			host = "localhost"
		}
		name = fmt.Sprintf("%s:%d", host, os.Getpid())
	}
	var random [6]byte
	rand.Read(random[:])
	return stored.CleanText(name) + ":" + hex.EncodeToString(random[:])
}
