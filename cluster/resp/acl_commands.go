package resp

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
)

// Applied waits until all nodes apply a change that is stored. Its error says which don't.
type Applied func() error

const (
	usersOfDatabase = "ERR a database has no users of its own: log in to its namespace, and use SELECT"
	usersFixed      = "ERR this server can't store users"
	badPasswordBits = "ERR ACL GENPASS argument must be the number of bits for the output password, " +
		"a positive number up to 4096"
)

// aclAnswer returns the handler of a command about the users of the client's namespace. answer returns the
// error reply, or "" if it has replied.
func aclAnswer(answer func(*conn, *command.Reply, [][]byte) string) func(*conn, *command.Reply, [][]byte) {
	return func(c *conn, r *command.Reply, args [][]byte) {
		problem := c.session.mayUseChannels() // users belong to a namespace, like channels
		if problem == "" && c.session.home.Database != 0 {
			problem = usersOfDatabase
		}
		if problem == "" {
			problem = answer(c, r, args)
		}
		if problem != "" {
			r.Error(problem)
		}
	}
}

// userName returns the name of the user that a client means. A namespace's name stands for its own user.
func (ns *Namespace) userName(given []byte) string {
	if string(given) == ns.Name {
		return acl.Default
	}
	return string(given)
}

// user returns a user of the namespace, or nil.
func (ns *Namespace) user(name string) *acl.User {
	if name == acl.Default {
		return acl.DefaultUser(!ns.DefaultOff, ns.OwnPassword)
	}
	return ns.Users[name]
}

func (ns *Namespace) userNames() []string {
	names := slices.AppendSeq([]string{acl.Default}, maps.Keys(ns.Users))
	slices.Sort(names)
	return names
}

func aclSetUser(c *conn, r *command.Reply, args [][]byte) (problem string) {
	if refusal := c.srv.opt.UsersRefusal; refusal != nil {
		if err := refusal(); err != nil {
			return "ERR " + err.Error()
		}
	}
	name := c.session.home.userName(args[2])
	rules := make([]string, len(args)-3)
	for i := range rules {
		rules[i] = string(args[3+i])
	}
	var id [8]byte
	rand.Read(id[:])
	problem = c.changeUsers("ACL SETUSER", func(d *acl.Directory) (map[string]string, error) {
		u, err := d.Set(name, rules, binary.LittleEndian.Uint64(id[:]))
		if err != nil {
			return nil, err
		}
		return map[string]string{
			"user": name, "flags": strings.Join(u.Flags(), " "), "rights": u.Rights(),
			"hashes": strconv.Itoa(len(u.Passwords())),
		}, nil
	})
	if problem == "" {
		r.OK()
	}
	return problem
}

func aclDelUser(c *conn, r *command.Reply, args [][]byte) (problem string) {
	var names, deleted []string
	for _, arg := range args[2:] {
		names = append(names, c.session.home.userName(arg))
	}
	problem = c.changeUsers("ACL DELUSER", func(d *acl.Directory) (_ map[string]string, err error) {
		if deleted, err = d.Delete(names); err != nil || len(deleted) == 0 {
			return nil, err
		}
		return map[string]string{"users": strings.Join(deleted, " ")}, nil
	})
	if problem == "" {
		r.Int(int64(len(deleted)))
	}
	return problem
}

// changeUsers changes the users of the client's namespace on all nodes. change may run several times. It
// returns the details for the audit log, or nil if it changed nothing. They describe the result, because the
// arguments and the texts of their errors may hold passwords.
func (c *conn) changeUsers(what string, change func(*acl.Directory) (map[string]string, error)) (problem string) {
	if c.srv.opt.ChangeUsers == nil {
		return usersFixed
	}
	who, entry := &c.session, audit.Entry{Who: c.session.author(), From: c.nc.RemoteAddr().String(), What: what}
	ctx, cancel := c.srv.databaseContext()
	defer cancel()
	who.changesUsers.Store(true)
	applied, err := c.srv.opt.ChangeUsers(ctx, who.home.Name, func(d *acl.Directory) (err error) {
		entry.Details, err = change(d)
		return err
	})
	if err != nil {
		entry.Error, problem = err.Error(), "ERR "+err.Error()
	}
	if entry.Details != nil {
		entry.Details["namespace"] = who.home.Name
		c.srv.opt.Audit.Record(entry)
	}
	if err == nil {
		if err := applied(); err != nil {
			problem = "ERR the change is stored, but " + err.Error()
		}
	}
	who.changesUsers.Store(false)
	c.refresh()
	return problem
}

func aclGetUser(c *conn, r *command.Reply, args [][]byte) (problem string) {
	u := c.session.home.user(c.session.home.userName(args[2]))
	if u == nil {
		r.Null()
		return ""
	}
	selectors := u.Selectors()
	r.Map(6)
	r.BulkString("flags")
	r.Set(len(u.Flags()))
	for _, flag := range u.Flags() {
		r.BulkString(flag)
	}
	r.BulkString("passwords")
	replyTexts(r, u.Passwords())
	replySelector(r, selectors[0])
	r.BulkString("selectors")
	r.Array(len(selectors) - 1)
	for _, s := range selectors[1:] {
		r.Map(3)
		replySelector(r, s)
	}
	return ""
}

func replySelector(r *command.Reply, s acl.Selector) {
	for _, text := range []string{"commands", s.Commands, "keys", s.Keys, "channels", s.Channels} {
		r.BulkString(text)
	}
}

func replyTexts(r *command.Reply, texts []string) {
	r.Array(len(texts))
	for _, text := range texts {
		r.BulkString(text)
	}
}

func aclList(c *conn, r *command.Reply, _ [][]byte) (problem string) {
	names := c.session.home.userNames()
	r.Array(len(names))
	for _, name := range names {
		r.BulkString(c.session.home.user(name).String())
	}
	return ""
}

func aclUsers(c *conn, r *command.Reply, _ [][]byte) (problem string) {
	replyTexts(r, c.session.home.userNames())
	return ""
}

func aclDryRun(c *conn, r *command.Reply, args [][]byte) (problem string) {
	u, line := c.session.home.user(c.session.home.userName(args[2])), args[3:]
	if u == nil {
		return "ERR User '" + string(args[2]) + "' not found"
	}
	spec, problem := command.ResolveDry(line)
	if problem != "" {
		return problem
	}
	if d := u.Check(spec, line); d.Reason != acl.Allowed {
		r.BulkString(d.Reason.Explain(u.Name(), d.Object(spec, line)))
	} else {
		r.OK()
	}
	return ""
}

func aclWhoAmI(who *session, r *command.Reply, _ [][]byte) { r.BulkString(who.user()) }

func aclCat(_ *session, r *command.Reply, args [][]byte) {
	if len(args) == 2 {
		replyTexts(r, command.Categories())
		return
	}
	switch specs, ok := acl.Category(string(args[2])); {
	case len(args) > 3:
		r.Error(wrongSubcommand(args))
	case !ok:
		r.Error(fmt.Sprintf("ERR Unknown category '%.128s'", args[2]))
	default:
		r.Array(len(specs))
		for _, spec := range specs {
			r.BulkString(spec.Name)
		}
	}
}

func aclGenPass(_ *session, r *command.Reply, args [][]byte) {
	bits, ok := int64(256), true
	if len(args) > 2 {
		bits, ok = command.ParseInt(args[2])
	}
	switch {
	case len(args) > 3:
		r.Error(wrongSubcommand(args))
	case !ok:
		r.Error(command.ErrNotInteger)
	case bits <= 0 || bits > 4096:
		r.Error(badPasswordBits)
	default:
		digits := int(bits+3) / 4
		r.BulkString(randomHex((digits + 1) / 2)[:digits])
	}
}
