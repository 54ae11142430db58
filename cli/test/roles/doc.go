// Package roles tries every HTTP route, gRPC method and Redis command with every role, on real nodes in a
// bubble.
//
// The routes come from the source, the methods from the protocols' descriptors, and the commands from the
// command table. testdata/requests.txt says who should get each of them. So a new one fails the test until
// it has a line there and a rule in the product.
//
//zankv:test system norace
package roles
