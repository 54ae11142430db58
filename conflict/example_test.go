package conflict_test

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// Two clusters have set the same key, and neither knew the other's write. Both keep the later value.
func Example() {
	names := event.Names{1: "dc-a", 2: "dc-b"}
	set := func(value string, v event.Version) *event.Mutation {
		return &event.Mutation{
			Op: event.OpSet, Type: event.TypeString, Key: []byte("colour"), Value: []byte(value),
			Version: v, Floor: v, ExpiryVersion: v,
		}
	}
	receive := func(own, incoming *event.Mutation) {
		env := conflict.Env{Names: names, Self: own.Version.Cluster, Policy: conflict.PolicyDefault}
		stored := conflict.Stored{Exists: true, Meta: conflict.HeadOf(own)}
		var d conflict.Decision
		conflict.Decide(&d, &env, &stored, incoming)
		fmt.Printf("%s has %s, receives %s: %s\n", names.ID(env.Self), own.Value, incoming.Value, d.Action)
	}
	red, blue := set("red", event.Version{Time: 100, Cluster: 1}), set("blue", event.Version{Time: 200, Cluster: 2})
	receive(red, blue)
	receive(blue, red)
	// Output:
	// dc-a has red, receives blue: overwrite
	// dc-b has blue, receives red: ignore
}
