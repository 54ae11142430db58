package direct

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"
)

// tokenFor returns the operator's token for an address, or "".
func (c *Credentials) tokenFor(address string) string {
	if token, ok := c.tokens[narrowest(slices.Collect(maps.Keys(c.tokens)), address)]; ok {
		return token
	}
	return c.token
}

// loginWithin bounds a node's answer to AUTH.
const loginWithin = 10 * time.Second

// Redis is Dial for a Redis port. It presents the operator's token, if there is one. A refusal of the
// token is no error: the cluster may have none, and the namespace's password may suffice.
func (c *Credentials) Redis(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.Dial(ctx, address)
	token := c.tokenFor(address)
	if err != nil || token == "" {
		return conn, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Now().Add(loginWithin)) // a broken connection fails below
	_, err = fmt.Fprintf(conn, "*3\r\n$4\r\nAUTH\r\n$9\r\n@operator\r\n$%d\r\n%s\r\n", len(token), token)
	for last := make([]byte, 1); err == nil && last[0] != '\n'; { // the answer is one line
		_, err = io.ReadFull(conn, last)
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("present the operator's token to %s: %w", address, err)
	}
	return conn, nil
}
