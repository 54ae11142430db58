package direct

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/checked"
)

// loginWithin bounds a node's answers to HELLO and AUTH.
const loginWithin = 10 * time.Second

// HelloOption is that of HELLO 2 ZANKV CLUSTER NAMESPACE, which needs no login. A node answers with the error
// Elsewhere if it is of another cluster or has lost a leader of the namespace, and else with OK. Release 1.3.0
// answers with another error.
//
// A client without TLS says HelloChecksums in place of the 2. Release 1.5.0 ignores that. A node that answers with the
// same word in place of OK continues in the records of package checked, and so does the client.
const (
	HelloOption    = "ZANKV"
	HelloChecksums = "CRC32C"
	Elsewhere      = "ELSEWHERE "
)

// Redis returns a Dial for the Redis ports of a cluster. It fails at a node that can't serve the namespace. Then it
// presents the operator's token, if there is one. A refusal of the token is no error: the cluster may have none, and
// the namespace's password may suffice.
func (c *Credentials) Redis(cluster, namespace string) Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := c.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		_ = conn.SetDeadline(time.Now().Add(loginWithin)) // a broken connection fails below
		greeted, err := greet(conn, cluster, namespace)
		if token := c.tokenFor(address); err == nil && token != "" {
			_, err = exchange(greeted, "AUTH", "@operator", token)
		}
		if err = cmp.Or(err, conn.SetDeadline(time.Time{})); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("greet %s: %w", address, err)
		}
		return greeted, nil
	}
}

// greet sends the HELLO of HelloOption, and returns the connection for the commands after it.
func greet(conn net.Conn, cluster, namespace string) (net.Conn, error) {
	version := HelloChecksums
	if hasTLS(conn) {
		version = "2"
	}
	answer, err := exchange(conn, "HELLO", version, HelloOption, cluster, namespace)
	if reason, refused := strings.CutPrefix(answer, "-"+Elsewhere); refused {
		return nil, errors.New(reason)
	}
	if err != nil || answer != "+"+HelloChecksums {
		return conn, err
	}
	records := checked.New(conn, checked.NewReader(conn), nil)
	if socket, ok := conn.(syscall.Conn); ok {
		return checkedSocket{records, socket}, nil
	}
	return records, nil
}

// checkedSocket shows its socket to go-redis, which then replaces an idle connection that the node has closed.
type checkedSocket struct {
	net.Conn
	socket syscall.Conn
}

// SyscallConn implements syscall.Conn.
func (c checkedSocket) SyscallConn() (syscall.RawConn, error) { return c.socket.SyscallConn() }

// exchange sends a command whose answer is one line.
func exchange(conn net.Conn, args ...string) (answer string, err error) {
	command := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(arg), arg)
	}
	if _, err := conn.Write(command); err != nil {
		return "", err
	}
	line, err := bufio.NewReader(conn).ReadSlice('\n') // nothing follows before the next command
	return strings.TrimSpace(string(line)), err
}
