package direct

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// loginWithin bounds a node's answers to HELLO and AUTH.
const loginWithin = 10 * time.Second

// HelloOption is that of HELLO 2 ZANKV CLUSTER NAMESPACE, which needs no login. A node answers with the error
// Elsewhere if it is of another cluster or has lost a leader of the namespace, and else with OK. Release 1.3.0
// answers with another error.
const (
	HelloOption = "ZANKV"
	Elsewhere   = "ELSEWHERE "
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
		answer, err := exchange(conn, "HELLO", "2", HelloOption, cluster, namespace)
		if reason, refused := strings.CutPrefix(answer, "-"+Elsewhere); refused {
			err = errors.New(reason)
		}
		if token := c.tokenFor(address); err == nil && token != "" {
			_, err = exchange(conn, "AUTH", "@operator", token)
		}
		if err = cmp.Or(err, conn.SetDeadline(time.Time{})); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("greet %s: %w", address, err)
		}
		return conn, nil
	}
}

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
