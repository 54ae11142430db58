package conformance

import (
	"bytes"
	"flag"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// `make conformance` sets this flag.
var currentServer = flag.String("current", "", "path of a current redis-server or valkey-server, to use as the oracle")

// startOracle starts Debian's Redis, or the server of -current.
func startOracle(t *testing.T) (addr string) {
	if *currentServer == "" {
		return StartRedis(t)
	}
	return startRedis(t, *currentServer)
}

// withoutChanges returns both sides of a comparison, so that they hide those of changes that the
// server of -current has. For Debian's Redis they hide nothing.
func withoutChanges(ours, oracle Target, changes []change) (Target, Target) {
	if *currentServer == "" {
		return ours, oracle
	}
	server := strings.TrimSuffix(filepath.Base(*currentServer), "-server")
	h := &hider{changes: slices.DeleteFunc(slices.Clone(changes), func(c change) bool {
		return !slices.Contains(strings.Fields(c.servers), server)
	})}
	return targetFunc(func(args ...[]byte) []byte { return h.askOurs(ours, args) }),
		targetFunc(func(args ...[]byte) []byte { return h.askOracle(oracle, args) })
}

type targetFunc func(args ...[]byte) []byte

func (f targetFunc) Do(args ...[]byte) []byte { return f(args...) }

// hider hides changes from a comparison. It relies on our side getting each line first.
type hider struct {
	changes []change
	line    string // the last one that our side got
	reply   []byte // to line
}

const leftOut = "-ERR this line is left out\r\n"

func lineOf(args [][]byte) string { return strings.ToLower(string(bytes.Join(args, []byte(" ")))) }

func (h *hider) leavesOut(line string) bool {
	return slices.ContainsFunc(h.changes, func(c change) bool { return c.excuses == nil && c.lines.MatchString(line) })
}

func (h *hider) askOurs(ours Target, args [][]byte) []byte {
	if h.line, h.reply = lineOf(args), []byte(leftOut); !h.leavesOut(h.line) {
		h.reply = ours.Do(args...)
	}
	return h.reply
}

// askOracle returns our reply instead of the oracle's if a change explains their difference.
func (h *hider) askOracle(oracle Target, args [][]byte) []byte {
	line := lineOf(args)
	if h.leavesOut(line) {
		return []byte(leftOut)
	}
	reply := oracle.Do(args...)
	for _, c := range h.changes {
		if line == h.line && c.excuses != nil && c.lines.MatchString(line) && c.excuses(h.reply, reply) {
			return h.reply
		}
	}
	return reply
}

// sending is a Listener whose commands go through another Target.
type sending struct {
	Listener
	through Target
}

func (s sending) Do(args ...[]byte) []byte { return s.through.Do(args...) }

func anyReply(_, _ []byte) bool { return true }

// theySay excuses the oracle's replies that contain a text, weSay ours.
func theySay(text string) func(ours, theirs []byte) bool {
	return func(_, theirs []byte) bool { return bytes.Contains(theirs, []byte(text)) }
}

func weSay(text string) func(ours, theirs []byte) bool {
	return func(ours, _ []byte) bool { return bytes.Contains(ours, []byte(text)) }
}

// sameCoordinates compares numbers to the 17 decimal places that Redis 7 writes.
func sameCoordinates(ours, theirs []byte) bool {
	a, _ := parseReply(ours)
	b, _ := parseReply(theirs)
	return nearNumbers(a, b)
}

func nearNumbers(a, b node) bool {
	x, err := strconv.ParseFloat(a.text, 64)
	y, err2 := strconv.ParseFloat(b.text, 64)
	near := a.text == b.text || err == nil && err2 == nil && math.Abs(x-y) <= 1e-17
	return a.kind == b.kind && near && slices.EqualFunc(a.parts, b.parts, nearNumbers)
}
