// Package failure gives each error of a command a stable code for scripts, an exit code and an
// action to take.
package failure

import (
	"fmt"
	"slices"
	"strings"
)

// Code names a kind of failure. Codes are stable.
type Code string

const (
	Error        Code = "error"
	Violation    Code = "violation"
	Unhealthy    Code = "unhealthy"
	Mismatch     Code = "mismatch"
	Ahead        Code = "ahead"
	Usage        Code = "usage"
	Invalid      Code = "invalid"
	Unconfirmed  Code = "unconfirmed"
	Compacted    Code = "compacted"
	NotFound     Code = "not-found"
	Unavailable  Code = "unavailable"
	Exists       Code = "exists"
	Conflict     Code = "conflict"
	NotSupported Code = "not-supported"
	Refused      Code = "refused"
	Differ       Code = "differ"
	Incomplete   Code = "incomplete"
	Missing      Code = "missing"
)

// Exit codes.
const (
	ExitError       = 1
	ExitUsage       = 2
	ExitCompacted   = 3
	ExitRefused     = 3
	ExitNotFound    = 4
	ExitUnavailable = 5
	ExitConflict    = 6
	ExitMissing     = 7
)

// Row is one line of the table of codes.
type Row struct {
	Code    Code
	Exit    int
	Meaning string
}

// Table has all codes, ordered by exit code.
var Table = []Row{
	{Error, ExitError, "something failed; see the message"},
	{Violation, ExitError, "the stream has missing, repeated, reordered or altered events"},
	{Unhealthy, ExitError, "doctor found a problem"},
	{Mismatch, ExitError, "the position belongs to another history of the partition"},
	{Ahead, ExitError, "the position is beyond the applied log"},
	{Differ, ExitError, "zankv-repair found keys that differ"},
	{NotSupported, ExitError, "the node's release is too old for the request"},
	{Usage, ExitUsage, "invalid command line"},
	{Invalid, ExitUsage, "the definition is invalid: wrong sink address, filter or position"},
	{Unconfirmed, ExitUsage, "the command needs confirmation; in scripts, pass --no-confirm"},
	{Compacted, ExitCompacted, "the position was compacted away on every replica"},
	{Refused, ExitRefused, "zankv-repair refuses: the command isn't safe in the current state"},
	{NotFound, ExitNotFound, "there is no such changefeed, namespace, partition or consumer"},
	{Unavailable, ExitUnavailable, "no node, replica, registry or broker answered; try again"},
	{Incomplete, ExitUnavailable, "zankv-repair diff ended early; the message says why"},
	{Exists, ExitConflict, "the id is already in use"},
	{Conflict, ExitConflict, "the current state forbids it: not paused, owned, or changed concurrently"},
	{Missing, ExitMissing, "zankv-repair failover opened the survivor, which is known to lack data"},
}

// Exit returns the code's exit code.
func (c Code) Exit() int {
	i := slices.IndexFunc(Table, func(r Row) bool { return r.Code == c })
	if i < 0 {
		return ExitError
	}
	return Table[i].Exit
}

// Codes returns the table for help texts, with indent before each line.
func Codes(indent string) string {
	var b strings.Builder
	for _, r := range Table {
		fmt.Fprintf(&b, "%s%d  %-13s  %s\n", indent, r.Exit, r.Code, r.Meaning)
	}
	return b.String()
}
