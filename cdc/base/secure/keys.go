package secure

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// Files name a process's certificate, its key, and the authorities that it trusts, all in PEM. The JSON
// names are keys of the configurations. A tool that only reads may have CA alone.
type Files struct {
	Cert string `json:"tls_cert_file,omitempty"`
	Key  string `json:"tls_key_file,omitempty"`
	CA   string `json:"tls_ca_file,omitempty"`
}

// Keys are the content of Files. Handshakes and Status read the files again, at most once a second.
type Keys struct {
	files   Files
	current atomic.Pointer[loaded]
	demand  atomic.Pointer[func(*loaded) error] // what a Gate asks of new files
	checked atomic.Int64                        // when the files were last read, in ns since 1970
}

const reloadEvery = time.Second

type loaded struct {
	certificates []tls.Certificate // one or none
	authorities  *x509.CertPool
	Status
}

// Status describes the keys in force.
type Status struct {
	// Self is the holder of the certificate, and Expires its end. Both are zero without one.
	Self    Peer
	Expires time.Time
	// AuthorityExpires is the end of the authority that has signed it, or else of the last one.
	AuthorityExpires time.Time
	// Authority is the fingerprint of that authority's key. Trusted has those of all authorities.
	Authority string
	Trusted   []string
	// Problem says why the present files aren't in force. It is nil if they are.
	Problem error
}

// Load reads the files. It returns nil and no error if none is named.
func Load(f Files) (*Keys, error) {
	switch {
	case f == Files{}:
		return nil, nil
	case f.CA == "":
		return nil, errors.New("TLS: a certificate needs the file of its authority, too")
	case (f.Cert == "") != (f.Key == ""):
		return nil, errors.New("TLS: certificate and key belong together: give both or neither")
	}
	l, err := f.read()
	if err != nil {
		return nil, err
	}
	k := &Keys{files: f}
	k.current.Store(l)
	k.checked.Store(time.Now().UnixNano())
	return k, nil
}

func (f Files) read() (*loaded, error) {
	text, err := textfile.Read(f.CA)
	if err != nil {
		return nil, fmt.Errorf("TLS authority: %w", err)
	}
	l := &loaded{authorities: x509.NewCertPool()}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("TLS authority: %s: %w", f.CA, err)
		}
		l.authorities.AddCert(cert)
		l.Trusted = append(l.Trusted, fingerprint(cert))
		l.AuthorityExpires = cert.NotAfter
	}
	if len(l.Trusted) == 0 {
		return nil, fmt.Errorf("TLS authority: %s holds no certificate: want PEM", f.CA)
	}
	if len(l.Trusted) != bytes.Count(text, []byte("-----BEGIN")) { // pem.Decode skips a damaged block
		return nil, fmt.Errorf("TLS authority: %s holds a damaged or incomplete certificate", f.CA)
	}
	if f.Cert == "" {
		return l, nil
	}
	pair, err := textfile.KeyPair(f.Cert, f.Key)
	if err == nil {
		err = l.use(pair)
	}
	if err != nil {
		return nil, fmt.Errorf("TLS certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	return l, nil
}

// use takes a certificate if the authorities accept it. Nobody else would.
func (l *loaded) use(pair tls.Certificate) error {
	between := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		between.AddCert(cert)
	}
	chains, err := pair.Leaf.Verify(x509.VerifyOptions{
		Roots: l.authorities, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return err
	}
	l.certificates, l.Self, l.Expires = []tls.Certificate{pair}, peerOf(pair.Leaf), pair.Leaf.NotAfter
	chain := LastingChain(chains)
	l.Authority, l.AuthorityExpires = fingerprint(chain[len(chain)-1]), signersEnd(chain)
	return nil
}

// fingerprint names an authority by its key, so that it stays the same one when it is renewed.
func fingerprint(authority *x509.Certificate) string {
	sum := sha256.Sum256(authority.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:16])
}

// leaf returns the process's own certificate, or nil.
func (l *loaded) leaf() *x509.Certificate {
	if len(l.certificates) == 0 {
		return nil
	}
	return l.certificates[0].Leaf
}

// serves returns an error unless the certificate is good for a node of a cluster at a host.
func (l *loaded) serves(cluster, host string) error {
	if l.Self.Role != Node || l.Self.Cluster != cluster {
		return fmt.Errorf("its subject has OU=%s, O=%s: want OU=%s, O=%s", l.Self.Role, l.Self.Cluster, Node, cluster)
	}
	uses := l.leaf().ExtKeyUsage
	if len(uses) > 0 && !slices.Contains(uses, x509.ExtKeyUsageAny) &&
		!(slices.Contains(uses, x509.ExtKeyUsageServerAuth) && slices.Contains(uses, x509.ExtKeyUsageClientAuth)) {
		return errors.New("its extended key usage must have both serverAuth and clientAuth")
	}
	return l.leaf().VerifyHostname(host)
}

// read reads the files, and applies the gate's demands.
func (k *Keys) read() (*loaded, error) {
	l, err := k.files.read()
	if demand := k.demand.Load(); err == nil && demand != nil {
		err = (*demand)(l)
	}
	return l, err
}

func (k *Keys) latest() *loaded {
	now, last := time.Now().UnixNano(), k.checked.Load()
	if (now-last >= int64(reloadEvery) || now < last) && k.checked.CompareAndSwap(last, now) {
		l, err := k.read()
		if err != nil {
			l = new(*k.current.Load())
			l.Problem = err
		}
		k.current.Store(l)
	}
	return k.current.Load()
}

// Status describes the keys in force.
func (k *Keys) Status() Status { return k.latest().Status }

// Serves reports whether the certificate names a host, so that it can be a server's.
func (k *Keys) Serves() bool {
	l := k.latest()
	return len(l.certificates) > 0 && len(l.leaf().DNSNames)+len(l.leaf().IPAddresses) > 0
}

// handshakeWithin bounds a handshake.
const handshakeWithin = 10 * time.Second

func (l *loaded) client(address string) *tls.Config {
	host, _, _ := net.SplitHostPort(address) // without a host the handshake fails
	return &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: host, RootCAs: l.authorities, Certificates: l.certificates,
		DynamicRecordSizingDisabled: true,
	}
}

func begin(ctx context.Context, conn net.Conn, address string, config *tls.Config) (*tls.Conn, error) {
	secured := tls.Client(conn, config)
	ctx, cancel := context.WithTimeout(ctx, handshakeWithin)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", address, err)
	}
	return secured, nil
}
