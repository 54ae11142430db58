package resp

import (
	"bytes"
	"errors"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Commands for these tests replace some that the tests don't use otherwise. They need only strings
// as their state.
func init() {
	replace := func(name string, spec command.Spec) { *command.Lookup([]byte(name)) = spec }
	// substr key n size: n times a value of size bytes, in parts.
	replace("substr", command.Spec{Name: "substr", Arity: 4, Flags: command.ReadOnly | command.ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1,
		Scope: command.ScopeKeys, Run: runMany, Group: "string"})
	// delifeq key timeout: pops a string like blpop.
	replace("delifeq", command.Spec{Name: "blpop", Arity: 3, Flags: command.Write | command.Blocking | command.RepliesKey, FirstKey: 1, LastKey: 1, KeyStep: 1,
		Scope: command.ScopeKeys, Run: runTake, Group: "string"})
	// setifeq timeout numkeys key ...: pops a string like blmpop.
	replace("setifeq", command.Spec{Name: "blmpop", Arity: -4, Flags: command.Write | command.Blocking | command.MovableKeys | command.RepliesKey, NumKeys: 2,
		Scope: command.ScopeKeys, Run: runTake, Group: "string"})
	// getdel block milliseconds streams key ... id ...: reads strings like xread, and ignores the ids.
	read := *command.Lookup([]byte("xread")).Variants[1] // the one that waits
	read.Run = runReadStrings
	replace("getdel", read)
	// getnolock numkeys key ...: the total size of the keys' values.
	replace("getnolock", command.Spec{Name: "getnolock", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, NumKeys: 1,
		Scope: command.ScopeKeys, Run: runSum, Group: "string"})
}

const numKeysError = "ERR numkeys should be greater than 0"

func runMany(c *command.Context) error {
	n, _ := strconv.Atoi(string(c.Args[2]))
	size, _ := strconv.Atoi(string(c.Args[3]))
	value := bytes.Repeat([]byte("x"), size)
	c.Reply.Array(n)
	for i := range n {
		if bytes.HasPrefix(c.Args[1], []byte("broken")) && i == n/2 {
			return errors.New("the disk is gone")
		}
		copy(value, strconv.Itoa(i))
		if m, ok, _ := c.View.Meta(c.Args[1]); ok && len(m.Value) == 1 && m.Value[0] >= 'A' {
			value[size-1] = m.Value[0]
		}
		c.Reply.Bulk(value)
		if err := c.Reply.Part(); err != nil {
			return err
		}
	}
	return nil
}

func runTake(c *command.Context) error {
	keys := c.Spec.KeyPositions(nil, c.Args)
	at, _ := timeoutAt(c.Spec, c.Args)
	seconds, err := strconv.ParseFloat(string(c.Args[at]), 64)
	if err != nil {
		c.Reply.Error("ERR timeout is not a float or out of range")
		return nil
	}
	for _, i := range keys {
		m, ok, _ := c.View.Meta(c.Args[i])
		if !ok {
			continue
		}
		c.Reply.Array(2)
		c.Reply.Bulk(c.Args[i])
		c.Reply.Bulk(m.Value)
		del := *c
		del.Spec, del.Args, del.Reply = command.Lookup([]byte("del")), [][]byte{nil, c.Args[i]}, &command.Reply{}
		return del.Spec.Run(&del)
	}
	if len(keys) == 0 {
		c.Reply.Error(numKeysError)
		return nil
	}
	c.Reply.NullArray()
	if c.MayBlock {
		c.Block = command.Block{Wanted: true, Milliseconds: int64(seconds * 1000)}
	}
	return nil
}

func runReadStrings(c *command.Context) error {
	var found command.Reply
	n := 0
	for _, i := range c.Spec.KeyPositions(nil, c.Args) {
		if m, ok, _ := c.View.Meta(c.Args[i]); ok {
			found.Array(2)
			found.Bulk(c.Args[i])
			found.Bulk(m.Value)
			n++
		}
	}
	if n == 0 {
		c.Reply.NullArray()
		c.Block = command.Block{Wanted: c.MayBlock, Milliseconds: command.Timeout(c.Args[command.BlockAt(c.Args)], time.Millisecond)}
		return nil
	}
	c.Reply.Array(n)
	c.Reply.Buf = append(c.Reply.Buf, found.Buf...)
	return nil
}

func runSum(c *command.Context) error {
	keys := c.Spec.KeyPositions(nil, c.Args)
	if len(keys) == 0 {
		c.Reply.Error(numKeysError)
		return nil
	}
	n := 0
	for _, i := range keys {
		m, _, err := c.View.Meta(c.Args[i])
		if err != nil {
			return err
		}
		n += len(m.Value)
	}
	c.Reply.Int(int64(n))
	return nil
}
