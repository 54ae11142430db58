package certdir

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/secure"
)

const (
	currentFile = "authority.pem"
	nextFile    = "authority-next.pem"
	oldFile     = "authority-old.pem"
	ownFile     = "authority.crt"
	caFile      = "ca.crt"

	authorityValidity = 10 * 365 * 24 * time.Hour
	// An authority's name is the cluster's id, this text, and random letters.
	afterCluster = " authority "
)

func clusterOf(authority *x509.Certificate) string {
	cluster, _, _ := strings.Cut(authority.Subject.CommonName, afterCluster)
	return cluster
}

// CA returns the path of the file with all trusted authorities.
func (d *Dir) CA() string { return d.file(caFile) }

// Secret returns the path of the file with the authority's key.
func (d *Dir) Secret() string { return d.file(currentFile) }

func (d *Dir) makeAuthority(file string) error {
	a, err := secure.NewAuthority(d.Cluster+afterCluster+rand.Text()[:6], authorityValidity)
	if err != nil {
		return err
	}
	return d.write(file, slices.Concat(a.Cert, a.Key), secret)
}

func (d *Dir) loadSigner() error {
	all, err := certificates(d.Secret())
	if err != nil {
		return err
	}
	both, err := os.ReadFile(d.Secret())
	if err != nil {
		return err
	}
	if d.signer, err = secure.ParseAuthority(secure.PEM{Cert: both, Key: both}); err != nil {
		return fmt.Errorf("%s: %w", d.Secret(), err)
	}
	d.root = all[0]
	return nil
}

// publish brings authority.crt and ca.crt up to date.
func (d *Dir) publish() error {
	var text []byte
	for _, step := range [][2]string{{"authority*.pem", ownFile}, {"trusted-*.crt", caFile}} {
		names, err := d.names(step[0])
		if err != nil {
			return err
		}
		for _, name := range names {
			all, err := certificates(d.file(name))
			if err != nil {
				return err
			}
			text = append(text, encode(all)...)
		}
		if there, err := os.ReadFile(d.file(step[1])); err == nil && bytes.Equal(there, text) {
			continue
		}
		if err := d.write(step[1], text, public); err != nil {
			return err
		}
	}
	return nil
}

// Trust adds the authorities in a file of another cluster to ca.crt, in the place of those that this
// cluster had before. It returns that cluster's id.
func (d *Dir) Trust(path string) (cluster string, err error) {
	all, err := certificates(path)
	if err != nil {
		return "", err
	}
	cluster = clusterOf(all[0])
	for _, cert := range all {
		if !cert.IsCA || clusterOf(cert) != cluster || cluster == d.Cluster {
			return "", fmt.Errorf("%s has the certificate of %q: want only the authorities of one other cluster, its %s",
				path, cert.Subject.CommonName, ownFile)
		}
	}
	if err := d.write("trusted-"+url.PathEscape(cluster)+".crt", encode(all), public); err != nil {
		return "", err
	}
	return cluster, d.publish()
}

// Add is the first step to a new authority. It makes one, which is trusted but signs nothing yet.
func (d *Dir) Add() error {
	if d.has(oldFile) {
		return errors.New("the last change of the authority isn't complete: finish it with the steps switch and drop")
	}
	if !d.has(nextFile) {
		if err := d.makeAuthority(nextFile); err != nil {
			return err
		}
	}
	return d.publish()
}

// Switch is the second step. The new authority signs from here on, and all certificates of the old one
// are renewed.
func (d *Dir) Switch(validFor time.Duration) ([]Certificate, error) {
	if !d.has(nextFile) && !d.has(oldFile) {
		return nil, errors.New("there is no new authority: begin with the step add")
	}
	if d.has(nextFile) {
		both, err := os.ReadFile(d.Secret())
		if err != nil {
			return nil, err
		}
		if err := d.write(oldFile, both, secret); err != nil {
			return nil, err
		}
		if err := d.rename(nextFile, currentFile); err != nil {
			return nil, err
		}
		if err := d.loadSigner(); err != nil {
			return nil, err
		}
	}
	stale, err := d.stale()
	for i := 0; i < len(stale) && err == nil; i++ {
		stale[i], err = d.Renew(stale[i].Holder, validFor)
	}
	return stale, err
}

// stale returns the certificates that another authority than the present one has signed.
func (d *Dir) stale() ([]Certificate, error) {
	all, err := d.List()
	return slices.DeleteFunc(all, func(c Certificate) bool { return c.leaf.CheckSignatureFrom(d.root) == nil }), err
}

// Drop is the last step. It deletes the old authority.
func (d *Dir) Drop() error {
	stale, err := d.stale()
	switch {
	case err != nil:
		return err
	case d.has(nextFile) || len(stale) > 0:
		return errors.New("the old authority is still in use: do the step switch first")
	case !d.has(oldFile):
		return errors.New("there is no old authority: a change begins with the step add")
	}
	if err := durable.Remove(d.file(oldFile)); err != nil {
		return err
	}
	return d.publish()
}
