package changefeed

import (
	"net/url"
	"slices"
)

// SinkKind has the facts about a kind of sink for programs that don't link its driver, such as the
// tools and the placement driver. The zero value of each fact is right for a message broker.
type SinkKind struct {
	// Schemes begin its URIs. Form shows a URI in help texts; it is "" if users define no such sink.
	Schemes []string
	Form    string
	// Name is a noun for people, and Destination one for the thing that the URI's path names.
	Name, Destination string
	// ManyNamespaces says that one destination keeps several namespaces apart, by a directory for
	// each or by the namespace in each line.
	ManyNamespaces bool
	// Archive and Link say that it takes the log itself: as files, or into another cluster.
	Archive, Link bool
}

// sinkKinds has a row for each driver. registry.Register refuses a driver without one. The help
// of --sink-uri ends with another cluster.
var sinkKinds = []SinkKind{
	{Schemes: []string{"kafka"}, Form: "kafka://broker:9092/TOPIC", Name: "Kafka topic", Destination: "topic"},
	{Schemes: []string{"file"}, Form: "file:///directory", Name: "archive", ManyNamespaces: true, Archive: true},
	{Schemes: []string{"s3"}, Form: "s3://BUCKET/PREFIX", Name: "S3 bucket", ManyNamespaces: true, Archive: true},
	{Schemes: []string{"redis", "rediss"}, Form: "redis://HOST/STREAM", Name: "Redis stream", Destination: "stream"},
	{Schemes: []string{"nats"}, Form: "nats://HOST/SUBJECT", Name: "NATS subject", Destination: "subject"},
	{Schemes: []string{"http", "https"}, Form: "https://HOST/PATH", Name: "webhook", ManyNamespaces: true},
	{Schemes: []string{ToKafka, FromKafka}, Name: "link through Kafka", ManyNamespaces: true, Link: true},
	{Schemes: []string{"zankv"}, Form: "zankv://HOST:GRPC[,…]", Name: "cluster", ManyNamespaces: true, Link: true},
}

// SinkKindOf returns the kind of sink with a scheme, or the zero SinkKind.
func SinkKindOf(scheme string) SinkKind {
	for _, kind := range sinkKinds {
		if slices.Contains(kind.Schemes, scheme) {
			return kind
		}
	}
	return SinkKind{}
}

// SinkForms returns the Form of each kind of sink that users define.
func SinkForms() (all []string) {
	for _, kind := range sinkKinds {
		if kind.Form != "" {
			all = append(all, kind.Form)
		}
	}
	return all
}

// IsArchive reports whether the sink keeps the log as files. A bucket with a format has tables instead.
func (s *Spec) IsArchive() bool {
	u, err := url.Parse(s.SinkURI)
	return SinkKindOf(s.scheme()).Archive && (err != nil || u.Scheme != "s3" || !u.Query().Has("format"))
}
