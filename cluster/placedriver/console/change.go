package console

import (
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// change is the data of the template "change": one mutation of the change stream.
type change struct {
	Namespace, Position string
	Partition           uint32
	At                  time.Time
	Op, Type, Command   string
	// Key is cut, and no link, if it is long or only the start of a range.
	Key    string
	Linked bool
	Effect string
	Origin string // the cluster that made the change, if it is another one
}

// longestLink bounds the keys that are links to their histories.
const longestLink = 1024

func changeOf(item *feed.Item, m *event.Mutation) change {
	c := change{
		Namespace: item.Stamp.Namespace, Partition: item.Stamp.Partition, Position: item.Stamp.Position.String(),
		At: time.Unix(0, item.Event.Time), Op: m.Op.String(), Type: m.Type.String(), Command: m.Command,
		Key: string(m.Key), Linked: m.Op != event.OpRange && len(m.Key) <= longestLink,
		Effect: strings.TrimPrefix(string(event.AppendEffectTextWith(nil, m, jsonText)), "=  "),
	}
	if !c.Linked {
		c.Key = text(c.Key)
	}
	if m.Origin != nil {
		c.Origin = item.Names.ID(m.Origin.Cluster)
	}
	return c
}

// feedOf says how to read a partition of the visit's namespace.
func (c *Console) feedOf(v *visit, nodes []string, partition uint32, from feed.From) feed.Config {
	return feed.Config{
		Nodes: nodes, Namespace: v.ns.Name, Partition: partition, From: from, Stale: true, GiveUp: askWithin,
		Dial: c.dialOptions(),
	}
}
