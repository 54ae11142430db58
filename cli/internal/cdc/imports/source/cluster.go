package source

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/failure"
)

const slotCount = 16384

// Slots is a set of a Redis Cluster's slots: bit n%8 of byte n/8. nil stands for a server without slots.
type Slots []byte

// ParseSlots reads ranges as CLUSTER NODES lists them, such as "0-99 200". It ignores other words.
func ParseSlots(ranges string) Slots {
	if ranges == "" {
		return nil
	}
	s := make(Slots, slotCount/8)
	for word := range strings.FieldsSeq(ranges) {
		from, to, isRange := strings.Cut(word, "-")
		if !isRange {
			to = from
		}
		first, err := strconv.ParseUint(from, 10, 14)
		last, _ := strconv.ParseUint(to, 10, 14)
		for slot := first; err == nil && slot <= last; slot++ {
			s[slot/8] |= 1 << (slot % 8)
		}
	}
	return s
}

// Has reports whether a server has a slot.
func (s Slots) Has(slot uint16) bool { return s == nil || s[slot/8]&(1<<(slot%8)) != 0 }

// clusterNode is a line of CLUSTER NODES.
type clusterNode struct {
	id, address, masterID string
	myself, master        bool
	slots                 string // with those that migrate, in brackets
}

func askNodes(ctx context.Context, c *redis.Client) (all []clusterNode, err error) {
	text, err := c.ClusterNodes(ctx).Result()
	if err != nil {
		return nil, explain(c.Options().Addr, err)
	}
	for line := range strings.Lines(text) {
		const firstSlot = 8
		f := strings.Fields(line)
		if len(f) < firstSlot {
			continue
		}
		flags := strings.Split(f[2], ",")
		n := clusterNode{
			id: f[0], address: c.Options().Addr, masterID: f[3], slots: strings.Join(f[firstSlot:], " "),
			myself: slices.Contains(flags, "myself"), master: slices.Contains(flags, "master"),
		}
		address, _, _ := strings.Cut(f[1], "@")
		if colon := strings.LastIndexByte(address, ':'); !n.myself && colon >= 0 {
			n.address = net.JoinHostPort(address[:colon], address[colon+1:])
		}
		all = append(all, n)
	}
	return all, nil
}

// shardsOf returns the shards of a cluster, ordered by name.
func shardsOf(nodes []clusterNode) (all []Shard, err error) {
	ranges := ""
	for _, n := range nodes {
		if !n.master || n.slots == "" {
			continue
		}
		if strings.Contains(n.slots, "[") {
			return nil, SlotsMoved(n.address)
		}
		first, _, _ := strings.Cut(n.slots, " ")
		s := Shard{Name: "the master of slots " + first, Slots: n.slots, Addresses: []string{n.address}}
		for _, replica := range nodes {
			if replica.masterID == n.id {
				s.Addresses = append(s.Addresses, replica.address)
			}
		}
		all, ranges = append(all, s), ranges+" "+n.slots
	}
	if ranges == "" || slices.ContainsFunc(ParseSlots(ranges), func(b byte) bool { return b != 0xff }) {
		return nil, failure.New(failure.Refused, "see redis-cli --cluster check", "some slots of the source have no master")
	}
	slices.SortFunc(all, func(a, b Shard) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// ErrSlots is the cause in the errors of SlotsMoved.
var ErrSlots = errors.New("an import can't follow a migration of slots")

// SlotsMoved returns the error for a master that gains or loses slots.
func SlotsMoved(master string) error {
	return failure.New(failure.Refused, "let the migration end, run the import with --abort, and start it again",
		"%s gains or loses slots: %w", master, ErrSlots)
}
