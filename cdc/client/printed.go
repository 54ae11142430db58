package client

import "github.com/zankv/zankv/cdc/client/replaypb"

// PrintedHTTP returns the HTTP address of a live node for a printed command, or a placeholder.
func PrintedHTTP(top *replaypb.TopologyResponse) string {
	if nodes := Serving(top); len(nodes) > 0 {
		return nodes[0].Http
	}
	return "NODE-OF-" + top.GetCluster() + ":12380"
}

// ForgetCommand returns the command that makes a namespace of a cluster forget another cluster.
func ForgetCommand(top *replaypb.TopologyResponse, other, namespace string) string {
	return "curl -X POST 'http://" + PrintedHTTP(top) + "/syncer/forget/" + other + "?namespace=" + namespace + "'"
}
