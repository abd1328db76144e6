//go:build !unix

package asynq

import "os"

func notifyQuietStop(chan<- os.Signal) {}
