package direct

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	askWithin = 5 * time.Second
	// maxNodes bounds the answer of a placement driver: that of a cluster of thousands of nodes.
	maxNodes = 4 << 20
)

// DataNodes returns the gRPC addresses of the data nodes that a placement driver names. It returns
// none if the address doesn't speak HTTP, as a gRPC port. dial may be nil.
func (p *Pin) DataNodes(ctx context.Context, driver string, dial Dial) ([]string, error) {
	if dial == nil {
		dial = dialWithCredentials // without the token: anything may serve there
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+driver+"/datanodes", nil)
	if err != nil {
		return nil, err
	}
	client := p.HTTP(1, dial)
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	var unreachable *net.OpError
	if errors.As(err, &unreachable) && unreachable.Op == "dial" || NeedsCorrection(err) || Misdirected(err) ||
		ctx.Err() != nil {
		return nil, err
	}
	if err != nil {
		return nil, nil
	}
	defer resp.Body.Close()
	var answer struct {
		Nodes []struct {
			Host string      `json:"broadcast_address"`
			GRPC json.Number `json:"grpc_port"` // a number, or a string with one
		} `json:"nodes"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxNodes)).Decode(&answer); resp.StatusCode != http.StatusOK || err != nil {
		return nil, fmt.Errorf("%s is the HTTP port of something else: want a placement driver (port 18001) or a data node's gRPC port (12382)", driver)
	}
	if len(answer.Nodes) == 0 {
		return nil, fmt.Errorf("the placement driver at %s knows no data node that is up", driver)
	}
	var nodes []string
	for _, n := range answer.Nodes {
		nodes = append(nodes, net.JoinHostPort(strings.Trim(n.Host, "[]"), n.GRPC.String()))
	}
	return nodes, nil
}
