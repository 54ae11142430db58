package sentinel

import (
	"net"
	"strconv"
)

// event is a message for subscribers.
type event struct{ channel, message string }

// history turns a series of masters into the events that each of Redis's Sentinels publishes in a failover.
// Libraries listen to different ones: most to +switch-master, but node-redis only to the others.
type history struct {
	last  string // the last master that was known
	down  bool   // it was reported as down
	epoch int64  // counts the moves
}

// advance returns the events for the current master, which is "" if none is known.
func (h *history) advance(name, master string) (events []event) {
	if h.last == "" { // subscribers may have missed a move while this node was down
		if h.last = master; master == "" {
			return nil
		}
		return []event{{"-sdown", h.describe(name)}, switched(name, master, master)}
	}
	if master != h.last && !h.down {
		events = []event{{"+sdown", h.describe(name)}, {"+odown", h.describe(name) + " #quorum 1/1"}}
	}
	switch {
	case master == h.last && h.down:
		events = []event{{"-sdown", h.describe(name)}, {"-odown", h.describe(name)}}
	case master != h.last && master != "":
		h.epoch++
		former := "slave " + h.last + " " + spaced(h.last) + " @ " + name + " " + spaced(master)
		events = append(events, event{"+new-epoch", strconv.FormatInt(h.epoch, 10)}, switched(name, h.last, master),
			event{"+slave", former}, event{"+sdown", former})
		h.last = master
	}
	h.down = master == ""
	return events
}

func (h *history) describe(name string) string { return "master " + name + " " + spaced(h.last) }

func switched(name, from, to string) event {
	return event{"+switch-master", name + " " + spaced(from) + " " + spaced(to)}
}

// spaced returns "host port".
func spaced(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return host + " " + port
}
