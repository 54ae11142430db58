// Package forwardpb is the protocol by which nodes forward clients' commands to each other,
// generated from forward.proto.
package forwardpb

//go:generate sh -c "protoc -I .. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative forward.proto"
