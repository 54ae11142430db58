package kafka

import "context"

// CheckAddPartitions returns the error that AddPartitions would return. It changes nothing.
func (c *RawClient) CheckAddPartitions(ctx context.Context, topic string, partitions uint32) error {
	return c.cluster.addPartitions(ctx, c.config, topic, partitions, true)
}
