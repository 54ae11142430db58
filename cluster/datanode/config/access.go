package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/configfile"
)

// AccessConfig says who can reach the node's ports.
type AccessConfig struct {
	// Bind lists the addresses of this machine on which each port listens: either one list for all ports,
	// or an object with lists by the ports' keys. Ports without a list listen on every address. The raft
	// port has its address in LocalRaftAddr.
	Bind Bind `json:"bind,omitempty"`
	// Allow lists the addresses and networks whose clients need no password, besides this machine and the
	// cluster's nodes. "all" stands for everywhere, "none" for nowhere else.
	Allow configfile.Addresses `json:"allow,omitempty"`
	// TrustLoopback gives connections over loopback the rights of the cluster's nodes (default true).
	TrustLoopback *bool `json:"trust_loopback,omitempty"`
	// OperatorTokenFile has the operator's token on its first line.
	OperatorTokenFile string `json:"operator_token_file,omitempty"`
	// AuditLogFile is the audit log (default: audit.log in the data directory).
	AuditLogFile string `json:"audit_log_file,omitempty"`
}

// Bind holds addresses by the key of a port. The key "" is for all ports without a list of their own.
type Bind map[string]configfile.Addresses

// bindKeys are the keys of ports that Bind accepts.
var bindKeys = []string{
	"redis_api_port", "http_api_port", "grpc_api_port", "namespace_ports", "cluster_ports", "sentinel_ports",
}

// UnmarshalJSON accepts a list of addresses, as a string with commas or an array, or an object.
func (b *Bind) UnmarshalJSON(text []byte) error {
	*b = nil
	if bytes.HasPrefix(text, []byte("{")) {
		return json.Unmarshal(text, (*map[string]configfile.Addresses)(b))
	}
	var all configfile.Addresses
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	*b = Bind{"": all}
	return nil
}

// MarshalJSON returns the form that UnmarshalJSON reads.
func (b Bind) MarshalJSON() ([]byte, error) {
	if all, ok := b[""]; ok {
		return json.Marshal(all)
	}
	return json.Marshal(map[string]configfile.Addresses(b))
}

// Of returns the addresses on which a port listens. The address "" is every one.
func (b Bind) Of(key string) []string {
	for _, key := range []string{key, ""} {
		if len(b[key]) > 0 {
			return b[key]
		}
	}
	return []string{""}
}

func (b Bind) validate() (errs []error) {
	for _, key := range slices.Sorted(maps.Keys(b)) {
		if key != "" && !slices.Contains(bindKeys, key) {
			errs = append(errs, fmt.Errorf("bind: unknown port %q: want one of %s", key, strings.Join(bindKeys, ", ")))
		}
		for i, address := range b[key] {
			if _, err := netip.ParseAddr(address); err != nil {
				errs = append(errs, fmt.Errorf("bind: %q: want an address of this machine, as 10.1.0.5", address))
			} else if slices.Contains(b[key][:i], address) {
				errs = append(errs, fmt.Errorf("bind: %s stands there twice", address))
			}
		}
	}
	return errs
}

// DistrustsLoopback reports whether TrustLoopback is turned off.
func (c *AccessConfig) DistrustsLoopback() bool { return c.TrustLoopback != nil && !*c.TrustLoopback }

// Allowed returns the networks of Allow. It is nil if the configuration doesn't say who is allowed.
func (c *AccessConfig) Allowed() ([]netip.Prefix, error) { return configfile.Allowed(c.Allow) }
