// Package certdir keeps a cluster's authority and its certificates in a directory.
//
//	authority.pem        the authority that signs, with its key
//	authority-next.pem   its successor, from Add until Switch
//	authority-old.pem    its predecessor, from Switch until Drop
//	authority.crt        these authorities without keys, for other clusters to trust
//	trusted-ID.crt       the authority.crt of another cluster
//	ca.crt               authority.crt and all trusted-ID.crt: every process's tls_ca_file
//	ROLE[-NAME].crt      a certificate, and ROLE[-NAME].key its key
//
// Invariants:
//
//  1. Only the owner can read a file with a key.
//  2. Only Renew and Switch replace a key.
//  3. ca.crt has the authority of every certificate in the directory.
//
// Each file is replaced atomically, and a step that broke off can be repeated. A directory is for one
// process and one goroutine at a time.
package certdir

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/textfile"
)

const (
	secret fs.FileMode = 0o600
	public fs.FileMode = 0o644
)

// DefaultValidity is how long a certificate is valid unless the user says otherwise.
const DefaultValidity = 2 * 365 * 24 * time.Hour

// Dir is a directory of certificates.
type Dir struct {
	// Path is absolute. Cluster is the cluster's id.
	Path, Cluster string
	// New says that Open has made the authority.
	New bool

	signer *secure.Authority
	root   *x509.Certificate // the signer's
}

// Open reads a directory. If it has no authority, Open makes one for the cluster. Otherwise cluster may be "".
func Open(path, cluster string) (d *Dir, err error) {
	d = new(Dir)
	if d.Path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	if !d.has(currentFile) {
		if err := d.create(cluster); err != nil {
			return nil, err
		}
	}
	if err := d.loadSigner(); err != nil {
		return nil, err
	}
	if d.Cluster = clusterOf(d.root); cluster != "" && cluster != d.Cluster {
		return nil, fmt.Errorf("%s is for cluster %s, not %s: give each cluster its own directory",
			d.Path, d.Cluster, cluster)
	}
	return d, d.publish()
}

func (d *Dir) create(cluster string) error {
	switch {
	case d.has(caFile):
		return fmt.Errorf("%s has %s, but not the authority's key, %s: bring it back, or use another directory",
			d.Path, caFile, currentFile)
	case cluster == "":
		return fmt.Errorf("%s has no authority yet: name the cluster with --cluster-id", d.Path)
	}
	if err := durable.MkdirAll(d.Path); err != nil {
		return err
	}
	d.Cluster, d.New = cluster, true
	return d.makeAuthority(currentFile)
}

func (d *Dir) file(name string) string { return filepath.Join(d.Path, name) }

// has reports whether a file exists. One that can't be examined counts, so that it isn't replaced.
func (d *Dir) has(name string) bool {
	_, err := os.Lstat(d.file(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// names returns the names of the files that match a pattern, in order.
func (d *Dir) names(pattern string) ([]string, error) { return fs.Glob(os.DirFS(d.Path), pattern) }

func (d *Dir) write(name string, content []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(d.Path, ".new-*") // with mode 0600
	if err != nil {
		return err
	}
	return durable.Replace(d.file(name), f, func(f *os.File) error {
		_, err := f.Write(content)
		return cmp.Or(err, f.Chmod(mode))
	})
}

func (d *Dir) rename(from, to string) error {
	if err := os.Rename(d.file(from), d.file(to)); err != nil {
		return err
	}
	return durable.SyncDir(d.Path)
}

// certificates returns the certificates in a PEM file. There is at least one.
func certificates(path string) (all []*x509.Certificate, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, cert)
	}
	if all == nil {
		return nil, fmt.Errorf("%s holds no certificate: want PEM", path)
	}
	return all, nil
}

func encode(all []*x509.Certificate) (text []byte) {
	for _, cert := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return text
}
