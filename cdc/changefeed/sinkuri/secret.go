package sinkuri

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/textfile"
)

// maxSecretFile bounds the size of a file with a secret.
const maxSecretFile = 64 << 10

// Secret names the place of a password or a key. The zero Secret is none.
type Secret struct{ file, variable string }

// Secret reads the options NAME-file and NAME-env, of which at most one may be given.
func (o *Options) Secret(name string) Secret {
	s := Secret{file: o.Text(name + "-file"), variable: o.Text(name + "-env")}
	if s.file != "" && s.variable != "" {
		o.Fail("options %s-file and %[1]s-env: want only one of them", name)
	}
	return s
}

// Given reports whether there is a secret.
func (s Secret) Given() bool { return s != Secret{} }

// Read returns the content of the environment variable, or of the file without its line end. It reads
// anew each time, so that a secret can be replaced. A zero Secret is "".
func (s Secret) Read() (string, error) {
	if s.variable != "" {
		value := os.Getenv(s.variable)
		if value == "" {
			return "", fmt.Errorf("this process has no environment variable %s, or it is empty", s.variable)
		}
		return value, nil
	}
	if s.file == "" {
		return "", nil
	}
	info, err := os.Stat(s.file)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSecretFile {
		return "", fmt.Errorf("%s: want a file of at most %d bytes", s.file, maxSecretFile)
	}
	content, err := textfile.Read(s.file)
	if err != nil {
		return "", err
	}
	value := strings.TrimRight(string(content), "\r\n")
	if value == "" {
		return "", fmt.Errorf("%s is empty", s.file)
	}
	return value, nil
}

// TLS names the files for encrypted connections.
type TLS struct {
	On            bool
	CA, Cert, Key string
	ServerName    string
}

// TLS reads the options ca, cert, key (PEM files on each node) and server-name. They need encrypted
// connections, which on says.
func (o *Options) TLS(on bool) TLS {
	t := TLS{On: on, CA: o.Text("ca"), Cert: o.Text("cert"), Key: o.Text("key"), ServerName: o.Text("server-name")}
	if !on && t != (TLS{}) {
		o.Fail("options ca, cert, key and server-name need an encrypted connection (tls=true, or a scheme with TLS)")
	}
	if (t.Cert == "") != (t.Key == "") {
		o.Fail("a client's certificate needs both cert=FILE and key=FILE")
	}
	return t
}

// Config reads the files. It returns nil if connections aren't encrypted.
func (t TLS) Config() (*tls.Config, error) {
	if !t.On {
		return nil, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName}
	if t.CA != "" {
		pem, err := textfile.Read(t.CA)
		if err != nil {
			return nil, fmt.Errorf("option ca: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("option ca: %s has no certificate in PEM form", t.CA)
		}
	}
	if t.Cert != "" {
		pair, err := textfile.KeyPair(t.Cert, t.Key)
		if err != nil {
			return nil, fmt.Errorf("options cert and key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	secure.WatchSink(c)
	return c, nil
}
