//go:build !linux

package dump

import "os"

// startWriteback does nothing: only Linux can write a range of a file without a wait.
func startWriteback(*os.File, int64, int64) {}
