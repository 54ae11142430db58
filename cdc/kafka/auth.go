package kafka

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"

	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"

	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// Names of SASL mechanisms in the URI.
const (
	saslPlain    = "plain"
	saslScram256 = "scram-sha-256"
	saslScram512 = "scram-sha-512"
	saslOAuth    = "oauthbearer"
)

var mechanisms = []string{saslPlain, saslScram256, saslScram512, saslOAuth}

// maxSecretFile bounds the size of a password file.
const maxSecretFile = 64 << 10

// tlsConfig reads the files that the URI names. It returns nil if connections aren't encrypted.
func (t TLS) tlsConfig() (*tls.Config, error) {
	c, err := sinkuri.TLS(t).Config()
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	return c, nil
}

// mechanism looks up the password and returns the mechanism, or nil without SASL.
func (s SASL) mechanism() (sasl.Mechanism, error) {
	if s.Mechanism == "" {
		return nil, nil
	}
	password, err := s.password()
	if err != nil {
		return nil, err
	}
	switch s.Mechanism {
	case saslScram256:
		return scram.Mechanism(scram.SHA256, s.User, password)
	case saslScram512:
		return scram.Mechanism(scram.SHA512, s.User, password)
	}
	return plain.Mechanism{Username: s.User, Password: password}, nil
}

// password returns the password from the environment variable, or from the file without the line
// end.
func (s SASL) password() (string, error) {
	if s.PasswordEnv != "" {
		p, ok := os.LookupEnv(s.PasswordEnv)
		if !ok {
			return "", fmt.Errorf("kafka: option password-env: this process has no variable %s", s.PasswordEnv)
		}
		return p, nil
	}
	info, err := os.Stat(s.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("kafka: option password-file: %w", err)
	}
	if info.Size() > maxSecretFile {
		return "", fmt.Errorf("kafka: option password-file: %s has %d bytes: want at most %d", s.PasswordFile, info.Size(), maxSecretFile)
	}
	data, err := textfile.Read(s.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("kafka: option password-file: %w", err)
	}
	return strings.TrimRight(string(data), "\r\n"), nil
}
