package program

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// wrongTLS is CheckTLS for each option of a command that has addresses.
func wrongTLS(c *cli.Context) error {
	for _, option := range c.Command.Flags {
		given, _ := addressesIn(c, option)
		addresses := client.Addresses(strings.Join(given, ","))
		if err := CheckTLS(c.Context, option.Names()[0], addresses, direct.TCP); err != nil {
			return err
		}
	}
	return nil
}

// CheckTLS returns an error if the context's credentials fit none of the nodes in an option, and at least
// one says so. Nodes that can't be reached are no error. below makes the connections below TLS.
func CheckTLS(ctx context.Context, option string, addresses []string, below direct.Dial) error {
	first := ""
	for _, address := range addresses {
		why, reached := misfit(ctx, address, below)
		if reached && why == "" {
			return nil
		}
		first = cmp.Or(first, why)
	}
	if first == "" {
		return nil
	}
	return failure.New(failure.Unavailable, "", "--%s: %s", option, first)
}

// greeting gets an answer from each kind of port. It is as long as the preface that gRPC waits for.
const greeting = "PING                  \r\n"

// misfit says why TLS keeps the command from a port, or returns "".
func misfit(ctx context.Context, address string, below direct.Dial) (why string, reached bool) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	conn, err := dial(ctx, address, below)
	if direct.NeedsCorrection(err) {
		return err.Error(), true
	}
	if err != nil {
		return "", false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(within)) // a broken connection fails below
	_, _ = io.WriteString(conn, greeting)        // a refusal may be there to read all the same
	answer := make([]byte, 512)
	n, err := conn.Read(answer)
	switch {
	case direct.Unwelcome(err):
		return address + " refuses the certificate in --tls-cert (" + err.Error() + "): use one of that cluster, " +
			"or add its authority to the nodes' tls_ca_file", true
	case bytes.Contains(answer[:n], []byte("requires TLS")):
		return address + " requires TLS: " + giveCredentials, true
	}
	return "", true
}
