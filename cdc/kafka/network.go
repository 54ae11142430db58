package kafka

import (
	"context"
	"net"
	"sync"

	"github.com/zankv/zankv/cdc/base/direct"
)

// firstNetwork returns a dial function that stays on the network of its first call's context. Later calls may
// come from pollers, which have contexts of their own.
func firstNetwork() func(ctx context.Context, network, addr string) (net.Conn, error) {
	var first sync.Once
	var dial direct.Dial
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		first.Do(func() { dial = direct.Network(ctx) })
		return dial(ctx, addr)
	}
}
