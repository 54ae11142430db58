// Package comparepb is the generated code of compare.proto.
package comparepb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cluster/peer/compare --go-grpc_out=.. --go-grpc_opt=module=github.com/zankv/zankv/cluster/peer/compare --plugin=protoc-gen-go=$(go tool -n protoc-gen-go) --plugin=protoc-gen-go-grpc=$(go tool -n protoc-gen-go-grpc) compare.proto"
