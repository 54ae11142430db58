package source

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cli/internal/failure"
)

// Server is a server's address and state.
type Server struct {
	Address string
	Info
}

// Family returns the last known master, and then each server that could take its place: its replicas, theirs, and
// former ones that still have its stream. silent are former ones that don't answer. It fails if one was promoted.
func (m *Master) Family(ctx context.Context) (all []Server, silent []string, err error) {
	former := m.Shard().Addresses
	for linked := former[:1:1]; len(linked)+len(former) > 0; {
		isLinked, queue := len(linked) > 0, &former
		if isLinked {
			queue = &linked
		}
		address := (*queue)[0]
		if *queue = (*queue)[1:]; slices.ContainsFunc(all, func(s Server) bool { return s.Address == address }) {
			continue
		}
		info, err := m.lookAt(ctx, address)
		switch {
		case err != nil && isLinked:
			return nil, nil, err
		case err != nil:
			silent = append(silent, address)
		case slices.ContainsFunc(all, func(s Server) bool { return s.Info["run_id"] == info["run_id"] }):
		case len(all) > 0 && !isLinked && !info.Knows(all[0].ID()):
		case len(all) > 0 && info.IsMaster():
			return nil, nil, Promoted(address)
		default:
			all, linked = append(all, Server{address, info}), append(linked, info.replicas()...)
		}
	}
	return all, silent, nil
}

// Promoted returns the error for a replica that has become a second master.
func Promoted(address string) error {
	return failure.New(failure.Conflict, "repeat the command when only one of both is a master",
		"the replica %s was promoted, and may have writes that the import lacks", address)
}
