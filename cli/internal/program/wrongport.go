package program

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// within bounds the questions to one address.
	within = 2 * time.Second
	// silence is how long a Redis server may take to answer PING. Other servers may say nothing.
	silence = 500 * time.Millisecond
	wanted  = "the gRPC port of a data node is 12382 by default"
)

// cause is the likely reason why no node answered.
type cause struct {
	// What is a sentence about the first address; "" if nothing is known.
	What string
	// Away says that nothing serves there. It may have served before.
	Away bool
}

// wrongPort finds out what serves at addresses at which no node answered. It returns the cause if
// none of them is the gRPC port of a node. With drivers, placement drivers are right, too.
func wrongPort(ctx context.Context, addresses []string, drivers bool) (first cause) {
	for _, address := range addresses {
		c := identify(ctx, address, drivers)
		if c.What == "" {
			return cause{}
		}
		if first.What == "" {
			first = c
		}
	}
	return first
}

func identify(ctx context.Context, address string, drivers bool) cause {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	redis, err := isRedis(ctx, address)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return cause{What: "nothing listens at " + address + ": is the node up? " + wanted, Away: true}
	case err != nil:
		return cause{What: fmt.Sprintf("%s can't be reached: %v", address, err), Away: true}
	case redis:
		return cause{What: address + " is a Redis port: " + wanted}
	}
	if what := identifyHTTP(ctx, address, drivers); what != "" {
		return cause{What: address + " is " + what}
	}
	return cause{}
}

func identifyHTTP(ctx context.Context, address string, drivers bool) string {
	var answer struct {
		nodeapi.Info        // nodes of earlier versions don't tell their gRPC port
		Etcd         string `json:"etcdserver"`
	}
	if !get(ctx, address, "/info", &answer) {
		return "" // no HTTP
	}
	switch get(ctx, address, "/version", &answer); {
	case answer.GRPC != 0:
		return fmt.Sprintf("the HTTP port of a node: its gRPC port is %d", answer.GRPC)
	case answer.NodeID != 0:
		return "the HTTP port of a node: " + wanted
	case answer.Etcd != "":
		return "etcd: " + wanted
	}
	found, err := new(direct.Pin).DataNodes(ctx, address, nil)
	switch {
	case err != nil:
		return "the HTTP port of something else: " + wanted
	case drivers:
		return ""
	}
	return "a placement driver: the data nodes' gRPC addresses are " + strings.Join(found, ",")
}

// dial connects as the command does. It sends no token, because anything may serve there.
func dial(ctx context.Context, address string, below direct.Dial) (net.Conn, error) {
	credentials, err := direct.CredentialsOf(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := below(ctx, address)
	if err != nil {
		return nil, err
	}
	return credentials.Secure(ctx, conn, address)
}

// isRedis reports whether a server answers PING as Redis does. It returns an error if there is no
// server.
func isRedis(ctx context.Context, address string) (bool, error) {
	conn, err := dial(ctx, address, direct.TCP)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(silence)) // a node's gRPC port would wait for more
	if _, err := io.WriteString(conn, "PING\r\n"); err != nil {
		return false, nil
	}
	first, err := bufio.NewReaderSize(conn, 16).ReadByte()
	return err == nil && (first == '+' || first == '-'), nil
}

// get reports whether the address speaks HTTP, and reads what it can of the answer. It uses no
// http.Client, which prints a line if the server speaks first, as a gRPC port does.
func get(ctx context.Context, address, path string, answer any) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return false
	}
	conn, err := dial(ctx, address, direct.TCP)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if req.Write(conn) != nil {
		return false
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 1<<20)), req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(answer) // another server may answer anything
	return true
}
