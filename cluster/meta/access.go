package meta

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// PasswordEnv is the environment variable that holds the password of Access.User if no file is
// configured.
const PasswordEnv = "ZANKV_ETCD_PASSWORD"

// Access holds the credentials for etcd and the authority that signed etcd's certificate. The JSON
// names are keys of a node's configuration. The zero Access is for an etcd without users and TLS.
type Access struct {
	// User is the name of an etcd user. Its password is the first line of PasswordFile or, without
	// such a file, the value of ZANKV_ETCD_PASSWORD.
	User         string `json:"etcd_user,omitempty"`
	PasswordFile string `json:"etcd_password_file,omitempty"`
	// CAFile holds the certificates (PEM) that may sign etcd's certificate. Without it the system's
	// certificates apply. CertFile and KeyFile belong to this process, for an etcd that requires
	// client certificates. They are read again at each connection, so that they can be renewed.
	CAFile   string `json:"etcd_ca_file,omitempty"`
	CertFile string `json:"etcd_cert_file,omitempty"`
	KeyFile  string `json:"etcd_key_file,omitempty"`
}

// Validate returns an error if the settings contradict each other or don't fit the endpoints. It
// reads no files.
func (a *Access) Validate(endpoints []string) error {
	if (a.CertFile == "") != (a.KeyFile == "") {
		return errors.New("etcd_cert_file and etcd_key_file belong together: give both or neither")
	}
	if a.PasswordFile != "" && a.User == "" {
		return errors.New("etcd_password_file has no effect without etcd_user")
	}
	secure := 0
	for _, e := range endpoints {
		if err := validateEndpoint(e); err != nil {
			return err
		}
		if strings.HasPrefix(e, "https://") {
			secure++
		}
	}
	if secure != 0 && secure != len(endpoints) {
		return errors.New("etcd's addresses: some begin with https:// and some don't: want the same for all")
	}
	if secure == 0 && a.CAFile+a.CertFile != "" {
		return errors.New("etcd_ca_file and etcd_cert_file have no effect: begin etcd's addresses with https://")
	}
	return nil
}

// Password returns the user's password. Errors name its source and never contain its text.
func (a *Access) Password() (string, error) {
	if a.PasswordFile == "" {
		if p := os.Getenv(PasswordEnv); p != "" {
			return p, nil
		}
		return "", fmt.Errorf("etcd user %s: no password: put it into a file and name that by etcd_password_file (--etcd-password-file), or into the environment variable %s",
			a.User, PasswordEnv)
	}
	b, err := textfile.Read(a.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("etcd user %s: password: %w", a.User, err)
	}
	line, _, _ := strings.Cut(string(b), "\n")
	if line = strings.TrimSuffix(line, "\r"); line == "" {
		return "", fmt.Errorf("etcd user %s: the first line of %s is empty: want the password", a.User, a.PasswordFile)
	}
	return line, nil
}

// TLS returns the TLS configuration for https:// endpoints.
func (a *Access) TLS() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if a.CAFile != "" {
		pem, err := textfile.Read(a.CAFile)
		if err != nil {
			return nil, fmt.Errorf("etcd_ca_file: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("etcd_ca_file: %s holds no certificate: want PEM", a.CAFile)
		}
	}
	if a.CertFile == "" {
		return c, nil
	}
	load := func() (*tls.Certificate, error) {
		pair, err := textfile.KeyPair(a.CertFile, a.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("etcd_cert_file %s with etcd_key_file %s: %w", a.CertFile, a.KeyFile, err)
		}
		return &pair, nil
	}
	if _, err := load(); err != nil {
		return nil, err
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return load() }
	return c, nil
}
