//go:build !linux

package transport

import (
	"net"
	"time"
)

// setUserTimeout does nothing on this system: the write timeout detects a cut link.
func setUserTimeout(net.Conn, time.Duration) {}
