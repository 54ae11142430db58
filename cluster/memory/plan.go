package memory

import (
	"cmp"
	"fmt"
	"strings"
)

// Least is the smallest bound that an operator may set.
const Least = 256 * mib

// Limit is a bound on the memory of a process, and where it comes from.
type Limit struct {
	Bytes  int64
	Source Source
}

// Source names the origin of a Limit.
type Source string

// The origins of a Limit.
const (
	Setting   Source = "memory_bytes"
	Container Source = "cgroup"
	Machine   Source = "machine"
)

// Settings holds what the operator has set. A size of 0 isn't set.
type Settings struct {
	// Bytes is the bound of the process.
	Bytes int64
	// Fixed holds the sizes of single parts.
	Fixed Parts
	// Event is the size of the largest change event.
	Event int64
	// Nodes is the number of nodes in the process; 0 means 1.
	Nodes int
}

const (
	// eventsInBound is how many events of the largest size a node's bound should hold. An event is copied
	// several times on its way, and the caches stay full meanwhile.
	eventsInBound = 16
	// Ample is the memory for each node from which all parts have their usual size.
	Ample = 4 * gib
)

// Plan divides the bound into parts. Without a bound in s it takes the system's limit. The warnings
// name settings that don't fit together, with which a node still starts.
func Plan(s Settings, system Limit) (p Parts, warnings []string, err error) {
	p = s.Fixed
	if p.Limit = system; s.Bytes != 0 {
		p.Limit = Limit{s.Bytes, Setting}
	}
	bound, nodes := p.Limit.Bytes, int64(max(s.Nodes, 1))
	if s.Bytes != 0 && s.Bytes < Least {
		return p, nil, fmt.Errorf("memory_bytes is %d: want at least %d", s.Bytes, Least)
	}
	if bound == 0 {
		return p.OrUsual(), []string{"the system doesn't say how much memory there is: set memory_bytes"}, nil
	}
	if s.Bytes > system.Bytes && system.Bytes != 0 {
		warnings = append(warnings, fmt.Sprintf("memory_bytes is %d, but the %s has only %d: lower it",
			s.Bytes, system.Source, system.Bytes))
	}
	keys, fixed, excess := p.fixed(nodes)
	if fixed > bound/4*3 {
		problem := fmt.Sprintf("%s: %d bytes are over three quarters of the memory, %d bytes (%s): "+
			"lower or remove these keys", strings.Join(keys, ", "), fixed, bound, p.Limit.Source)
		if s.Bytes != 0 {
			return p, nil, fmt.Errorf("%s, or raise memory_bytes", problem)
		}
		warnings = append(warnings, problem)
	}
	if each := bound / nodes; s.Event > each/eventsInBound {
		warnings = append(warnings, fmt.Sprintf("max_event_bytes is %d, but a node has only %d bytes of memory (%s), "+
			"so the largest commands may be refused or exceed it: give a node %d bytes, or lower max_event_bytes",
			s.Event, each, p.Limit.Source, eventsInBound*s.Event))
	}
	free := max(bound-excess, bound/4)
	p.derive(free, nodes)
	p.planLoans(s.Fixed, free, nodes)
	return p, warnings, nil
}

// fixed returns the keys of the parts that are set, their sum, and by how much they exceed their shares.
func (p *Parts) fixed(nodes int64) (keys []string, sum, excess int64) {
	for _, r := range rules {
		size := min(*r.size(p), 1<<50) // the sum must not overflow
		if size == 0 {
			continue
		}
		if !r.shared {
			size *= nodes
		}
		keys = append(keys, cmp.Or(r.key, "a part"))
		sum, excess = sum+size, excess+max(size-p.Limit.Bytes/128*r.share, 0)
	}
	return keys, sum, excess
}

// derive gives the parts that aren't set their shares of so many bytes.
func (p *Parts) derive(bytes, nodes int64) {
	// Indexes and filters grow with the data, and reads are fastest while all of them are in memory. So
	// they get half of the memory that the usual sizes don't need.
	if spare := bytes - nodes*Ample; p.Tables == 0 && spare > 0 {
		p.Tables = nodes*Ample/32 + spare/2
	}
	for _, r := range rules {
		size := bytes / 128 * r.share
		if !r.shared {
			size /= nodes
		}
		if !r.grows || p.Limit.Source != Setting {
			size = min(size, r.usual)
		}
		*r.size(p) = cmp.Or(*r.size(p), max(size, r.least))
	}
}

// Elements returns how many keys or elements of one command fit into the bound beside the caches, or
// most if that is less. Each takes up to 1.5 KiB while the command is evaluated and applied.
func (p Parts) Elements(most int) int {
	const element, others = 1536, 832 * mib
	if p.Limit.Bytes == 0 {
		return most
	}
	return int(min(int64(most), max((p.Limit.Bytes-others)/element, p.Limit.Bytes/8192)))
}
