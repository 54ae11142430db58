package script

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Error texts of FUNCTION RESTORE. They are Redis's.
const (
	wrongPolicy    = "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."
	wrongPayload   = "ERR DUMP payload version or checksum are wrong"
	notFunction    = "ERR given type is not a function"
	largeFunctions = "ERR the libraries are larger than one event may be (max_event_bytes)"
)

func (all Libraries) dump(r *command.Reply) {
	var codes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		codes = append(codes, all[name].Code)
	}
	r.Bulk(rdb.AppendFunctions(nil, codes))
}

// restore adds the libraries of a payload, or none of them.
func (all Libraries) restore(c *command.Context, change func(name, code string)) {
	policy := "append"
	if len(c.Args) > 4 {
		c.Reply.Error("ERR unknown subcommand or wrong number of arguments for '" + flat(string(c.Args[1])) + "'. Try FUNCTION HELP.")
		return
	}
	if len(c.Args) > 3 {
		policy = strings.ToLower(string(c.Args[3]))
	}
	if policy != "append" && policy != "replace" && policy != "flush" {
		c.Reply.Error(wrongPolicy)
		return
	}
	added, problem := restored(c.Args[2], c.MaxEvent())
	if problem == "" && policy != "flush" {
		problem = all.collision(added, policy == "replace")
	}
	if problem != "" {
		c.Reply.Error(oneLine(problem))
		return
	}
	if policy == "flush" {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if added[name] == nil {
				change(name, "")
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		change(name, added[name].Code)
	}
	c.Reply.OK()
}

// restored loads the libraries of a payload. problem is the error reply, or "".
func restored(payload []byte, limit int) (added Libraries, problem string) {
	codes, err := rdb.Functions(payload, limit)
	switch {
	case errors.Is(err, rdb.ErrChecksum):
		return nil, wrongPayload
	case errors.Is(err, rdb.ErrTooLarge):
		return nil, largeFunctions
	case err != nil:
		return nil, notFunction
	}
	added = Libraries{}
	for _, code := range codes {
		l, problem := NewLibrary(code)
		if problem == "" {
			problem = added.collision(Libraries{l.Name: l}, false)
		}
		if problem != "" {
			return nil, problem
		}
		added[l.Name] = l
	}
	return added, ""
}

// collision returns the error for libraries that can't be added, or "".
func (all Libraries) collision(added Libraries, replace bool) (problem string) {
	for _, name := range slices.Sorted(maps.Keys(added)) {
		if all[name] != nil && !replace {
			return "ERR Library " + name + " already exists"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		for _, f := range added[name].Functions {
			if other, _ := all.find(f.Name); other != nil && added[other.Name] == nil {
				return "ERR Function " + f.Name + " already exists"
			}
		}
	}
	return ""
}
