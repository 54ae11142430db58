package restore

import (
	"context"

	"github.com/zankv/zankv/cdc/base/wait"
)

// pacesPerSecond is how often a limited throughput is checked.
const pacesPerSecond = 20

// pace limits the keys per second.
type pace struct {
	rate    wait.Rate
	allowed int64 // keys that need no wait
}

// newPace returns a pace. 0 means no limit.
func newPace(keysPerSecond int64) *pace { return &pace{rate: wait.Rate{PerSecond: keysPerSecond}} }

// pay returns when the next key is due. Before a wait, it sends the commands that the connections hold.
func (p *pace) pay(ctx context.Context, conns []*conn) error {
	if p.rate.PerSecond <= 0 {
		return ctx.Err()
	}
	if p.allowed == 0 {
		for _, c := range conns {
			c.flush()
		}
		p.allowed = max(1, p.rate.PerSecond/pacesPerSecond)
		if err := p.rate.Pay(ctx, p.allowed); err != nil {
			return err
		}
	}
	p.allowed--
	return nil
}
