package command

import "strings"

// This file has what access control (package acl) needs to know of commands.

// numbered counts the numbers of commands, including 0.
var numbered = 1

func init() {
	for _, s := range names {
		s.assignNumbers()
	}
}

func (s *Spec) assignNumbers() {
	s.number = numbered
	numbered++
	for _, variant := range s.Variants {
		variant.number = s.number
	}
	if s.onFeed != nil {
		s.onFeed.number = s.number
	}
	for _, sub := range s.Subcommands {
		sub.assignNumbers()
	}
}

// Number returns a small number for tables of commands. Each command and subcommand has its own, which
// its variants share. Internal steps, which no client can send, have 0. Numbers differ between releases.
func (s *Spec) Number() int { return s.number }

// Numbers returns the length of a table that has a place for every Number.
func Numbers() int { return numbered }

// Categories lists the ACL categories in Redis's order. The slice is shared: don't change it.
func Categories() []string { return categoryNames }

// KeyNeeds returns which rights the command needs to the key at index at. As in Redis, it needs the right
// to read only if it returns or copies content: STRLEN and EXISTS need neither.
func (s *Spec) KeyNeeds(at int, args [][]byte) (read, write bool) {
	for flag := range strings.SplitSeq(s.accessOf(at, args), " ") {
		switch flag {
		case "access":
			read = true
		case "insert", "update", "delete":
			write = true
		}
	}
	return read, write
}

// ResolveDry finds the command for ACL DRYRUN, which checks only the number of arguments. If problem isn't
// empty, it is the error to reply.
func ResolveDry(args [][]byte) (s *Spec, problem string) {
	switch s = ResolveName(args); {
	case s == nil:
		return nil, "ERR Command '" + string(args[0]) + "' not found"
	case !s.arityFits(len(args)):
		return nil, arityError(s.Name)
	}
	return s, ""
}
