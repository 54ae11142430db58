package kafka

import (
	"context"
	"sync"
	"time"
)

// catalog is a sink's knowledge of its topics, shared by the writers of all partitions. The zero catalog is empty.
type catalog struct {
	mu     sync.Mutex
	topics map[string]catalogEntry
}

type catalogEntry struct {
	shape shape
	asked time.Time // when the lookup of shape began
	// learned is the limit of a record batch after a broker accepted less than its settings said; 0 if that never
	// happened.
	learned int
}

func (c *catalog) get(topic string) catalogEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topics[topic]
}

func (c *catalog) update(topic string, change func(*catalogEntry)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics == nil {
		c.topics = map[string]catalogEntry{}
	}
	e := c.topics[topic]
	change(&e)
	c.topics[topic] = e
}

// learn lowers a topic's limit after the broker refused a record batch that its settings allow.
func (c *catalog) learn(topic string, limit int) {
	c.update(topic, func(e *catalogEntry) { e.learned = limit })
}

// largestLimit returns the largest record batch that any known topic takes; 0 if none is known.
func (c *catalog) largestLimit() (limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.topics {
		limit = max(limit, e.shape.limit)
	}
	return limit
}

// remember records a lookup that began at asked, and returns the shape with the learned limit.
func (s *Sink) remember(topic string, found shape, asked time.Time) shape {
	s.catalog.update(topic, func(e *catalogEntry) {
		if e.learned != 0 {
			found.limit = min(found.limit, e.learned)
		}
		e.shape, e.asked = found, asked
	})
	return found
}

// lookUp returns a topic's shape as of since or later. It creates nothing: a missing topic gives errNoTopic.
func (s *Sink) lookUp(ctx context.Context, topic string, since time.Time, onRetry func(error)) (shape, error) {
	if e := s.catalog.get(topic); e.asked.After(since) {
		return e.shape, nil
	}
	existing, asked := *s.config, time.Now()
	existing.Create = false
	found, err := s.cluster.ensureTopic(ctx, &existing, topic, 1, 1, onRetry)
	if err != nil {
		return shape{}, err
	}
	return s.remember(topic, found, asked), nil
}
