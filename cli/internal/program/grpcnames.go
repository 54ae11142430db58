package program

import (
	"time"

	"google.golang.org/grpc/resolver/dns"
)

// init lets gRPC look a name up again soon after a connection has ended. By default it keeps the address for half a
// minute, even if that leads to another process. Only an init function may change this, and only for the process.
func init() { dns.SetMinResolutionInterval(time.Second) }
