package conflicts

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// Written has the times (ns) of the latest known writes of a key on both sides.
type Written struct{ Here, There int64 }

// Newest returns the side on which a key was written last. The conflict log knows the exact times
// of the writes that met. A later write is known only to the second, from the cluster that has it.
func Newest(ctx context.Context, key []byte, logged Written, here, there *redis.Client) (Side, error) {
	for _, side := range []struct {
		client *redis.Client
		last   *int64
	}{{here, &logged.Here}, {there, &logged.There}} {
		at, err := reader{side.client}.lastWritten(ctx, key)
		if err != nil {
			return 0, err
		}
		if !at.IsZero() {
			*side.last = max(*side.last, at.UnixNano())
		}
	}
	if logged.There > logged.Here {
		return There, nil
	}
	return Here, nil
}
