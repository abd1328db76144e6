//go:build !linux

package sqlite

// checkFileSystem does not recognise network file systems on this platform.
func checkFileSystem(string) error { return nil }

// lockSession takes no lock on this platform.
func lockSession(string) (session int64, unlock func()) { return 0, func() {} }

func endedSessions(string, []int64) []int64 { return nil }
