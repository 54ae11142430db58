package equal

import "github.com/zankv/zankv/cdc/base/direct"

// DialWith is Dial for a client that makes its gRPC and HTTP connections with dial.
func DialWith(dial direct.Dial, nodes []string) (*Cluster, error) {
	c, err := Dial(nodes, dial.Option())
	if err != nil {
		return nil, err
	}
	c.http = direct.HTTP(sumsAtOnce, dial)
	return c, nil
}
