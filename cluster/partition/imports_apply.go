package partition

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// importBytes closes an event to further units.
	importBytes = 2 << 20
	// slotPageKeys and slotPageBytes bound the keys that one page of a FLUSHDB with slots examines.
	slotPageKeys  = 10_000
	slotPageBytes = 1 << 20
)

// ImportBatch is consecutive units of one source. cdc/client/import.proto describes the fields.
type ImportBatch struct {
	Owner         uint64
	Source        string
	From          store.ImportCheckpoint
	Copy          int64
	ReplicationID string
	Units         []ImportUnit
	Resume        []byte
}

// ImportUnit is commands that take effect together. It has at least one, and each has a name.
type ImportUnit struct {
	Offset, Step, Time int64
	Commands           [][][]byte
	Slots              []byte
}

// ImportResult is the source's checkpoint after a call, and where the next unit continues.
type ImportResult struct {
	Checkpoint store.ImportCheckpoint
	Resume     []byte
}

// Apply runs as many units as fit into one event. It runs none unless the batch begins at the stored
// checkpoint. A unit that can't run ends the event, and is refused when it is the first.
func (m Import) Apply(ctx context.Context, in *ImportBatch) (ImportResult, error) {
	s := newImportStep(in)
	err := m.applyStep(ctx, s, nil)
	return s.out, err
}

// errInFlight ends an attempt to follow another step into flight. It never leaves this file.
const errInFlight = ImportRefusal("it has to wait for the changes in flight")

// applyStep sets s.out. before is the step that was evaluated last, or nil.
func (m Import) applyStep(ctx context.Context, s, before *importStep) error {
	if m.r.group.Space() != multiraft.SpaceEnough {
		return fmt.Errorf("%w: %s", ErrUnknownOutcome, m.r.spaceText()) // the importer tries again
	}
	rows := m.preload(&s.in)
	defer rows.Release()
	s.loaded = rows != nil
	loads := s.in.loadsKeys()
	if loads && before != nil {
		err := m.run(ctx, writeTask, func(_ store.ImportMark, req *command.Request) error {
			if !before.mayBeFollowed(&m.r.proposer) || !s.in.continues(before) {
				return errInFlight
			}
			return m.evaluateStep(s, req, loads)
		})
		if !errors.Is(err, errInFlight) {
			return err
		}
	}
	return m.run(ctx, barrierTask, func(mark store.ImportMark, req *command.Request) (err error) {
		if err := ownedBy(mark, s.in.Owner); err != nil {
			return err
		}
		if mark.Finished {
			return errNoImport
		}
		s.out.Checkpoint, err = m.r.store.ImportCheckpoint(s.in.Source)
		if err != nil || s.out.Checkpoint != s.in.From {
			return err
		}
		return m.evaluateStep(s, req, loads)
	})
}

// continues reports whether the batch begins where an evaluated step ends.
func (in *ImportBatch) continues(s *importStep) bool {
	return in.Owner == s.in.Owner && in.Source == s.in.Source && in.From == s.out.Checkpoint
}

// evaluateStep fills the open batch. If loads is set, the next step may follow it into flight.
func (m Import) evaluateStep(s *importStep, req *command.Request, loads bool) (err error) {
	eval := m.r.evaluator
	eval.scripts.begin(&queuedLane{}, req)
	e := importEvent{eval: eval, b: eval.openBatch(), limits: cmp.Or(m.r.opts.Limits, &command.DefaultLimits)}
	e.loaded = s.loaded
	if req.Spec == writeTask {
		e.free = m.r.lead.keyFree
	}
	s.out, err = e.fill(&s.in)
	eval.ctx.NoExpiry, eval.ctx.Args = false, nil
	if err != nil {
		return err
	}
	if loads {
		req.Spec = writeTask // so its batch doesn't become a barrier
		s.req, s.term, s.generation = req, e.b.ev.Term, e.b.Generation
	}
	s.planned <- s.out
	return nil
}

// preload loads the rows of a batch's commands. The caller releases the job.
func (m Import) preload(in *ImportBatch) *preload.Job {
	if !m.r.SlowDisk() {
		return nil
	}
	var commands []command.Queued
	limits := cmp.Or(m.r.opts.Limits, &command.DefaultLimits)
	for i := range in.Units {
		for _, args := range in.Units[i].Commands {
			if spec, problem := command.ResolveReplayed(args, limits); problem == "" {
				commands = append(commands, command.Queued{Spec: spec, Args: args})
			}
		}
	}
	r := m.r.newRehearsal(rehearsedWalk)
	defer r.free()
	r.ctx.NoExpiry = true
	return m.r.preload(func(rows *store.Snapshot) { r.run(rows, commands) })
}

// importEvent evaluates units into the open batch.
type importEvent struct {
	eval   *evaluator
	b      *batch
	limits *command.Limits
	reply  command.Reply
	loaded bool // the batch's rows were preloaded
	// free reports whether a key may be written. It is nil if nothing is in flight.
	free func(key []byte) bool
	// resume is where the current unit begins, and after it has run, where it continues.
	resume []byte
}

func (e *importEvent) fill(in *ImportBatch) (ImportResult, error) {
	at := in.From
	e.resume = in.Resume
	for i := range in.Units {
		u, before, size := &in.Units[i], len(e.b.ev.Mutations), e.b.Bytes
		alone := u.needsEvent()
		// If the disk has turned out slow, the importer sends the rest again, and that is preloaded.
		if i > 0 && (alone || e.b.Bytes >= importBytes || !e.loaded && e.eval.applier.SlowDisk()) {
			break
		}
		if err := e.runUnit(u); err != nil {
			if bug := e.eval.noteEvaluationPanic(err, false); bug != "" {
				err = ImportRefusal(bug)
			}
			e.eval.rollback(e.b, before)
			e.b.ev.Own, e.b.Bytes = e.b.ev.Own[:0], size // only a unit that is alone adds rows
			if _, refused := err.(ImportRefusal); i == 0 || !refused {
				return ImportResult{}, err
			}
			e.resume = nil
			break
		}
		if len(e.b.ev.Mutations) > before {
			e.eval.proposer.nextGroup++
		}
		if e.resume != nil {
			break
		}
		at = store.ImportCheckpoint{Copy: in.Copy, Offset: u.Offset, Step: u.Step, ReplicationID: in.ReplicationID}
		if alone {
			break
		}
	}
	e.b.Put(at.Change(in.Source))
	return ImportResult{at, bytes.Clone(e.resume)}, nil
}

// needsEvent reports whether the unit is a command on the whole partition. Those see only applied state.
func (u *ImportUnit) needsEvent() bool {
	spec := command.Lookup(u.Commands[0][0])
	return spec != nil && spec.Scope != command.ScopeKeys
}

func (e *importEvent) runUnit(u *ImportUnit) (err error) {
	defer panics.Catch(&err)
	e.eval.touches.begin(e.b) // for mergeSketch; the touches are dropped
	defer e.eval.touches.end()
	for _, args := range u.Commands {
		if named := command.Lookup(args[0]); named != nil {
			e.eval.tx.command = named.Name // for a panic in resolve
		}
		spec, problem := e.resolve(args, len(u.Commands) == 1)
		if problem == "" {
			if e.free != nil && !eachKeyOf(spec, args, e.free) {
				return errInFlight
			}
			if err := e.runCommand(u, spec, args); err != nil {
				return err
			}
			if e.reply.IsError() {
				problem = strings.TrimSpace(string(e.reply.Buf[1:]))
			} else if e.b.Bytes > e.eval.opts.MaxEventBytes {
				problem = tooLargeText
			}
		}
		if problem != "" {
			return ImportRefusal(command.CantReplay(args, problem))
		}
	}
	return nil
}

// resolve finds a command that an import may run here, or returns the reason for refusing it.
func (e *importEvent) resolve(args [][]byte, sole bool) (*command.Spec, string) {
	opts := &e.eval.opts
	spec, problem := command.ResolveReplayed(args, e.limits)
	if problem != "" {
		return nil, problem
	}
	if spec.Scope != command.ScopeKeys && !sole {
		return nil, "it needs a unit of its own"
	}
	eachKeyOf(spec, args, func(key []byte) bool {
		if opts.Cut.Partitions > 1 && opts.Cut.PartitionOf(key) != opts.Partition {
			problem = "a key belongs to another partition"
		}
		return problem == ""
	})
	return spec, problem
}

// runCommand evaluates a command. FLUSHDB and XTRIM may need several events. Repeating them changes
// nothing, so the checkpoint moves only with their last page.
func (e *importEvent) runCommand(u *ImportUnit, spec *command.Spec, args [][]byte) (err error) {
	resume := e.resume
	e.resume = nil
	e.eval.tx.command, e.eval.tx.group = spec.Name, e.eval.proposer.nextGroup
	if spec.Name == "flushdb" && len(u.Slots) > 0 {
		if args, e.resume, err = e.slotPage(u.Slots, resume); err != nil {
			return err
		}
		spec = del
	}
	c, before := e.prepare(u, spec, args), len(e.b.ev.Mutations)
	if len(u.Commands) > 1 || spec.Name != "flushdb" && spec.Name != "xtrim" {
		if err := e.eval.evaluatePages(c, e.b); err != nil || len(e.b.ev.Mutations) != before+1 {
			return err
		}
		return e.maybeRevive(u, before)
	}
	c.Resume = resume
	err = c.Evaluate()
	e.resume, c.Resume, c.More = c.More, nil, nil
	return err
}

func (e *importEvent) prepare(u *ImportUnit, spec *command.Spec, args [][]byte) *command.Context {
	e.reply.Buf = e.reply.Buf[:0]
	c := e.eval.prepare(spec, args, &e.reply, e.b)
	c.Now, c.NoExpiry = u.Time, true
	return c
}

var dumpKey, restoreKey = command.Lookup([]byte("dump")), command.Lookup([]byte("restore"))

// maybeRevive replaces the n-th and last mutation by a write of the whole key, if it prolongs a key that has
// expired by the partition's clock. Other clusters and readers of the feed may have dropped that key. One that
// would fill much of an event keeps its mutation.
func (e *importEvent) maybeRevive(u *ImportUnit, n int) error {
	m, now, room := &e.b.ev.Mutations[n], e.b.ev.Wall, e.eval.opts.MaxEventBytes/4
	expired := func(at int64) bool { return at != 0 && at <= now }
	if !m.Op.ChangesExpiry() || !expired(m.Before.ExpireAt) || expired(m.ExpireAt) ||
		m.Count > uint64(room/mutationOverhead) {
		return nil
	}
	key, expiry := bytes.Clone(m.Key), strconv.AppendInt(nil, m.ExpireAt, 10)
	if err := e.prepare(u, dumpKey, [][]byte{[]byte(dumpKey.Name), key}).Evaluate(); err != nil {
		return err
	}
	_, payload, _ := bytes.Cut(e.reply.Buf, []byte("\r\n"))
	if e.reply.IsError() || len(payload) > room {
		e.reply.Buf = e.reply.Buf[:0]
		return nil
	}
	e.eval.rollback(e.b, n)
	payload = bytes.Clone(payload[:len(payload)-len("\r\n")])
	args := [][]byte{[]byte(restoreKey.Name), key, expiry, payload, []byte("REPLACE"), []byte("ABSTTL")}
	return e.prepare(u, restoreKey, args).Evaluate()
}

// slotPage returns a DEL of the next keys in some slots, and the key after that page, or nil.
func (e *importEvent) slotPage(slots, from []byte) (args [][]byte, next []byte, err error) {
	args = [][]byte{[]byte(del.Name)}
	keys, size := 0, 0
	err = e.eval.view.Keys(command.Range{From: from}, func(key []byte, _ *event.Meta) bool {
		if keys == min(slotPageKeys, e.limits.Batch) || size > slotPageBytes {
			next = bytes.Clone(key)
			return false
		}
		keys, size = keys+1, size+len(key)
		if slot := int(store.Slot(key)); slot/8 < len(slots) && slots[slot/8]&(1<<(slot%8)) != 0 {
			args = append(args, bytes.Clone(key))
		}
		return true
	})
	return args, next, err
}
