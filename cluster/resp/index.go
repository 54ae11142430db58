package resp

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// The commands of secondary indexes cover all partitions on every port. As in Redis, only database 0
// has indexes. index_define.go changes definitions, and index_search.go runs queries.

// answerAlone makes a command that runs after all earlier ones of its connection. answer writes its reply.
func answerAlone(answer func(*session, *command.Reply, [][]byte) error) func(*round, *command.Spec, [][]byte) string {
	return func(rd *round, spec *command.Spec, args [][]byte) (problem string) {
		rd.finish()
		if spec.Flags&command.Write != 0 {
			rd.wrote = rd.session.ns
		}
		r := command.Reply{RESP3: rd.session.mu.resp3, Account: &rd.out.account}
		defer r.Release()
		if err := cmp.Or(answer(rd.session, &r, args), r.Err()); err != nil {
			return err.Error()
		}
		rd.replies.raw(r.Buf)
		return ""
	}
}

func ftCreate(who *session, r *command.Reply, args [][]byte) error {
	d, err := index.ParseDefinition(args[1:])
	if err == nil {
		err = who.recordIndex("FT.CREATE", d.Name, who.srv.CreateIndex(who.ns, d))
	}
	r.OK()
	return err
}

func ftDropIndex(who *session, r *command.Reply, args [][]byte) error {
	if len(args) > 3 || len(args) == 3 && !isWord(args[2], "dd") {
		return errors.New(command.ErrSyntax)
	}
	if len(args) == 3 {
		if err := who.srv.deleteIndexed(who.ns, who.rights, string(args[1])); err != nil {
			return err
		}
	}
	r.OK()
	return who.recordIndex("FT.DROPINDEX", string(args[1]), who.srv.DropIndex(who.ns, string(args[1])))
}

// recordIndex writes a change of an index to the audit log, and returns its error. It leaves out the
// commands that found nothing to do: applications create their indexes at each start.
func (s *session) recordIndex(what, name string, err error) error {
	if errors.Is(err, ErrIndexExists) || errors.Is(err, index.ErrUnknown) {
		return err
	}
	details := map[string]string{"namespace": s.ns.Name, "index": name}
	e := audit.Entry{Who: s.author(), From: s.from, What: what, Details: details}
	if err != nil {
		e.Error = err.Error()
	}
	s.srv.opt.Audit.Record(e)
	return err
}

func ftList(who *session, r *command.Reply, _ [][]byte) error {
	names, err := who.srv.IndexNames(who.ns)
	r.Set(len(names))
	for _, name := range names {
		r.BulkString(name)
	}
	return err
}

func ftSearch(who *session, r *command.Reply, args [][]byte) error {
	return who.srv.search(who.ns, who.rights, r, args)
}

// hidxFrom answers HIDX.FROM. The table needs its namespace in front unless the connection has one.
func hidxFrom(who *session, r *command.Reply, args [][]byte) error {
	ns := who.ns
	name, table, prefixed := bytes.Cut(args[1], []byte{':'})
	switch bound := who.mu.bound != ""; {
	case bound && (!prefixed || string(name) != who.mu.home):
		table = args[1]
	case !bound && !prefixed:
		return errors.New(withoutNamespace(args[0]))
	case !bound:
		var problem string
		if ns, problem = who.namespace(name, args[0], args[1]); problem != "" {
			return errors.New(problem)
		}
	}
	return who.srv.search(ns, who.rights, r, append([][]byte{args[0], table}, args[2:]...))
}

func ftInfo(who *session, r *command.Reply, args [][]byte) error {
	x, err := who.srv.DescribeIndex(who.ns, string(args[1]))
	if err != nil {
		return err
	}
	named := func(name string) *command.Reply {
		r.Status(name)
		return r
	}
	r.Map(12)
	named("index_name").BulkString(x.Name)
	named("index_options").Array(0)
	named("index_definition").Map(3)
	named("key_type").Status(x.KeyType())
	named("default_score").Double(1)
	named("prefixes")
	replyTexts(r, x.Prefixes)
	named("attributes").Array(len(x.Fields))
	for i := range x.Fields {
		replyIndexField(r, &x.Fields[i])
	}
	named("num_docs").Int(x.Keys)
	named("num_records").Int(x.Entries)
	named("inverted_sz_mb").Double(float64(x.Bytes) / (1 << 20))
	named("hash_indexing_failures").Int(x.Invalid)
	named("indexing").Int(oneIf(x.State != index.Ready))
	named("percent_indexed").Double(x.Progress)
	named("state").Status(x.State.String())
	named("counts_estimated").Int(oneIf(x.Estimated))
	return nil
}

func replyIndexField(r *command.Reply, f *index.Field) {
	pairs := []string{"identifier", f.Source, "attribute", f.Name, "type", string(f.Type)}
	if f.Type == index.Tag {
		pairs = append(pairs, "SEPARATOR", f.Separator)
	}
	if !r.RESP3 {
		replyTexts(r, append(pairs, f.Flags()...))
		return
	}
	r.Map(len(pairs)/2 + 1)
	for _, s := range append(pairs, "flags") {
		r.BulkString(s)
	}
	replyTexts(r, f.Flags())
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// dropIndexesForFlush removes the indexes before FLUSHDB or FLUSHALL, as Redis does. Those of tables stay:
// they are the operator's.
func (rd *round) dropIndexesForFlush(spec *command.Spec, args [][]byte) (problem string) {
	ns := rd.session.ns
	if spec.Name == "flushall" {
		ns = rd.session.databases()[0]
	}
	if !ns.mayHaveIndexes() || !command.FlushArguments(args) {
		return ""
	}
	rd.finish()
	names, err := askJSON[[]string](rd.srv, ns, 1, command.ListStep())
	for i := 0; err == nil && i < len(names[0]); i++ {
		err = rd.srv.dropUnlessOfTable(ns, names[0][i])
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
