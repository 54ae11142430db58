package kafka

import (
	"reflect"
	"slices"
)

// UsesSecrets reports whether connecting reads a password, a token or a private key on this machine.
func (c *Config) UsesSecrets() bool { return c.SASL.Mechanism != "" || c.TLS.Key != "" }

// Permits reports whether other uses the same secrets in the same way as c, and only with brokers of c.
func (c *Config) Permits(other *Config) bool {
	foreign := func(broker string) bool { return !slices.Contains(c.Brokers, broker) }
	return c.TLS == other.TLS && c.SASL == other.SASL && reflect.DeepEqual(c.oauth, other.oauth) &&
		!slices.ContainsFunc(other.Brokers, foreign)
}
