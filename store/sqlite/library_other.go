//go:build !unix

package sqlite

// countDescriptors finds nothing on Windows, where a lock belongs to its handle, so that libraries see each other's.
func countDescriptors(heldFile) int { return 0 }
