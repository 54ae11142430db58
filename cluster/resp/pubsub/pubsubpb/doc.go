// Package pubsubpb is the protocol by which nodes pass published messages to each other, generated
// from pubsub.proto.
package pubsubpb

//go:generate sh -c "protoc -I .. --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative pubsub.proto"
