package redisstream

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	actionDown   = "Check that Redis runs, and that this node reaches the host and port in the sink's URI. redis:// is without encryption, rediss:// with it."
	actionAuth   = "Check user= and password-file= (or password-env=) in the sink's URI, and the user's rights: XADD, XDEL, XINFO, XREVRANGE, MULTI and EXEC for the stream."
	actionRoom   = "Give Redis more memory or disk space, or say maxlen=ENTRIES in the sink's URI."
	actionFenced = "Nothing, if the changefeed was taken over by another node. Otherwise check that nothing else " +
		"writes into the stream. If the cluster's metadata was recreated, so that claims count from the " +
		"beginning again, name another stream in the sink's URI."
	actionConfig = "Correct the sink's URI."
)

// secretError says that the password can't be read.
type secretError struct{ err error }

func (e *secretError) Error() string { return "the password: " + e.err.Error() }
func (e *secretError) Unwrap() error { return e.err }

// verdicts has the meaning of Redis's errors, by the words with which they begin.
var verdicts = []struct {
	words  []string
	code   changefeed.Code
	final  bool
	action string
}{
	{[]string{"NOAUTH", "WRONGPASS", "NOPERM", "ERR invalid password", "ERR Client sent AUTH", "ERR AUTH"}, changefeed.CodeBrokerAuth, false, actionAuth},
	{[]string{"OOM", "MISCONF"}, changefeed.CodeSinkStorage, false, actionRoom},
	{[]string{"READONLY"}, changefeed.CodeBrokerDown, false, "Name the primary in the sink's URI, or all servers: host:port,host:port."},
	{[]string{"WRONGTYPE"}, changefeed.CodeSinkConfig, true, "Name a stream in the sink's URI: the key has another type."},
	{[]string{"ERR DB index", "ERR SELECT"}, changefeed.CodeSinkConfig, true, actionConfig},
	{[]string{"ERR The ID specified in XADD"}, changefeed.CodeFenced, false, actionFenced},
}

// problem returns the error that the operator reads.
func problem(err error, what string) *changefeed.Error {
	if already, ok := errors.AsType[*changefeed.Error](err); ok {
		return already
	}
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeBrokerDown, What: what, Action: actionDown, Err: err}
	if _, ok := errors.AsType[*secretError](err); ok {
		e.Code, e.Action = changefeed.CodeBrokerAuth, actionAuth
		return e
	}
	for _, v := range verdicts {
		if slices.ContainsFunc(v.words, func(w string) bool { return strings.Contains(err.Error(), w) }) {
			e.Code, e.Final, e.Action = v.code, v.final, v.action
			return e
		}
	}
	return e
}

func misconfigured(err error) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: "the sink's URI can't be used", Action: actionConfig, Err: err}
}

func fenced(by, epoch uint64) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, Action: actionFenced,
		What: fmt.Sprintf("the stream was taken over by the claim of epoch %d: this one is of epoch %d", by, epoch)}
}

// elsewhere reports whether another host may serve although this one doesn't.
func elsewhere(err error) bool { return problem(err, "").Code == changefeed.CodeBrokerDown }

// movedTo returns the address that a node of a cluster names for a key. The node may leave out its
// own host.
func movedTo(err error, from string) (address string, ok bool) {
	_, rest, ok := strings.Cut(err.Error(), "MOVED ")
	fields := strings.Fields(rest)
	if !ok || len(fields) < 2 {
		return "", false
	}
	host, port, err := net.SplitHostPort(fields[1])
	if err != nil {
		return "", false
	}
	if host == "" {
		host, _, _ = net.SplitHostPort(from)
	}
	return net.JoinHostPort(host, port), true
}
