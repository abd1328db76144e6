//go:build unix

package asynq

import (
	"os"
	"os/signal"
	"syscall"
)

func notifyQuietStop(c chan<- os.Signal) { signal.Notify(c, syscall.SIGTSTP) }
