package local

import (
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/secure/certdir"
)

// renewBefore is how long before its end a start renews a certificate.
const renewBefore = 30 * 24 * time.Hour

// makeCertificates makes those that the data directory lacks. All nodes and the driver share one.
func (c *Cluster) makeCertificates() error {
	dir, err := certdir.Open(filepath.Join(c.opts.DataDir, "tls"), c.opts.ClusterID)
	if err != nil {
		return err
	}
	files := map[secure.Role]secure.Files{}
	node := certdir.Holder{Role: secure.Node, Name: c.advertised, Hosts: []string{c.advertised}}
	holders := []certdir.Holder{node, {Role: secure.Operator}, {Role: secure.Syncer}}
	for _, h := range holders {
		cert, err := dir.Ensure(h, certdir.DefaultValidity)
		if err == nil && time.Until(cert.Expires) < renewBefore {
			c.opts.Logger.Info("a certificate expires soon; it and its key are replaced", "file", cert.Cert)
			cert, err = dir.Renew(h, certdir.DefaultValidity)
		}
		if err != nil {
			return err
		}
		files[h.Role] = cert.Files
	}
	c.server, c.operator = files[secure.Node], files[secure.Operator]
	return nil
}

func (c *Cluster) tlsMode() secure.Mode {
	if c.opts.TLS {
		return secure.Require
	}
	return secure.Accept
}

// Operator returns the paths of the operator's certificate and key, and of the authority, in PEM. They are
// empty without Options.TLS.
func (c *Cluster) Operator() (cert, key, ca string) {
	return c.operator.Cert, c.operator.Key, c.operator.CA
}
