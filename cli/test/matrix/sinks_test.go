package matrix

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/parquet-go/parquet-go"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
)

// The paths that end in lines of JSON.

// withoutLibraries is a part of the warning that names a namespace's libraries.
const withoutLibraries = "has only keys, and leaves out the libraries "

// folded is the end of a path whose lines a function collects.
func folded(collect func(lines *bytes.Buffer) error) end {
	return func() (content, error) {
		var lines bytes.Buffer
		if err := collect(&lines); err != nil {
			return nil, err
		}
		return fold(lines.Bytes())
	}
}

func (tr *trip) tail(flags ...string) end {
	p := tr.background(tr.CDC, append([]string{"tail", "--nodes", tr.source().grpc, "--follow"}, flags...)...)
	must(tr.T, p.AwaitOutput(tr.Context(), withoutLibraries))
	return folded(func(lines *bytes.Buffer) error {
		output, err := p.Output()
		for line := range strings.Lines(output) {
			if strings.HasPrefix(line, "{") { // the rest is standard error
				lines.WriteString(line)
			}
		}
		return errors.Join(err, p.Alive())
	})
}

func byTail(tr *trip) end {
	far := tr.tail("--from", "earliest")
	tr.reaches(far, tr.story.before)
	tr.change()
	return far
}

func byTailSnapshot(tr *trip) end {
	tr.change()
	return tr.tail("--snapshot")
}

// feed creates a changefeed between the two phases.
func (tr *trip) feed(id, uri string, flags ...string) {
	create := []string{"changefeed", "create", "--nodes", tr.source().grpc, "-c", id, "--all-databases",
		"--sink-uri", uri}
	done := tr.try(tr.CDC, append(create, flags...)...)
	must(tr.T, done.Err())
	if strings.Contains(done.Stderr, withoutLibraries+"gone, kept and indexes changed, dropped, same;") != tr.keysOnly {
		tr.Errorf("warnings: %q", done.Stderr)
	}
	tr.change()
}

func intoKafka(tr *trip) end {
	broker := tr.broker()
	tr.feed("kafka", "kafka://"+broker+"/"+tr.topic("{namespace}"), "--on-growth", "add")
	return folded(func(lines *bytes.Buffer) error {
		for _, name := range tr.story.databases() {
			for _, number := range []string{"0", "1"} {
				done := tr.try("kcat", "-C", "-e", "-q", "-b", broker, "-t", tr.topic(name), "-p", number, "-f", "%s")
				if lines.WriteString(done.Stdout); done.Code != 0 {
					return done.Err()
				}
			}
		}
		return nil
	})
}

// archived reads the archives of all partitions.
func (tr *trip) archived(uri string) end {
	return folded(func(lines *bytes.Buffer) error {
		for _, name := range tr.story.databases() {
			for number := range uint32(2) {
				r, err := archive.Open(uri, name, number, archive.ReadOptions{Cluster: "dc-a"})
				if err != nil {
					return err
				}
				all := r.Lines()
				var line []byte
				for ; err == nil; line, _, err = all.Next() {
					lines.Write(line)
				}
				if closed := all.Close(); closed != nil || !errors.Is(err, io.EOF) {
					return errors.Join(err, closed)
				}
			}
		}
		return nil
	})
}

func intoDirectory(tr *trip) end {
	uri := "file://" + tr.TempDir()
	tr.feed("directory", uri)
	return tr.archived(uri)
}

func intoBucket(tr *trip) end {
	uri := tr.bucket.URI(tr.topic("archive"))
	tr.feed("bucket", uri)
	return tr.archived(uri)
}

func intoParquet(tr *trip) end {
	tr.feed("parquet", tr.bucket.URI(tr.topic("lake"))+"&format=parquet&upload-every=1s")
	type row struct {
		Line string `parquet:"line"`
	}
	return folded(func(lines *bytes.Buffer) error {
		files, err := filepath.Glob(filepath.Join(tr.bucket.Folder, s3test.Bucket, tr.topic("lake"), "*/*.parquet"))
		for _, file := range files {
			rows, failed := parquet.ReadFile[row](file)
			for _, r := range rows {
				lines.WriteString(r.Line)
			}
			err = errors.Join(err, failed)
		}
		return err
	})
}

func intoRedisStream(tr *trip) end {
	address := tr.redis(tr.TempDir()).Addr()
	tr.feed("stream", "redis://"+address+"/"+tr.streamName())
	return folded(func(lines *bytes.Buffer) error {
		r := reader{ctx: tr.Context(), c: connect(address, 0)}
		for _, key := range r.strings("KEYS", "*") {
			if got(&r, r.c.Type(r.ctx, key)) != "stream" {
				continue
			}
			for _, entry := range got(&r, r.c.XRange(r.ctx, key, "-", "+")) {
				text, _ := entry.Values["value"].(string)
				lines.WriteString(text)
			}
		}
		return errors.Join(r.err, r.c.Close())
	})
}

func intoNATS(tr *trip) end {
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: tr.TempDir(), NoLog: true, NoSigs: true,
	})
	must(tr.T, err)
	s.Start()
	tr.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	if !s.ReadyForConnections(testkit.Patience) {
		tr.Fatal("NATS hasn't started")
	}
	conn, err := nats.Connect(s.ClientURL())
	must(tr.T, err)
	tr.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	must(tr.T, err)
	tr.feed("nats", s.ClientURL()+"/"+tr.streamName())
	return folded(func(lines *bytes.Buffer) error {
		streams := js.ListStreams(tr.Context())
		for info := range streams.Info() {
			stream, err := js.Stream(tr.Context(), info.Config.Name)
			for number := uint64(1); err == nil && number <= info.State.LastSeq; number++ {
				var m *jetstream.RawStreamMsg
				if m, err = stream.GetMsg(tr.Context(), number); err == nil {
					lines.Write(m.Data)
				}
			}
			if err != nil {
				return err
			}
		}
		return streams.Err()
	})
}

func intoWebhook(tr *trip) end {
	var mu sync.Mutex
	var bodies []byte
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var lines []json.RawMessage
		if err := json.NewDecoder(r.Body).Decode(&lines); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, line := range lines {
			bodies = append(bodies, line...)
		}
	}))
	tr.Cleanup(hook.Close)
	tr.feed("webhook", hook.URL)
	return folded(func(lines *bytes.Buffer) error {
		mu.Lock()
		defer mu.Unlock()
		lines.Write(bodies)
		return nil
	})
}

func intoCluster(tr *trip) end {
	b := tr.target("sink")
	tr.feed("cluster", "zankv://"+b.grpc)
	return tr.at(b.redis)
}
