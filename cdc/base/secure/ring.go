package secure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
)

// Ring holds the keys of a program that talks to several clusters. It has at least one element.
type Ring []*Keys

// Client begins TLS on a connection to address, whose host the server's certificate must cover. It
// uses keys whose authorities accept that certificate. If several do, it prefers those of the
// server's cluster, and then the first. After an error the connection is closed.
func (r Ring) Client(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address) // without a host the handshake fails
	var chosen *loaded
	secured, err := begin(ctx, conn, address, &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: host,
		// VerifyConnection does the whole verification, because there are several sets of authorities.
		// It runs before GetClientCertificate.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) (err error) {
			chosen, err = r.choose(s.PeerCertificates, host)
			return err
		},
		// By default a client hides a certificate whose authority the server doesn't name. Its user
		// would then read about missing rights, and not about the authority.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if len(chosen.certificates) == 0 {
				return new(tls.Certificate), nil
			}
			return &chosen.certificates[0], nil
		},
	})
	if err != nil {
		return nil, err
	}
	return secured, nil
}

// choose verifies a server's certificates, of which there is at least one.
func (r Ring) choose(shown []*x509.Certificate, host string) (chosen *loaded, err error) {
	between := x509.NewCertPool()
	for _, cert := range shown[1:] {
		between.AddCert(cert)
	}
	cluster := peerOf(shown[0]).Cluster
	for _, k := range r {
		l := k.latest()
		if _, err = shown[0].Verify(x509.VerifyOptions{Roots: l.authorities, Intermediates: between}); err != nil {
			continue
		}
		if chosen == nil || chosen.Self.Cluster != cluster && l.Self.Cluster == cluster {
			chosen = l
		}
	}
	if chosen == nil {
		return nil, err
	}
	return chosen, shown[0].VerifyHostname(host)
}
