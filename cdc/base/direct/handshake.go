package direct

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// dialWithin bounds the wait for a TCP connection.
const dialWithin = 2 * time.Second

// Dial connects to a node by TCP, with TLS if c has it for the address.
func (c *Credentials) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := TCP(ctx, address)
	if err != nil {
		return nil, err
	}
	return c.Secure(ctx, conn, address)
}

// Secure begins TLS on a connection if c has it for the address. After an error the connection is closed.
// An error that somebody must correct says how; see NeedsCorrection.
func (c *Credentials) Secure(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	if !c.TLS(address) {
		return conn, nil
	}
	secured, err := c.ring.Client(ctx, conn, address)
	if advice := remedy(err); advice != "" {
		err = fmt.Errorf("%w%s%s", err, remedyMark, advice)
	}
	return secured, err
}

// remedyMark stands between a failed handshake's error and its remedy. gRPC keeps only an error's text.
const remedyMark = "; to correct it, "

// NeedsCorrection reports whether an error is that of a handshake that will fail again until somebody
// changes a setting or a certificate.
func NeedsCorrection(err error) bool {
	return err != nil && (strings.Contains(err.Error(), remedyMark) || Unwelcome(err))
}

// Unwelcome reports whether a server has refused the client's certificate. In TLS 1.3 the client learns
// that after the handshake, by its first read.
func Unwelcome(err error) bool {
	return err != nil && strings.Contains(err.Error(), "remote error: tls: ")
}

func remedy(err error) string {
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "give that node a certificate, or reach it in clear text: leave out the TLS options, or name it in " +
			"--tls-except (" + ExceptEnv + ")"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "add the authority of that cluster to the file in --tls-ca (" + CAEnv + ", tls_ca_file)"
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return "use a name or address that the certificate has, or make it again with zankv certs --hosts " + e.Host
	}
	if _, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return "check the clocks, and renew that node's certificate with zankv certs --renew"
	}
	return ""
}
