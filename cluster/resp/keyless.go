package resp

import (
	"errors"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// keyless runs a command whose arguments name no key (LMPOP 0, say) without any state. Its reply is
// an error about the arguments.
func keyless(q *replies, spec *command.Spec, args [][]byte) {
	r := q.begin()
	before := len(r.Buf)
	ctx := command.Context{Spec: spec, Args: args, Now: q.session.srv.now().UnixMilli(), View: noState{}, Tx: noState{}, Reply: r, Limits: &q.session.srv.opt.Limits}
	if err := spec.Run(&ctx); err != nil || len(r.Buf) == before {
		r.Buf = r.Buf[:before]
		r.Error(command.ErrSyntax)
	}
	q.end(r)
}

// noState is the empty state for commands without keys.
type noState struct{}

var errNoKey = errors.New("resp: a command without keys looked at the state")

func (noState) Meta([]byte) (event.Meta, bool, error)                    { return event.Meta{}, false, errNoKey }
func (noState) Keys(command.Range, func([]byte, *event.Meta) bool) error { return errNoKey }
func (noState) Len() int64                                               { return 0 }
func (noState) Emit(*event.Mutation)                                     {}
func (noState) CountScores([]byte, *event.Meta, command.ScoreRange) (int64, error) {
	return 0, errNoKey
}
func (noState) Element([]byte, *event.Meta, []byte) (command.Element, bool, error) {
	return command.Element{}, false, errNoKey
}
func (noState) Elements([]byte, *event.Meta, command.Range, func([]byte, *command.Element) bool) error {
	return errNoKey
}
func (noState) Scores([]byte, *event.Meta, command.ScoreRange, func(float64, []byte) bool) error {
	return errNoKey
}
