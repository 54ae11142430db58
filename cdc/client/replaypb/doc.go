// Package replaypb is the generated code of the .proto files in cdc/client.
package replaypb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cdc/client --go-grpc_out=.. --go-grpc_opt=module=github.com/zankv/zankv/cdc/client replay.proto libraries.proto restored.proto restores.proto profiles.proto import.proto"
