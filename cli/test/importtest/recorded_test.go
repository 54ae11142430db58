package importtest

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// playMaster serves a dump and a stream that Debian's Redis can't: it has no JSON and no expiring fields, and
// sends nothing malformed.
func playMaster(t *testing.T, dump []byte, stream string) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	id := strings.Repeat("a", 40)
	go func() {
		_ = redcon.Serve(l, func(c redcon.Conn, cmd redcon.Command) { // it ends with the listener
			switch strings.ToLower(string(cmd.Args[0])) {
			case "info":
				c.WriteBulkString("redis_version:8.0.0\r\nrole:master\r\nmaster_replid:" + id + "\r\n")
			case "psync":
				c.WriteRaw(fmt.Appendf(nil, "\n+FULLRESYNC %s 0\r\n\n$%d\r\n%s%s", id, len(dump), dump, stream))
			case "replconf":
				if string(cmd.Args[1]) != "ACK" {
					c.WriteString("OK")
				}
			default:
				c.WriteError("ERR unknown command")
			}
		}, nil, nil)
	}()
	return l.Addr().String()
}

func encode(text string) string {
	var b []byte
	for line := range strings.SplitSeq(text, "|") {
		b = redcon.AppendArray(b, len(strings.Fields(line)))
		for word := range strings.FieldsSeq(line) {
			b = redcon.AppendBulkString(b, word)
		}
	}
	return string(b)
}

func TestRecordedStreams(t *testing.T) {
	t.Parallel()
	testkit.NeedsProcess(t)
	var dump bytes.Buffer
	f := rdb.NewFile(&dump)
	f.Key([]byte("doc"), 1, event.TypeJSON, 0) // it has expired, like the field
	f.Value(event.TypeJSON, []byte(`{"a":[1]}`))
	at := f.Open([]byte("hash"), 0, event.TypeHash, true)
	f.Item(event.TypeHash, []byte("f"), []byte("1"), 1)
	f.Count(at, 1)
	must(t, f.Close())
	w := newWorld(t, "", 1, 2)

	stream := encode("SELECT 0|JSON.ARRAPPEND doc $.a 2|PERSIST doc|HINCRBY hash f 1|" +
		"HPEXPIREAT hash 4102444800000 FIELDS 1 f|" +
		"JSON.MSET a $ 1 b $ 2|MSETEX 2 c 3 d 4 NX PXAT 4102444800000|SET last 1")
	w.url = "redis://" + playMaster(t, dump.Bytes(), stream)
	w.start()
	testkit.Await(t, "the last command", func() error {
		got := ""
		for line := range strings.SplitSeq("JSON.GET doc|HGET hash f|HPEXPIRETIME hash FIELDS 1 f|JSON.GET a|JSON.GET b|"+
			"MGET c d|PEXPIRETIME d", "|") {
			got += fmt.Sprint(w.target.Do(t.Context(), anys(strings.Fields(line))...).Val(), " ")
		}
		if want := `{"a":[1,2]} 2 [4102444800000] 1 2 [3 4] 4102444800000 `; got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
	w.importer.Kill()
	w.run("--abort --no-confirm", 0)

	damaged := bytes.Replace(dump.Bytes(), []byte("[1]"), []byte("[2]"), 1)
	for _, c := range []struct {
		dump   []byte
		stream string
		code   int
		text   string
	}{
		{dump.Bytes(), encode("PING") + "SET a 1\r\n", 2, "the replication stream is malformed at offset 14"},
		{dump.Bytes(), encode("BF.ADD filter x"), 3, `"BF.ADD" of key "filter" can't be replayed: ZanKV lacks this command`},
		{dump.Bytes(), encode("EVAL return 1 k"), 3, `"EVAL" of key "k" can't be replayed`},
		{dump.Bytes(), encode("EXEC"), 3, `"EXEC" can't be replayed`},
		{dump.Bytes(), encode("LPUSH hash x"), 3, "WRONGTYPE"},
		{damaged, "", 2, "the checksum is wrong"},
		{[]byte("REDIS0015\xff"), "", 2, `version "0015" isn't known`},
	} {
		w.url = "redis://" + playMaster(t, c.dump, c.stream)
		w.run("", c.code, c.text)
		w.run("--abort --no-confirm", 0)
	}
}
