// Package comparepb is the generated code of compare.proto.
package comparepb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cluster/peer/compare --go-grpc_out=.. --go-grpc_opt=module=github.com/zankv/zankv/cluster/peer/compare compare.proto"
