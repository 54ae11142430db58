package secure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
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
	checked atomic.Int64 // when the files were last read, in ns since 1970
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
		l.AuthorityExpires = cert.NotAfter
	}
	if l.AuthorityExpires.IsZero() {
		return nil, fmt.Errorf("TLS authority: %s holds no certificate: want PEM", f.CA)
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
	l.AuthorityExpires = chains[0][len(chains[0])-1].NotAfter
	return nil
}

func (k *Keys) latest() *loaded {
	now, last := time.Now().UnixNano(), k.checked.Load()
	if (now-last >= int64(reloadEvery) || now < last) && k.checked.CompareAndSwap(last, now) {
		l, err := k.files.read()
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

// handshakeWithin bounds a handshake.
const handshakeWithin = 10 * time.Second

// Client begins TLS on a connection to address, whose host the server's certificate must cover. After an
// error the connection is closed.
func (k *Keys) Client(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address) // without a host the handshake fails
	l := k.latest()
	secured := tls.Client(conn, &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: host, RootCAs: l.authorities, Certificates: l.certificates,
	})
	ctx, cancel := context.WithTimeout(ctx, handshakeWithin)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", address, err)
	}
	return secured, nil
}
