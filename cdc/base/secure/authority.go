package secure

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"time"
)

// PEM is a certificate with its key.
type PEM struct{ Cert, Key []byte }

// Authority signs certificates.
type Authority struct {
	PEM
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// clockSlack is how long before its making a certificate is valid, for machines whose clocks are behind.
const clockSlack = time.Hour

// NewAuthority makes an authority.
func NewAuthority(name string, validFor time.Duration) (*Authority, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	made, err := sign(template, validFor, nil)
	if err != nil {
		return nil, err
	}
	return ParseAuthority(made)
}

// ParseAuthority reads an authority's certificate and key.
func ParseAuthority(p PEM) (*Authority, error) {
	pair, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return nil, err
	}
	if !pair.Leaf.IsCA {
		return nil, errors.New("the certificate isn't an authority's")
	}
	return &Authority{PEM: p, cert: pair.Leaf, key: pair.PrivateKey}, nil
}

// Issue makes a certificate for a holder. With hosts, which are names or addresses, it also serves for
// their ports.
func (a *Authority) Issue(holder Peer, hosts []string, validFor time.Duration) (PEM, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{
			Organization: []string{holder.Cluster}, OrganizationalUnit: []string{string(holder.Role)}, CommonName: holder.Name,
		},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if len(hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, validFor, a)
}

// sign gives a certificate a new key. Without an authority it signs itself.
func sign(template *x509.Certificate, validFor time.Duration, by *Authority) (PEM, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return PEM{}, err
	}
	if by == nil {
		by = &Authority{cert: template, key: key}
	}
	now := time.Now()
	template.NotBefore, template.NotAfter, template.BasicConstraintsValid = now.Add(-clockSlack), now.Add(validFor), true
	cert, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	if err != nil {
		return PEM{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return PEM{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	}, err
}
