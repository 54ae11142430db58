package bench

import (
	"context"
	"fmt"
)

// fullSyncSection measures the first sync of Options.Keys small keys, and the syncers' memory.
func fullSyncSection(sites *farLine, broker *kafkaBroker) Section {
	shape := bulkShape{name: "fullsync", partitions: localPartitions, keys: sites.o.Keys, valueBytes: 16}
	throughKafka := func(ctx context.Context, s *farScene, from *bulkSource) (Samples, error) {
		return fullSync(ctx, s, from, fmt.Sprintf("kafka://%s/%s", broker.k.Addr(), s.name))
	}
	measure := func(ctx context.Context) (Samples, error) {
		source := &bulkSource{bulkShape: shape, build: build{o: sites.o}, sites: sites}
		defer source.end()
		all := Samples{}
		for _, way := range []bulkPath{{name: "direct", run: syncDirectly}, {name: "kafka", run: throughKafka}} {
			samples, err := source.play(ctx, way.run)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", way.name, err)
			}
			for tool, role := range map[string]string{"tool0.mib": "sender.mib", "tool1.mib": "consumer.mib"} {
				if mib, ok := samples[tool]; ok {
					samples[role] = mib
					delete(samples, tool)
				}
			}
			all.addBelow(shape.name+"."+way.name, samples)
		}
		return all, nil
	}
	return Section{
		Name: shape.name, About: "the first sync between two clusters of one node, directly and through Kafka",
		Systems:      []System{sites, broker},
		Measurements: []Measurement{{Name: shape.name, Turn: turnFullSync, Run: measure, Longer: shape.limit()}},
		Rows: []Row{
			{What: "through Kafka / directly, keys/s", Of: "fullsync.kafka.rps", Over: "fullsync.direct.rps"},
			{What: "peak memory of the direct syncer, MiB", Of: "fullsync.direct.sender.mib", AtMost: syncerMemory},
			{What: "peak memory of the producer, MiB", Of: "fullsync.kafka.sender.mib", AtMost: syncerMemory},
			{What: "peak memory of the consumer, MiB", Of: "fullsync.kafka.consumer.mib", AtMost: syncerMemory},
		},
	}
}
