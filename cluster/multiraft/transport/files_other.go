//go:build !linux

package transport

import (
	"io/fs"
	"os"
	"os/exec"
)

// hasOtherName reports whether a file may have more than one name.
func hasOtherName(fs.FileInfo) bool { return true }

// flush does nothing: the kernel decides when to write.
func flush(*os.File, int64) {}

func stopReadahead(*os.File) {}

// stepBack does nothing: only Linux has priorities of threads.
func stepBack() (resume func()) { return func() {} }

// setDeathSignal makes a program end with this process, whatever ends it. Only Linux can do that.
func setDeathSignal(*exec.Cmd) {}
