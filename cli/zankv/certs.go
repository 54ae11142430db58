package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/secure/certdir"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/program"
)

func certsCommand() *cli.Command {
	return &cli.Command{
		Name:  "certs",
		Usage: "create a certificate authority (CA) and TLS certificates for a cluster, and renew them",
		Description: `The first run creates the CA, and certificates for the hosts, an operator and a syncer. Later
runs add certificates under the same CA. Only --renew and --change-authority switch replace keys.

Examples:
   zankv certs --dir tls/dc-a --cluster-id dc-a --hosts 10.1.0.1,10.1.0.2,db3.example.com+10.1.0.3
   zankv certs --dir tls/dc-a --hosts 10.1.0.4 --operators alice
   zankv certs --dir tls/dc-a --renew
   zankv certs --dir tls/dc-a --trust tls/dc-b/authority.crt
   zankv certs --dir tls/dc-a --change-authority add`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "dir", Value: "tls", Usage: "`DIRECTORY` for the CA and the certificates"},
			&cli.StringFlag{Name: "cluster-id", Usage: "`ID` of the cluster; the first run needs it"},
			&cli.StringSliceFlag{Name: "hosts",
				Usage: "`HOSTS` of data nodes and placement drivers, as in broadcast_address; + joins the names of one " +
					"host, and *.DOMAIN covers the names one level below a domain"},
			&cli.StringSliceFlag{Name: "operators", Usage: "`NAMES` of people who get an operator's certificate of their own"},
			&cli.StringSliceFlag{Name: "syncers", Usage: "`HOSTS` of syncers whose HTTP port is read from other machines"},
			&cli.BoolFlag{Name: "renew", DisableDefaultText: true,
				Usage: "replace the named certificates and their keys, or all if none is named"},
			&cli.DurationFlag{Name: "valid-for", Value: certdir.DefaultValidity,
				Usage: "`TIME` for which new certificates are valid"},
			&cli.StringSliceFlag{Name: "trust", Usage: "trust another cluster, given its authority.crt as `FILE`"},
			&cli.StringFlag{Name: "change-authority",
				Usage: "run one `STEP` of a CA rotation: add, then switch, then drop"},
		},
		Action: runCerts,
	}
}

func runCerts(c *cli.Context) error {
	named, err := holders(c)
	step := c.String("change-authority")
	switch {
	case err != nil:
		return err
	case c.Args().Present():
		return fmt.Errorf("certs takes no arguments; got %q", c.Args().Slice())
	case c.Duration("valid-for") <= 0:
		return errors.New("--valid-for: want a positive duration, such as 8760h")
	case c.IsSet("change-authority") && afterStep[step] == "":
		return fmt.Errorf("--change-authority: got %q, want add, switch or drop", step)
	case step != "" && (len(named) > 0 || c.Bool("renew")):
		return errors.New("--change-authority takes care of all certificates: name none, and leave out --renew")
	}
	d, err := certdir.Open(c.String("dir"), c.String("cluster-id"))
	if err != nil {
		return err
	}
	w := c.App.Writer
	if d.New {
		fmt.Fprintf(w, "made %s: the authority of cluster %s. Keep it off the nodes\n", d.Secret(), d.Cluster)
		named = append(named, certdir.Holder{Role: secure.Operator}, certdir.Holder{Role: secure.Syncer})
	}
	for _, file := range c.StringSlice("trust") {
		cluster, err := d.Trust(file)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s trusts cluster %s: copy it to all nodes, placement drivers, syncers and tools\n", d.CA(), cluster)
	}
	if step != "" {
		return changeAuthority(c, d, step)
	}
	return issue(c, d, named)
}

// holders returns those that the options name.
func holders(c *cli.Context) (all []certdir.Holder, err error) {
	for _, kind := range []struct {
		flag string
		role secure.Role
	}{{"hosts", secure.Node}, {"operators", secure.Operator}, {"syncers", secure.Syncer}} {
		for _, name := range program.List(c.StringSlice(kind.flag), false) {
			h := certdir.Holder{Role: kind.role, Name: name}
			if kind.role != secure.Operator {
				h.Hosts = strings.Split(name, "+")
				h.Name = strings.Replace(h.Hosts[0], "*", "any", 1)
			}
			if err := h.Validate(); err != nil {
				return nil, fmt.Errorf("--%s: %w", kind.flag, err)
			}
			all = append(all, h)
		}
	}
	return all, nil
}

// issue makes or renews certificates, and says how to use all that the directory has.
func issue(c *cli.Context, d *certdir.Dir, named []certdir.Holder) error {
	all, err := d.List()
	if err != nil {
		return err
	}
	get, every := d.Ensure, len(named) == 0
	if c.Bool("renew") {
		get = d.Renew
	}
	for _, there := range all {
		at := slices.IndexFunc(named, func(h certdir.Holder) bool { return h.Role == there.Role && h.Name == there.Name })
		switch {
		case every && c.Bool("renew"):
			named = append(named, there.Holder)
		case every:
			printCertificate(c.App.Writer, there)
		case at >= 0 && len(named[at].Hosts) == 1: // its further names stay, unless others are given
			named[at].Hosts = there.Hosts
		}
	}
	for _, h := range named {
		cert, err := get(h, c.Duration("valid-for"))
		if err != nil {
			return err
		}
		printCertificate(c.App.Writer, cert)
	}
	if all, err = d.List(); err != nil {
		return err
	}
	return printUse(c.App.Writer, all)
}

func printCertificate(w io.Writer, c certdir.Certificate) {
	what := "kept " + c.Cert
	if c.Replaced {
		what = "replaced " + c.Cert + " and its key"
	} else if c.Made {
		what = "made " + c.Cert + " and its key"
	}
	fmt.Fprintf(w, "%s: valid until %s\n", what, c.Expires.UTC().Format(time.DateOnly))
}

// printUse prints the settings for the first certificate of each role.
func printUse(out io.Writer, all []certdir.Certificate) error {
	w := new(bytes.Buffer)
	for _, c := range slices.CompactFunc(all, func(a, b certdir.Certificate) bool { return a.Role == b.Role }) {
		switch c.Role {
		case secure.Node:
			fmt.Fprintf(w, "\nCopy ca.crt and each host's two files to that host. Add them to the configuration of its data\n"+
				"node and placement driver, as here for %s:\n  \"tls_cert_file\": %q,\n  \"tls_key_file\": %q,\n"+
				"  \"tls_ca_file\": %q\nIn a new cluster add \"tls_mode\": \"require\", too. "+
				"For a running one see placedriver ctl tls --help.\n", c.Name, c.Cert, c.Key, c.CA)
		case secure.Operator:
			fmt.Fprintf(w, "\nFor commands:\n  export %s=%s %s=%s %s=%s\nFor Redis clients:\n  redis-cli --tls --cacert %[2]s\n",
				direct.CAEnv, shell.Word(c.CA), direct.CertEnv, shell.Word(c.Cert), direct.KeyEnv, shell.Word(c.Key))
		case secure.Syncer:
			fmt.Fprintf(w, "\nFor a syncer:\n  zankv-cdc sync %s\n", tlsOptions(c.Files))
		}
	}
	_, err := w.WriteTo(out)
	return err
}

// tlsOptions returns the options of a command for some files, as one types them into a shell.
func tlsOptions(f secure.Files) string {
	return fmt.Sprintf("--tls-ca %s --tls-cert %s --tls-key %s", shell.Word(f.CA), shell.Word(f.Cert), shell.Word(f.Key))
}

// afterStep says what follows each step of a change of the authority.
var afterStep = map[string]string{
	"add": "ca.crt has the new authority beside the old one. Copy it to all nodes, placement drivers, syncers, tools\n" +
		"and Redis clients, and let other clusters --trust authority.crt again. Then do the step switch.",
	"switch": "The new authority has signed all certificates. Copy them with their keys. Then do the step drop.",
	"drop":   "The old authority is deleted. Copy ca.crt everywhere, and let other clusters --trust authority.crt again.",
}

func changeAuthority(c *cli.Context, d *certdir.Dir, step string) (err error) {
	var renewed []certdir.Certificate
	switch step {
	case "add":
		err = d.Add()
	case "switch":
		renewed, err = d.Switch(c.Duration("valid-for"))
	case "drop":
		err = d.Drop()
	}
	for _, cert := range renewed {
		if cert.Made {
			printCertificate(c.App.Writer, cert)
		}
	}
	if err == nil {
		_, err = fmt.Fprintln(c.App.Writer, afterStep[step])
	}
	return err
}
