package transport

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// cutting makes a node's connections break after so many written bytes.
func cutting(bytes int) func(*Options, *testNode) {
	return func(o *Options, _ *testNode) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dialTCP(ctx, addr)
			return &limitConn{Conn: conn, left: bytes}, err
		}
	}
}

// TestSnapshotResumes breaks every connection before it could carry a whole file. So the transfer
// only ends if each attempt goes on where the last one broke off.
func TestSnapshotResumes(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, receiving(parent))
	a := startNode(t, n, 1, cutting(2*dataStep+1000))
	dir := writeFiles(t, 100, 5*dataStep, 0, 2*dataStep+5)
	for attempt := 1; a.SendSnapshot(t.Context(), 2, testHeader, dir) != nil; attempt++ {
		await(t, b.aborted, "abort")
		if attempt == 20 {
			t.Fatalf("not done after %d attempts; %d bytes were received", attempt, b.Metrics().SnapshotReceivedBytes)
		}
	}
	checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
}

// TestSnapshotSupersedes lets a sender die in a way that its connection doesn't show. The next
// sender's transfer goes on with its files at once.
func TestSnapshotSupersedes(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, receiving(parent))
	dir := writeFiles(t, 10)
	whole := mustRead(t, dir)["000000.10.sst"].data
	m, err := encodeManifest(manifest{header: testHeader, offer: &offer{}, files: []file{{name: "000000.10.sst", size: 10, mode: 0o600}}})
	if err != nil {
		t.Fatal(err)
	}
	p := rawSnapshot(t, n, m)
	p.write(appendFrame(appendFrame(nil, frameFile, make([]byte, 4)), frameData, []byte(whole[:7])))
	for b.Metrics().SnapshotReceivedBytes < 7 {
		runtime.Gosched()
	}
	if err := startNode(t, n, 1, nil).SendSnapshot(t.Context(), 2, testHeader, dir); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, dir, await(t, b.finished, "snapshot"))
	if got := b.Metrics().SnapshotReceivedBytes; got != 10 {
		t.Errorf("%d bytes were received, want the 7 of the first sender and the missing 3", got)
	}
	await(t, b.aborted, "end of the first transfer")
}

// change overwrites the middle of a file.
func change(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestSnapshotOfAnotherReplica breaks off a transfer and goes on with another snapshot. Its files
// have the same names, but only some have the same content.
func TestSnapshotOfAnotherReplica(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, receiving(parent))
	first := writeFiles(t, 1000, 2000, dataStep, 3000)
	a := startNode(t, n, 1, cutting(dataStep+2000)) // in the third file
	if err := a.SendSnapshot(t.Context(), 2, testHeader, first); err == nil {
		t.Fatal("the connection didn't break")
	}
	await(t, b.aborted, "abort")
	if err := os.WriteFile(filepath.Join(parent, RestName, "unknown"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	second := writeFiles(t, 1000, 2000, dataStep, 3000)
	change(t, filepath.Join(second, "000001.2000.sst"))
	change(t, filepath.Join(second, "000003.3000.sst"))
	before := b.Metrics().SnapshotReceivedBytes
	if err := startNode(t, n, 3, nil).SendSnapshot(t.Context(), 2, testHeader, second); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, second, await(t, b.finished, "snapshot"))
	if got := b.Metrics().SnapshotReceivedBytes - before; got != 2000+dataStep+3000 {
		t.Errorf("%d bytes were sent again, want those of the changed files and of the one that was cut", got)
	}
}

// storing makes a node take files from a store.
func storing(parent, store string) func(*Options, *testNode) {
	return func(o *Options, node *testNode) {
		receiving(parent)(o, node)
		o.Stored = func(_, name string) string { return filepath.Join(store, name) }
	}
}

// TestSnapshotTakesStoredFiles checks that files of the store aren't sent, and that the store
// stays as it is, whatever the snapshot has under the names of its files.
func TestSnapshotTakesStoredFiles(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	snapshot, store := writeFiles(t, 1000, 2000, 3000), writeFiles(t, 1000, 2000, 3000)
	if err := os.Truncate(filepath.Join(store, "000002.3000.sst"), 2500); err != nil {
		t.Fatal(err)
	}
	change(t, filepath.Join(store, "000001.2000.sst"))
	was := mustRead(t, store)
	// An earlier transfer, of a snapshot with a shorter file 2, has taken it from the store.
	if err := os.Mkdir(filepath.Join(parent, RestName), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(filepath.Join(store, "000002.3000.sst"), filepath.Join(parent, RestName, "000002.3000.sst")); err != nil {
		t.Fatal(err)
	}
	b := startNode(t, n, 2, storing(parent, store))
	if err := startNode(t, n, 1, nil).SendSnapshot(t.Context(), 2, testHeader, snapshot); err != nil {
		t.Fatal(err)
	}
	checkSameFiles(t, snapshot, await(t, b.finished, "snapshot"))
	if got := b.Metrics().SnapshotReceivedBytes; got != 5000 {
		t.Errorf("%d bytes were sent, want the 5000 that the store doesn't have", got)
	}
	for name, now := range mustRead(t, store) {
		if now != was[name] {
			t.Errorf("file %s of the store has changed", name)
		}
	}
}

// TestSnapshotFromEarlierRelease sends what senders without an offer send. What is left of another
// transfer doesn't disturb them.
func TestSnapshotFromEarlierRelease(t *testing.T) {
	n, parent := newTestNet(), t.TempDir()
	b := startNode(t, n, 2, receiving(parent))
	if err := os.Mkdir(filepath.Join(parent, RestName), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(parent, RestName, "a"), []byte("ab"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := rawSnapshot(t, n, manifestOf(t, file{name: "a", size: 3, mode: 0o644}))
	sum := checksum([]byte("abc"))
	frames := appendFrame(nil, frameFile, make([]byte, 4))
	frames = appendFrame(frames, frameData, []byte("abc"))
	frames = appendFrame(frames, frameFileEnd, le.AppendUint32(le.AppendUint64(nil, 3), sum))
	end := le.AppendUint64(le.AppendUint32(nil, 1), 3)
	p.write(appendFrame(frames, frameEnd, le.AppendUint32(end, checksum(le.AppendUint32(nil, sum)))))
	r := bufio.NewReader(p.conn)
	for _, want := range []string{"\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00", "\x01\x00\x00\x00\x00\x00"} {
		if _, payload, err := readFrame(r, map[byte]uint32{frameAnswer: 10, frameResult: 6}, nil); err != nil || string(payload) != want {
			t.Fatalf("the receiver says %q (%v), want %q", payload, err, want)
		}
	}
	if got := mustRead(t, await(t, b.finished, "snapshot")); len(got) != 1 || got["a"].data != "abc" {
		t.Errorf("received %v", got)
	}
}

// TestSnapshotToEarlierRelease sends to a receiver that ignores offers, and that takes only the
// frames of the first version.
func TestSnapshotToEarlierRelease(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	n, received := newTestNet(), make(chan string, 1)
	n.set(2, l.Addr().String())
	go func() { received <- earlierReceiver(t, l) }()
	a := startNode(t, n, 1, func(o *Options, _ *testNode) { o.Rsync = &Rsync{Port: 1, Module: "m", Root: "/"} })
	dir := writeFiles(t, 10, 0, dataStep+1)
	if err := a.SendSnapshot(t.Context(), 2, testHeader, dir); err != nil {
		t.Fatal(err)
	}
	want := ""
	for _, name := range []string{"000000.10.sst", "000001.0.sst", fmt.Sprintf("000002.%d.sst", dataStep+1)} {
		want += mustRead(t, dir)[name].data
	}
	if got := await(t, received, "snapshot"); got != want {
		t.Errorf("received %d bytes, want %d, or their content differs", len(got), len(want))
	}
	if log := a.logs.String(); !strings.Contains(log, "rsync hasn't fetched") {
		t.Errorf("no word about rsync:\n%s", log)
	}
}

// earlierReceiver accepts one snapshot and returns the content of its files.
func earlierReceiver(t *testing.T, l net.Listener) string {
	conn, err := l.Accept()
	if err != nil {
		t.Error(err)
		return ""
	}
	defer func() { _ = conn.Close() }()
	if _, err := readHello(conn); err != nil {
		t.Error(err)
	}
	_, _ = conn.Write(appendWelcome(nil, welcome{status: StatusOK, node: 2}))
	limits := map[byte]uint32{frameManifest: maxManifest, frameFile: 4, frameData: 1 << 20, frameFileEnd: 12, frameEnd: 16}
	r, content := bufio.NewReader(conn), strings.Builder{}
	for {
		kind, payload, err := readFrame(r, limits, nil)
		if err != nil {
			t.Error(err)
			return ""
		}
		switch kind {
		case frameManifest:
			_, _ = conn.Write(appendFrame(nil, frameAnswer, []byte("\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00")))
		case frameData:
			content.Write(payload)
		case frameEnd:
			_, _ = conn.Write(appendFrame(nil, frameResult, []byte("\x01\x00\x00\x00\x00\x00")))
			return content.String()
		}
	}
}
