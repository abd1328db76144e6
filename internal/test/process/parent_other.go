//go:build !linux

package process

import "syscall"

// endWithParent does nothing, because only Linux can kill a program with its parent.
func endWithParent(*syscall.SysProcAttr) {}
