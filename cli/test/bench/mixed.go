package bench

import (
	"context"
	"math"
)

// The loads of the mixed measurement.
var readers, writersBeside = load{"GET", 50, 1}, load{"SET", 8, 1}

// mixed measures reads while other clients write all the time.
func (r *redisRoute) mixed() Measurement {
	name := r.name + ".mixed"
	return Measurement{Name: name, Turn: turnMixed, Run: func(ctx context.Context) (Samples, error) {
		n, err := r.requests(ctx, readers, r.o.Each/2)
		if err != nil {
			return nil, err
		}
		writing, stop := context.WithCancel(ctx)
		defer stop()
		ended := make(chan error, 1)
		go func() {
			_, _, err := r.tryRun(writing, writersBeside, math.MaxInt32/2)
			if writing.Err() != nil {
				err = nil
			}
			ended <- err
		}()
		rps, _, err := r.tryRun(ctx, readers, n)
		stop()
		if failed := <-ended; err == nil {
			err = failed
		}
		return Samples{name + ".rps": rps}, err
	}}
}
