package phrase

import "github.com/waybill-go/waybill/internal/base/stored"

// Stopped says that a stop has interrupted a run of a receiver, and what to do about it.
func Stopped(receiver string) string {
	setting := "--drain (Drain in Go)"
	if stored.AsynqQueue(receiver) != "" {
		setting = "the Asynq server's ShutdownTimeout, which takes the place of --drain"
	}
	return "a worker's stop interrupted its previous run; if every deploy does that, split the job into shorter runs, " +
		"or raise " + setting
}
