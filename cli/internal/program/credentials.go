package program

import (
	"cmp"
	"fmt"
	"net"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cli/internal/failure"
)

const credentialsCategory = "TLS and the operator's token:"

// CredentialFlags returns the options with which every command proves itself to clusters.
func CredentialFlags() []cli.Flag {
	flag := func(name, usage string, variables ...string) cli.Flag {
		return &cli.StringFlag{Name: name, Usage: usage, EnvVars: variables, Category: credentialsCategory}
	}
	return []cli.Flag{
		flag("tls-ca", "use TLS, and trust the CA certificates in this PEM `FILE`", direct.CAEnv),
		flag("tls-cert", "`FILE` with the certificate; for two clusters, FILE,FILE", direct.CertEnv),
		flag("tls-key", "`FILE` with the key of each certificate", direct.KeyEnv),
		flag("tls-except", "connect to these `HOSTS` without TLS: HOST, HOST:PORT or 10.1.0.0/16, separated by commas",
			direct.ExceptEnv),
		&cli.StringFlag{Name: "operator-token-file", Category: credentialsCategory,
			DefaultText: "the token in $" + direct.TokenEnv, Usage: "`FILE` with the operator's token"},
	}
}

// Connects gives the options of CredentialFlags to commands, or to their subcommands if they have any.
func Connects(commands ...*cli.Command) {
	Each(commands, func(c *cli.Command) {
		if len(c.Subcommands) == 0 && c.Action != nil {
			c.Flags, c.Action = append(c.Flags, CredentialFlags()...), WithCredentials(c.Action)
		}
	})
}

// WithCredentials puts the credentials of CredentialFlags into an action's context, where the clients of
// package direct find them. So apps in one process don't share them. It does the same for the notes of
// package canvass.
func WithCredentials(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		credentials, err := LoadCredentials(c)
		if err != nil {
			return err
		}
		for _, option := range c.Command.Flags {
			given, _ := addressesIn(c, option)
			if err := CheckSchemes(credentials, given); err != nil {
				return failure.Misuse(fmt.Errorf("--%s: %w", option.Names()[0], err))
			}
		}
		c.Context = canvass.WithNotes(c.Context, func(text string) {
			if !c.Bool("json") { // standard error has only JSON then
				Warn(c.App, text)
			}
		})
		return action(c)
	}
}

// LoadCredentials reads the files in CredentialFlags, and puts the result into c's context.
func LoadCredentials(c *cli.Context) (*direct.Credentials, error) {
	credentials, err := direct.Settings{
		Cert: c.String("tls-cert"), Key: c.String("tls-key"), CA: c.String("tls-ca"), Except: c.String("tls-except"),
		TokenFile: c.String("operator-token-file"), Token: direct.Environment().Token,
	}.Load()
	if err != nil {
		return nil, failure.Misuse(err)
	}
	c.Context = credentials.Context(c.Context)
	return credentials, nil
}

// CheckPprof returns an error if a process with TLS would serve its profiles, which have none, to other
// machines.
func CheckPprof(address string, tls bool) error {
	host, _, _ := net.SplitHostPort(address)
	if !tls || address == "" || host == "localhost" || net.ParseIP(host).IsLoopback() {
		return nil
	}
	return failure.Misuse(fmt.Errorf("--pprof %s: profiles are served without TLS: want an address on 127.0.0.1", address))
}

// CheckSchemes returns an error if an address asks for TLS and wouldn't get it.
func CheckSchemes(credentials *direct.Credentials, addresses []string) error {
	for _, given := range addresses {
		if address, wanted := direct.HostPort(given); wanted && !credentials.TLS(address) {
			return fmt.Errorf("%s asks for TLS: %s, and don't name it in --tls-except", given, giveCredentials)
		}
	}
	return nil
}

const giveCredentials = "give --tls-ca, --tls-cert and --tls-key, or set " +
	direct.CAEnv + ", " + direct.CertEnv + " and " + direct.KeyEnv

// ServerFlags returns the options for the certificate and the token of a node or a placement driver.
// They have no variables: those hold the certificate of the person who starts the server.
func ServerFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "tls-ca", Usage: "`FILE` with the CA certificates; overrides tls_ca_file"},
		&cli.StringFlag{Name: "tls-cert", Usage: "`FILE` with the certificate; overrides tls_cert_file"},
		&cli.StringFlag{Name: "tls-key", Usage: "`FILE` with the certificate's key; overrides tls_key_file"},
		&cli.StringFlag{Name: "operator-token-file", Usage: "`FILE` with the token; overrides operator_token_file"},
	}
}

// ApplyServerFlags overrides a configuration's files with those in ServerFlags.
func ApplyServerFlags(c *cli.Context, files *secure.Files, tokenFile *string) {
	*tokenFile = cmp.Or(c.String("operator-token-file"), *tokenFile)
	files.CA = cmp.Or(c.String("tls-ca"), files.CA)
	files.Cert, files.Key = cmp.Or(c.String("tls-cert"), files.Cert), cmp.Or(c.String("tls-key"), files.Key)
}
