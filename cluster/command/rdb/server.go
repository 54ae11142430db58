package rdb

import (
	"fmt"
	"strings"
)

// Server says which forms a server loads, beside those that all know since Redis 7.0.
type Server struct {
	Name string
	// Fields is set if fields of hashes can expire. Valkey is set if the server wants Valkey's form
	// of them.
	Fields, Valkey bool
	// JSON is set if the server has the JSON module.
	JSON bool
}

// ServerNames lists the names that ParseServer takes.
const ServerNames = "redis7.0, redis7.4, redis8, valkey8 or valkey9, with +json if it has the JSON module"

// The data that some servers can't load, for messages.
const (
	WhatFields = "a hash with expiring fields"
	WhatJSON   = "a JSON document"
)

// ParseServer returns the server of a name such as redis7.4 or valkey9+json.
func ParseServer(name string) (Server, error) {
	base, json := strings.CutSuffix(name, "+json")
	s := Server{Name: name, JSON: json}
	switch base {
	case "redis7.0", "valkey8":
	case "redis7.4", "redis8":
		s.Fields = true
	case "valkey9":
		s.Fields, s.Valkey = true, true
	default:
		return Server{}, fmt.Errorf("unknown server %q: want %s", name, ServerNames)
	}
	return s, nil
}
