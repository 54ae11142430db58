// Package remotepb is the generated code of remote.proto.
package remotepb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cluster/meta/remote --go-grpc_out=.. --go-grpc_opt=module=github.com/zankv/zankv/cluster/meta/remote remote.proto"
