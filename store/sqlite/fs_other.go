//go:build !linux

package sqlite

import "github.com/waybill-go/waybill/internal/storage/port"

// checkFileSystem does not recognise network file systems on this platform.
func checkFileSystem(string) error { return nil }

// lockSession takes no lock on this platform.
func lockSession(string) (session port.Session, unlock func()) { return session, func() {} }

func endedSessions(string, []int64) port.Ended { return port.Ended{} }
