package program

// The defaults of zankv local and deployments/local/cluster.sh, by which the tools find these clusters.
const (
	LocalCluster = "local"
	LocalEtcd    = "127.0.0.1:2379"
	LocalNode    = "127.0.0.1:12382" // gRPC
	LocalDriver  = "127.0.0.1:18001"
)

// NodesEnv is the environment variable that stands for --nodes.
const NodesEnv = "ZANKV_NODES"
