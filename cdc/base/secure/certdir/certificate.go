package certdir

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// Holder is somebody who gets a certificate.
type Holder struct {
	Role secure.Role
	// Name is "" for the first operator and the first syncer.
	Name string
	// Hosts are the names and addresses of its ports. Nodes and syncers also get those of the loopback.
	Hosts []string
}

var (
	validName = regexp.MustCompile(`^[\w:][\w.:@-]{0,199}$`)
	validHost = regexp.MustCompile(`^(\*\.)?\w[\w.-]{0,199}$`)
)

// Validate returns an error unless the name fits a file and the hosts fit a certificate.
func (h Holder) Validate() error {
	for _, host := range h.Hosts {
		if net.ParseIP(host) == nil && !validHost.MatchString(host) {
			return fmt.Errorf("%.80q: want a host name, *.DOMAIN or an IP address, without a port", host)
		}
	}
	if h.Name != "" && !validName.MatchString(h.Name) {
		return fmt.Errorf("%.80q: want a name of letters, digits and . _ - @", h.Name)
	}
	return nil
}

func (h Holder) base() string { return strings.TrimSuffix(string(h.Role)+"-"+h.Name, "-") }

// Certificate is a holder's certificate in the directory.
type Certificate struct {
	Holder
	secure.Files
	Expires time.Time
	// Made says that the call has written it, and Replaced that an earlier key is gone.
	Made, Replaced bool

	leaf *x509.Certificate
}

func (d *Dir) read(h Holder) (Certificate, error) {
	files := secure.Files{Cert: d.file(h.base() + ".crt"), Key: d.file(h.base() + ".key"), CA: d.CA()}
	all, err := certificates(files.Cert)
	if err != nil {
		return Certificate{}, err
	}
	leaf := all[0]
	h.Hosts = slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		h.Hosts = append(h.Hosts, ip.String())
	}
	return Certificate{Holder: h, Files: files, Expires: leaf.NotAfter, leaf: leaf}, nil
}

// List returns all certificates: those of nodes, of operators, and of syncers.
func (d *Dir) List() (all []Certificate, err error) {
	for _, role := range []secure.Role{secure.Node, secure.Operator, secure.Syncer} {
		names, err := d.names(string(role) + "*.crt")
		if err != nil {
			return nil, err
		}
		for _, file := range names {
			_, name, _ := strings.Cut(strings.TrimSuffix(file, ".crt"), "-")
			c, err := d.read(Holder{Role: role, Name: name})
			if err != nil {
				return nil, err
			}
			all = append(all, c)
		}
	}
	return all, nil
}

// Ensure returns a holder's certificate, and makes it if there is none. It replaces nothing.
func (d *Dir) Ensure(h Holder, validFor time.Duration) (Certificate, error) {
	if !d.has(h.base()+".crt") && !d.has(h.base()+".key") {
		return d.Renew(h, validFor)
	}
	if !d.has(h.base()+".crt") || !d.has(h.base()+".key") {
		return Certificate{}, fmt.Errorf("%s lacks its certificate or its key: --renew replaces both", d.file(h.base()))
	}
	c, err := d.read(h)
	if err != nil {
		return c, err
	}
	for _, host := range h.Hosts {
		if !slices.Contains(c.leaf.DNSNames, host) && c.leaf.VerifyHostname(host) != nil {
			return c, fmt.Errorf("%s exists, and isn't valid for %s: --renew replaces it and its key", c.Cert, host)
		}
	}
	return c, nil
}

// Renew gives a holder a new certificate with a new key.
func (d *Dir) Renew(h Holder, validFor time.Duration) (Certificate, error) {
	if err := h.Validate(); err != nil {
		return Certificate{}, err
	}
	hosts := slices.Clone(h.Hosts)
	if h.Role != secure.Operator {
		hosts = append(hosts, "localhost", "127.0.0.1", "::1")
	}
	slices.Sort(hosts)
	holder := secure.Peer{Cluster: d.Cluster, Role: h.Role, Name: cmp.Or(h.Name, string(h.Role))}
	made, err := d.signer.Issue(holder, slices.Compact(hosts), min(validFor, time.Until(d.root.NotAfter)))
	if err != nil {
		return Certificate{}, err
	}
	replaced := d.has(h.base() + ".key")
	if err := d.write(h.base()+".key", made.Key, secret); err != nil {
		return Certificate{}, err
	}
	if err := d.write(h.base()+".crt", made.Cert, public); err != nil {
		return Certificate{}, err
	}
	c, err := d.read(h)
	c.Made, c.Replaced = true, replaced
	return c, err
}
