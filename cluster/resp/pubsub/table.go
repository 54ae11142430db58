package pubsub

import (
	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// Kind is the kind of a topic. The numbers are those of pubsub.proto.
type Kind uint8

const (
	AnyKind Kind = 0 // in a loss, all topics of a namespace
	Channel Kind = 1
	Pattern Kind = 2 // all channels that match a glob-style pattern
	Shard   Kind = 3 // a shard channel, which no pattern matches
	// Changes has one topic in each namespace, without a name: the keys that change. A message without a
	// payload says that any key may have changed. If messages are lost, the subscribers get such a one.
	Changes Kind = 4
	// Replicas has one topic in each namespace, without a name and without messages. Its subscribers
	// are the replicas of Redis that follow the namespace.
	Replicas Kind = 5
)

// Topic is what a client can subscribe to.
type Topic struct {
	Namespace string
	Kind      Kind
	Name      string
}

func wireTopic(namespace string, kind Kind, name []byte) *pubsubpb.Topic {
	return &pubsubpb.Topic{Namespace: namespace, Kind: uint32(kind), Name: name}
}

func topicOf(t *pubsubpb.Topic) Topic {
	return Topic{t.GetNamespace(), Kind(t.GetKind()), string(t.GetName())}
}

// table holds a value for each topic.
type table[T any] struct {
	changes  int                     // number of topics of the kind Changes
	named    map[Topic]T             // all but patterns
	patterns map[string]map[string]T // by namespace and pattern
}

func newTable[T any]() table[T] {
	return table[T]{named: make(map[Topic]T), patterns: make(map[string]map[string]T)}
}

func (t *table[T]) get(at Topic) T {
	if at.Kind == Pattern {
		return t.patterns[at.Namespace][at.Name]
	}
	return t.named[at]
}

func (t *table[T]) set(at Topic, value T) {
	if at.Kind != Pattern {
		if _, had := t.named[at]; !had && at.Kind == Changes {
			t.changes++
		}
		t.named[at] = value
		return
	}
	of := t.patterns[at.Namespace]
	if of == nil {
		of = make(map[string]T)
		t.patterns[at.Namespace] = of
	}
	of[at.Name] = value
}

func (t *table[T]) remove(at Topic) {
	if at.Kind != Pattern {
		if _, had := t.named[at]; had && at.Kind == Changes {
			t.changes--
		}
		delete(t.named, at)
		return
	}
	delete(t.patterns[at.Namespace], at.Name)
	if len(t.patterns[at.Namespace]) == 0 {
		delete(t.patterns, at.Namespace)
	}
}

// matching visits the topics of a message: first its channel, then the patterns.
func (t *table[T]) matching(m *Message, visit func(value T)) {
	m.Matched, m.Pattern = Channel, ""
	if value, ok := t.named[Topic{m.Namespace, m.Kind, string(m.Channel)}]; ok {
		visit(value)
	}
	if m.Kind != Channel {
		return
	}
	m.Matched = Pattern
	for pattern, value := range t.patterns[m.Namespace] {
		if glob.Match([]byte(pattern), m.Channel) {
			m.Pattern = pattern
			visit(value)
		}
	}
}

// each visits all topics.
func (t *table[T]) each(visit func(Topic)) {
	for at := range t.named {
		visit(at)
	}
	for namespace, patterns := range t.patterns {
		for pattern := range patterns {
			visit(Topic{namespace, Pattern, pattern})
		}
	}
}
