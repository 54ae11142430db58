package bench

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/kafka/kafkabench"
	"github.com/zankv/zankv/cli/test/processes"
)

// kafkaSection compares the Kafka sink alone with franz-go's producer, on a real broker.
func kafkaSection(broker *kafkaBroker) Section {
	return Section{
		Name: "kafka-sink", About: "the Kafka sink against franz-go's producer, same messages, acks=all", Systems: []System{broker},
		Measurements: []Measurement{{Name: "kafka.sink", Turn: turnKafka, Run: broker.sink}},
		Rows: []Row{
			{What: "messages of 128 bytes' values, /s", Of: "kafka.sink.ours.mps", Over: "kafka.sink.bare.mps", AtLeast: 0.7},
			{What: "the same, MB/s", Of: "kafka.sink.ours.mbps", Over: "kafka.sink.bare.mbps", AtLeast: 0.7},
		},
	}
}

// kafkaBroker is an Apache Kafka broker.
type kafkaBroker struct {
	o    *Options
	k    *processes.Kafka
	runs int
	far  *farLine // if it isn't nil, the broker runs at its second site
}

func (b *kafkaBroker) Name() string { return "Apache Kafka, 1 broker" }

// Check always succeeds. Start reports what is missing.
func (b *kafkaBroker) Check() error { return nil }

func (b *kafkaBroker) Version(context.Context) (string, error) {
	version, err := processes.KafkaVersion()
	return "Apache Kafka " + version, err
}

func (b *kafkaBroker) Start(ctx context.Context) (err error) {
	o := processes.KafkaOptions{Dir: b.o.Dir + "/kafka", LongLived: true}
	if b.far != nil {
		o.Dir, o.Site = o.Dir+"-far", b.far.line.Ends[1]
		// By default a broker fixes both at 100 KiB, which allows a far connection about 1 MiB/s.
		o.Properties = map[string]string{"socket.send.buffer.bytes": "-1", "socket.receive.buffer.bytes": "-1"}
	}
	b.k, err = processes.StartKafka(ctx, o)
	return err
}

func (b *kafkaBroker) Stop() {
	if b.k != nil {
		b.k.Kill()
	}
}

// sinkMessages is the number of messages that each side sends per second of Options.Each.
const sinkMessages = 150_000

func (b *kafkaBroker) sink(ctx context.Context) (Samples, error) {
	b.runs++
	r, err := kafkabench.Run(ctx, kafkabench.Options{Broker: b.k.Addr(), Prefix: fmt.Sprintf("sink-%d", b.runs),
		Compression: kafka.DefaultCompression, Messages: int(sinkMessages * b.o.Each.Seconds()), ValueBytes: len(value), Seed: uint64(b.runs)})
	if err != nil {
		return nil, err
	}
	return Samples{"kafka.sink.ours.mps": r.Sink.PerSecond(), "kafka.sink.bare.mps": r.Bare.PerSecond(),
		"kafka.sink.ours.mbps": r.Sink.MBPerSecond(), "kafka.sink.bare.mbps": r.Bare.MBPerSecond()}, nil
}
