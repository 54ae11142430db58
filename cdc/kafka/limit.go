package kafka

import (
	"context"
	"strconv"
)

// loweredLimit reads a topic's max.message.bytes after the broker has refused a record batch of size bytes.
// It returns false if the setting can't be read or doesn't explain the refusal: segment.bytes limits a
// batch too.
func (cl *cluster) loweredLimit(ctx context.Context, topic string, size int) (limit int, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	settings, err := cl.settings(ctx, topic)
	if err == nil {
		limit, err = strconv.Atoi(settings[configMaxMessage])
	}
	return limit, err == nil && limit < size
}

// lowerLimit makes MaxBytes fit a broker that has refused a record batch of size bytes.
func (t *RawTopic) lowerLimit(ctx context.Context, size int) {
	limit, ok := t.client.cluster.loweredLimit(ctx, t.name, size)
	if !ok {
		limit = size / 2
	}
	t.limit.Store(int64(max(limit, MinMessageBytes)))
}
