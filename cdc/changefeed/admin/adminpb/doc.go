// Package adminpb is generated from changefeeds.proto, the published service that defines
// changefeeds.
package adminpb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cdc/changefeed/admin --go-grpc_out=.. --go-grpc_opt=module=github.com/zankv/zankv/cdc/changefeed/admin changefeeds.proto"
