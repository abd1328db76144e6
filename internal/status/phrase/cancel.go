package phrase

// StillRunning says what happens next to the runs that a cancel has left, or has interrupted.
func StillRunning(interrupted bool) string {
	if !interrupted {
		return "a run that fails or loses its worker is tried again"
	}
	return "a run that hangs or has no worker is cancelled when its lease ends; " +
		"once its worker has been silent for 30 seconds, `bridge show delivery ID` has the command that ends the lease"
}

// KeyStaysInUse follows a cancel by a dedupe key.
const KeyStaysInUse = "the dedupe key stays in use until its event is deleted, so a new event with that key is dropped: " +
	"give the new one another key"
