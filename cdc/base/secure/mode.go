package secure

import (
	"cmp"
	"errors"
	"fmt"
)

// Mode says how far a cluster has gone from clear text to TLS.
type Mode string

// The modes, in order.
const (
	Accept  Mode = "accept"  // ports serve both, and nodes dial in clear text if TLS fails
	Prefer  Mode = "prefer"  // ports serve both, every node has a certificate, and dials only TLS
	Require Mode = "require" // ports close connections without TLS
)

// ParseMode returns the mode with a name.
func ParseMode(name string) (Mode, error) {
	if m := Mode(name); m == Accept || m == Prefer || m == Require {
		return m, nil
	}
	return "", fmt.Errorf("TLS mode %.32q: want %s, %s or %s", name, Accept, Prefer, Require)
}

// Above reports whether a mode comes after another one.
func (m Mode) Above(other Mode) bool { return m != other && (m == Require || other == Accept) }

// Modes are the modes of a cluster. Metadata stores them under these JSON names.
type Modes struct {
	// Clients holds for the Redis ports and HTTP, Nodes for raft and gRPC.
	Clients Mode `json:"clients"`
	Nodes   Mode `json:"nodes"`
	// Changed is when they were set, in ns since 1970, and grows with each change. 0 means never.
	Changed int64 `json:"changed,omitempty"`
}

// Or returns the modes if they were ever set, and otherwise first for both. "" stands for Accept.
func (m Modes) Or(first Mode) Modes {
	if m.Changed != 0 {
		return m
	}
	first = cmp.Or(first, Accept)
	return Modes{Clients: first, Nodes: first}
}

// Validate returns an error if a mode is unknown.
func (m Modes) Validate() error {
	_, clients := ParseMode(string(m.Clients))
	_, nodes := ParseMode(string(m.Nodes))
	return cmp.Or(clients, nodes)
}

// NeedCertificates reports whether a process without a certificate can't take part in the cluster.
func (m Modes) NeedCertificates() bool { return m.Nodes != Accept || m.Clients != Accept }

// Requires reports whether a port refuses clear text. An unknown mode, from a newer release, does.
func (m Modes) Requires(p Port) bool {
	mode := m.Clients
	if p == Raft || p == GRPC {
		mode = m.Nodes
	}
	return mode != Accept && mode != Prefer
}

// Settings are the keys for TLS in the configuration of a data node or a placement driver.
type Settings struct {
	Files
	// FirstMode holds for clients and nodes while metadata has no modes. A new cluster stores it.
	FirstMode Mode `json:"tls_mode,omitempty"`
}

// Validate returns an error if the settings contradict each other. It reads no files.
func (s Settings) Validate() error {
	if s.Files != (Files{}) && (s.Cert == "" || s.Key == "" || s.CA == "") {
		return errors.New("tls_cert_file, tls_key_file and tls_ca_file belong together: give all three or none")
	}
	modes := Modes{}.Or(s.FirstMode)
	if err := modes.Validate(); err != nil {
		return fmt.Errorf("tls_mode: %w", err)
	}
	if modes.NeedCertificates() && s.Cert == "" {
		return fmt.Errorf("tls_mode %s needs tls_cert_file, tls_key_file and tls_ca_file", s.FirstMode)
	}
	return nil
}
