package serve

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/conflict"
)

const (
	// pageRows is the number of rows that are read or removed at once.
	pageRows = 1024
	// maxTerms limits the number of terms in a filter.
	maxTerms = 10_000
	// idText is the length of a conflict.ID as text.
	idText = 32
	// maxRowID limits the length of a row's id.
	maxRowID = 256
)

// filter is a validated Filter. An empty list passes everything.
type filter struct {
	tables, reasons, sources, ids []string
	keys                          map[string]bool // the key patterns without wildcards
	patterns                      [][]byte        // the others
	since, until                  int64
	diverged                      bool
}

// newFilter validates a filter. If whole is set, ids must be complete; otherwise prefixes will do.
func newFilter(f *replaypb.Filter, whole bool) (*filter, error) {
	if n := len(f.GetTables()) + len(f.GetKeys()) + len(f.GetReasons()) + len(f.GetSources()) + len(f.GetIds()); n > maxTerms {
		return nil, problem.New(problem.Invalid, "conflicts: a filter of %d terms: want at most %d", n, maxTerms)
	}
	out := &filter{
		tables: f.GetTables(), reasons: f.GetReasons(), sources: f.GetSources(), since: f.GetSince(), until: f.GetUntil(), diverged: f.GetDiverged(),
	}
	out.keys = make(map[string]bool, len(f.GetKeys()))
	for _, pattern := range f.GetKeys() {
		if key, ok := glob.Literal([]byte(pattern)); ok {
			out.keys[string(key)] = true
		} else {
			out.patterns = append(out.patterns, []byte(pattern))
		}
	}
	for _, reason := range out.reasons {
		if !slices.ContainsFunc(conflict.Reasons(), func(r conflict.Reason) bool { return r.String() == reason }) {
			return nil, problem.New(problem.Invalid, "conflicts: reason %.80q: want one of %v", reason, conflict.Reasons())
		}
	}
	for _, id := range f.GetIds() {
		id = strings.ToLower(id)
		if _, err := hex.DecodeString(id + strings.Repeat("0", len(id)%2)); err != nil || id == "" || len(id) > idText || whole && len(id) != idText {
			return nil, problem.New(problem.Invalid, "conflicts: id %.80q: want %d hexadecimal digits", id, idText)
		}
		out.ids = append(out.ids, id)
	}
	return out, nil
}

// pass reports whether the filter selects a row. Open records of diverged keys are selected only if
// the filter asks for them or for ids.
func (f *filter) pass(rec *conflict.Record, d *conflict.Diverged) bool {
	if d != nil {
		return (f.diverged || len(f.ids) > 0) && f.passes(d.ID, d.Key, d.Reason, d.Source, d.FirstAt, d.LastAt)
	}
	return rec != nil && !f.diverged && f.passes(rec.ID, rec.Key, rec.Reason, rec.Source.Cluster, rec.DecidedAt, rec.DecidedAt)
}

// passes checks the fields that both kinds of rows have. from and to are the times of the first and
// last decision.
func (f *filter) passes(id conflict.ID, key []byte, reason conflict.Reason, source string, from, to int64) bool {
	return (f.since == 0 || to >= f.since) && (f.until == 0 || from <= f.until) &&
		(len(f.reasons) == 0 || slices.Contains(f.reasons, reason.String())) &&
		(len(f.sources) == 0 || slices.Contains(f.sources, source)) &&
		f.passesKey(key) && f.passesID(id)
}

func (f *filter) passesKey(key []byte) bool {
	if len(f.tables) > 0 {
		table, ok := event.Table(key)
		if !ok || !slices.Contains(f.tables, string(table)) {
			return false
		}
	}
	return len(f.keys)+len(f.patterns) == 0 || f.keys[string(key)] ||
		slices.ContainsFunc(f.patterns, func(pattern []byte) bool { return glob.Selects(pattern, key) })
}

func (f *filter) passesID(id conflict.ID) bool {
	if len(f.ids) == 0 {
		return true
	}
	text := id.String()
	return slices.ContainsFunc(f.ids, func(begin string) bool { return strings.HasPrefix(text, begin) })
}

// each calls do with pages of the selected rows after an id. It ends after limit rows (0: no
// limit), or when do fails.
func (t *led) each(ctx context.Context, after []byte, limit uint32, f *filter, do func([]intake.ConflictRow) error) error {
	if first := conflict.BeforeDiverged(); f.diverged && bytes.Compare(after, first) < 0 {
		after = first
	}
	left := int64(limit)
	for {
		most := int64(pageRows)
		if limit > 0 {
			most = min(most, left)
		}
		rows, next, err := t.Conflicts(after, int(most), f.pass)
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			if err := do(rows); err != nil {
				return err
			}
		}
		left -= int64(len(rows))
		if next == nil || limit > 0 && left <= 0 {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		after = next
	}
}

// List implements the service.
func (s *Server) List(req *replaypb.ListRequest, stream grpc.ServerStreamingServer[replaypb.ListResponse]) error {
	f, err := newFilter(req.GetFilter(), false)
	if err != nil {
		return s.answer(err)
	}
	if len(req.GetAfter()) > maxRowID {
		return s.answer(problem.New(problem.Invalid, "conflicts: a row id of %d bytes: want at most %d", len(req.GetAfter()), maxRowID))
	}
	t, err := s.leading(req.GetNamespace(), req.GetPartition())
	if err != nil {
		return s.answer(err)
	}
	var lost error // the stream's error, which the caller already has
	err = t.each(stream.Context(), req.GetAfter(), req.GetLimit(), f, func(rows []intake.ConflictRow) error {
		resp := &replaypb.ListResponse{Rows: make([]*replaypb.Row, len(rows))}
		for i, row := range rows {
			resp.Rows[i] = &replaypb.Row{Id: row.ID, Value: row.Value}
		}
		lost = stream.Send(resp)
		return lost
	})
	if lost != nil || stream.Context().Err() != nil {
		return lost
	}
	return s.answer(t.reading(err))
}

// reading translates the error of a call that only reads.
func (t *led) reading(err error) error {
	if err == nil {
		return nil
	}
	return t.server.elsewhere(t.namespace, t.number, "", "can't read it: "+err.Error())
}

// Purge implements the service.
func (s *Server) Purge(ctx context.Context, req *replaypb.PurgeRequest) (*replaypb.PurgeResponse, error) {
	f, err := newFilter(req.GetFilter(), true)
	if err != nil {
		return nil, s.answer(err)
	}
	for _, id := range req.GetIds() {
		if len(id) == 0 || len(id) > maxRowID {
			return nil, s.answer(problem.New(problem.Invalid, "conflicts: a row id of %d bytes: want 1 to %d", len(id), maxRowID))
		}
	}
	t, err := s.leading(req.GetNamespace(), req.GetPartition())
	if err != nil {
		return nil, s.answer(err)
	}
	resp := &replaypb.PurgeResponse{}
	if len(req.GetIds()) > 0 {
		for ids := range slices.Chunk(req.GetIds(), pageRows) {
			if err := t.purge(ctx, ids, resp); err != nil {
				return nil, s.answer(err)
			}
		}
		return resp, nil
	}
	var failed error // error of a removal, whose outcome may be unknown
	err = t.each(ctx, nil, 0, f, func(rows []intake.ConflictRow) error {
		ids := make([][]byte, len(rows))
		for i, row := range rows {
			ids[i] = row.ID
		}
		failed = t.purge(ctx, ids, resp)
		return failed
	})
	if failed != nil {
		return nil, s.answer(failed)
	}
	if err != nil {
		return nil, s.answer(t.reading(err))
	}
	return resp, nil
}

func (t *led) purge(ctx context.Context, ids [][]byte, resp *replaypb.PurgeResponse) error {
	n, err := t.PurgeConflicts(ctx, ids)
	resp.Removed += uint64(n)
	return t.problem(err)
}
