package config

import (
	"time"

	"github.com/zankv/zankv/cluster/resp"
)

// ClientConfig has the values with which the parameters of CONFIG SET begin.
type ClientConfig struct {
	// ClientTimeoutSeconds closes a connection after this time without a command. 0 means never.
	ClientTimeoutSeconds int64 `json:"client_timeout_seconds,omitempty"`
	// MaxClients bounds the Redis connections. 0 means as many as the file descriptors allow.
	MaxClients int `json:"max_clients,omitempty"`
	// SlowlogSlowerThan is in microseconds; -1 logs nothing.
	SlowlogSlowerThan  int64 `json:"slowlog_log_slower_than,omitempty"`
	SlowlogMaxLen      int64 `json:"slowlog_max_len,omitempty"`
	LatencyThresholdMS int64 `json:"latency_monitor_threshold_ms,omitempty"`
}

func defaultClients() ClientConfig {
	slow := resp.DefaultSlowCommands
	return ClientConfig{SlowlogSlowerThan: slow.LogMicroseconds, SlowlogMaxLen: slow.LogLength}
}

// IdleTimeout returns ClientTimeoutSeconds.
func (c *ClientConfig) IdleTimeout() time.Duration {
	return time.Duration(c.ClientTimeoutSeconds) * time.Second
}

// SlowCommands returns the settings about slow commands.
func (c *ClientConfig) SlowCommands() *resp.SlowCommands {
	return &resp.SlowCommands{
		LogMicroseconds: c.SlowlogSlowerThan, LogLength: c.SlowlogMaxLen, LatencyMilliseconds: c.LatencyThresholdMS,
	}
}
