package event_test

import (
	"fmt"
	"log"

	"github.com/zankv/zankv/cdc/event"
)

// A change becomes a line of JSON, as in Kafka or an archive, and a Parser reads it back.
func Example() {
	const now = 1795341600e9
	names, version := event.Names{1: "dc-a"}, event.Version{Time: now, Cluster: 1}
	ev := event.Event{Time: now, Mutations: []event.Mutation{{
		Op: event.OpSet, Type: event.TypeString, Key: []byte("users:42"), Value: []byte("Ada"),
		Version: version, Command: "set",
	}}}
	stamp := event.Stamp{Cluster: "dc-a", Namespace: "default", Position: event.Position{Term: 2, Index: 7}}
	text := event.AppendJSON(nil, &stamp, &ev, 0, names)

	var parser event.Parser
	var line event.Line
	if err := parser.Parse(text, &line); err != nil {
		log.Fatal(err)
	}
	m := &line.Mutation
	fmt.Printf("%s %s %s = %s by %s\n", line.Stamp.Position, m.Op, m.Key, m.Value, parser.Names.ID(m.Version.Cluster))
	// Output: 2-7 set users:42 = Ada by dc-a
}
