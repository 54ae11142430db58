// Package config reads and checks a placement driver's configuration.
//
// The file is JSON like a data node's, or TOML like that of the original ZanKV's placement driver.
// The keys are the original's. Those without an effect here are listed for a warning. An unknown key
// is an error that names it.
package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/placedriver"
)

// Config is a placement driver's configuration. Default has the defaults.
type Config struct {
	// ClusterID and EtcdAddresses identify the cluster and its metadata. Required.
	ClusterID     string               `json:"cluster_id"`
	EtcdAddresses configfile.Addresses `json:"cluster_leadership_addresses"`
	meta.Access
	secure.Settings
	// HTTPAddress is where the HTTP API listens, host:port (default 0.0.0.0:18001).
	HTTPAddress string `json:"http_address"`
	// BroadcastAddress is the address by which the other drivers and clients reach this one. Without
	// it, the host of HTTPAddress or the first address of BroadcastInterface is used.
	BroadcastAddress   string `json:"broadcast_address,omitempty"`
	BroadcastInterface string `json:"broadcast_interface,omitempty"`
	// Allow lists the addresses and networks that may change the cluster, besides this machine and the
	// cluster's processes, as in a data node's configuration.
	Allow configfile.Addresses `json:"allow,omitempty"`
	// TrustLoopback is as in a data node's configuration (default true).
	TrustLoopback bool `json:"trust_loopback"`
	// OperatorTokenFile has the operator's token on its first line, the same as the data nodes have.
	OperatorTokenFile string `json:"operator_token_file,omitempty"`
	// AuditLogFile is the audit log (default: standard error).
	AuditLogFile string `json:"audit_log_file,omitempty"`
	// LogLevel is the lowest level that is logged (default info).
	LogLevel loglevel.Level `json:"log_level,omitempty"`
	// LearnerRole makes this driver place the nodes of that learner role, and nothing else: see a
	// data node's configuration.
	LearnerRole string `json:"learner_role,omitempty"`
	// AutoBalance and BalanceInterval are the first settings of a cluster: whether healthy replicas
	// move for balance, and the first and last hour of the day in which they do. `placedriver ctl
	// balance` changes them.
	AutoBalance     bool                 `json:"auto_balance_and_migrate"`
	BalanceInterval configfile.Addresses `json:"balance_interval"`
	// ReplaceAfterSeconds is how long a data node must be away until its replicas are rebuilt on
	// other nodes (default 960).
	ReplaceAfterSeconds int64 `json:"replace_after_seconds"`
	// FilterNamespaces must be empty. In the original ZanKV it keeps namespaces from other clusters,
	// so ignoring it would send them there.
	FilterNamespaces configfile.Addresses `json:"filter_namespaces,omitempty"`
	// Ignored lists the keys of the file that have no effect.
	Ignored []string `json:"-"`
}

// Default returns a configuration with every default. Required keys are empty.
func Default() *Config {
	return &Config{
		HTTPAddress: "0.0.0.0:18001", BalanceInterval: configfile.Addresses{"2", "4"}, ReplaceAfterSeconds: 960,
		TrustLoopback: true,
	}
}

// Load reads a configuration file. It doesn't check it, because options may complete it.
func Load(file string) (*Config, error) {
	b, err := configfile.Read(file)
	if err != nil {
		return nil, err
	}
	c := Default()
	keys := struct {
		*Config
		Alias string `json:"broadcast_addr"`
	}{Config: c}
	if c.Ignored, err = decode(file, b, &keys); err == nil {
		c.BroadcastAddress, err = configfile.OneAddress(c.BroadcastAddress, keys.Alias)
	}
	if err != nil {
		return nil, fmt.Errorf("config: %s: %w", file, err)
	}
	return c, nil
}

// Validate returns all errors in the configuration at once.
func (c *Config) Validate() error {
	var errs []error
	if c.ClusterID == "" {
		errs = append(errs, errors.New("cluster_id is missing"))
	} else if err := meta.ValidateClusterID(c.ClusterID); err != nil {
		errs = append(errs, fmt.Errorf("cluster_id: %w", err))
	}
	if len(c.EtcdAddresses) == 0 {
		errs = append(errs, errors.New("cluster_leadership_addresses is missing: give etcd's client addresses, as in http://127.0.0.1:2379"))
	}
	if err := c.Access.Validate(c.EtcdAddresses); err != nil {
		errs = append(errs, err)
	}
	if err := c.Settings.Validate(); err != nil {
		errs = append(errs, err)
	}
	if _, _, err := c.listen(); err != nil {
		errs = append(errs, err)
	} else if _, err := c.Driver(); err != nil {
		errs = append(errs, err)
	}
	if _, err := c.Allowed(); err != nil {
		errs = append(errs, err)
	}
	if err := configfile.ValidateLearnerRole(c.LearnerRole); err != nil {
		errs = append(errs, err)
	}
	if len(c.FilterNamespaces) > 0 {
		errs = append(errs, errors.New("filter_namespaces isn't supported, and all namespaces that both clusters have "+
			"would be replicated: remove it, or choose namespaces with zankv-cdc sync --namespace"))
	}
	if _, err := c.Window(); err != nil {
		errs = append(errs, fmt.Errorf("balance_interval: %w", err))
	}
	if s := c.ReplaceAfterSeconds; s < 60 || s > 30*24*3600 {
		errs = append(errs, fmt.Errorf("replace_after_seconds is %d: want 60 to 2592000", s))
	}
	return errors.Join(errs...)
}

func (c *Config) listen() (host string, port int, err error) {
	host, text, err := net.SplitHostPort(c.HTTPAddress)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil || port < 1 || port > 65535 {
		return "", 0, fmt.Errorf("http_address %q: want host:port", c.HTTPAddress)
	}
	return host, port, nil
}

// Allowed returns the networks of Allow.
func (c *Config) Allowed() ([]netip.Prefix, error) {
	return configfile.Allowed(c.Allow)
}

// Window returns the hours in which healthy replicas may move.
func (c *Config) Window() (placedriver.Window, error) {
	return placedriver.ParseWindow(strings.Join(c.BalanceInterval, ","))
}

// Driver returns the driver's registration, without hostname and version.
func (c *Config) Driver() (meta.Driver, error) {
	host, port, err := c.listen()
	if err != nil {
		return meta.Driver{}, err
	}
	ip := net.ParseIP(host)
	switch {
	case c.BroadcastAddress != "":
		if host = c.BroadcastAddress; meta.ValidateHost(host) != nil {
			return meta.Driver{}, fmt.Errorf("broadcast_address %w", meta.ValidateHost(host))
		}
	case c.BroadcastInterface != "":
		if host, err = configfile.AddressOf(c.BroadcastInterface); err != nil {
			return meta.Driver{}, err
		}
	case host == "" || ip != nil && ip.IsUnspecified():
		return meta.Driver{}, errors.New("broadcast_address is missing: give the address by which clients reach this placement driver (or broadcast_interface)")
	}
	return meta.Driver{ID: net.JoinHostPort(host, strconv.Itoa(port)), BroadcastAddr: host, HTTPPort: port}, nil
}
