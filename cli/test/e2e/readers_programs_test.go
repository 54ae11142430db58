package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// javaReader starts a Java program with the libraries that deployments/toolchain/clients installs for
// readers of topics.
func javaReader(t *testing.T, home, name string, args ...string) {
	t.Helper()
	java := []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.configurationFile=" + filepath.Join("testdata", "readers", "log4j2.xml"),
		"-cp", filepath.Join(home, "readers", "*")}
	p := processes.New(name, filepath.Join(t.TempDir(), "log"), "java", append(java, args...)...)
	must(t, name, p.Start())
	t.Cleanup(p.Kill)
	showLogs(t, p.LogTail)
}

// startTable starts a mode of testdata/readers/Readers.java, and returns what reads its table.
func startTable(t *testing.T, home string, k *processes.Kafka, mode, topic string) func(context.Context) (contents, error) {
	t.Helper()
	dir := t.TempDir()
	javaReader(t, home, mode, filepath.Join("testdata", "readers", "Readers.java"), mode, k.Addr(), topic, dir)
	return func(context.Context) (contents, error) {
		changes, err := os.ReadFile(filepath.Join(dir, "table"))
		if err != nil {
			return nil, err
		}
		rows := map[string][]byte{}
		for line := range bytes.Lines(changes) {
			key, row, _ := bytes.Cut(line, []byte(" "))
			if !bytes.HasSuffix(row, []byte("\n")) {
				break // it is being written
			}
			if rows[string(key)] = row; len(row) == 1 {
				delete(rows, string(key))
			}
		}
		return contentsOf(rows, mode == "flink")
	}
}

// connectors is a standalone worker of Kafka Connect. One connector writes into a file, the
// other ones into tables of a database.
type connectors struct {
	lines string // the file
	*postgres
}

// startConnect starts the worker with the settings that the manual names.
func startConnect(t *testing.T, home string, k *processes.Kafka, database *postgres) *connectors {
	t.Helper()
	dir := t.TempDir()
	c := &connectors{lines: filepath.Join(dir, "lines"), postgres: database}
	ports, err := freeport.Find(1)
	must(t, "a port", err)
	worker := fmt.Sprintf("bootstrap.servers=%s\nlisteners=http://127.0.0.1:%d\noffset.storage.file.filename=%s\nplugin.path=%s\nplugin.discovery=service_load\n"+
		"key.converter=org.apache.kafka.connect.json.JsonConverter\nvalue.converter=org.apache.kafka.connect.json.JsonConverter\n",
		k.Addr(), ports[0], filepath.Join(dir, "offsets"), filepath.Join(home, "connect"))
	must(t, "settings", os.WriteFile(filepath.Join(dir, "worker.properties"), []byte(worker), 0o600))
	args := []string{"org.apache.kafka.connect.cli.ConnectStandalone", filepath.Join(dir, "worker.properties")}

	const text = "org.apache.kafka.connect.storage.StringConverter"
	withoutTombstones := map[string]string{"transforms": "skip", "transforms.skip.type": "org.apache.kafka.connect.transforms.Filter", "transforms.skip.predicate": "tombstone",
		"predicates": "tombstone", "predicates.tombstone.type": "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone"}
	tables := map[string]string{"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": "schemas", "connection.url": "jdbc:postgresql://" + database.addr + "/postgres",
		"connection.username": databaseUser, "connection.password": "", "insert.mode": "upsert", "delete.enabled": "true", "primary.key.mode": "record_key", "schema.evolution": "basic"}
	for name, settings := range map[string][]map[string]string{
		"lines": {withoutTombstones, {"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "topics": "envelope", "file": c.lines,
			"key.converter": text, "value.converter": text}},
		"envelope": {withoutTombstones, tables, {"collection.name.format": "envelope"}},
		"flat":     {tables, {"collection.name.format": "flat", "transforms": "unwrap", "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState"}},
	} {
		config := map[string]string{}
		for _, some := range settings {
			for key, value := range some {
				config[key] = value
			}
		}
		b, err := json.Marshal(map[string]any{"name": name, "config": config})
		must(t, "settings", err)
		file := filepath.Join(dir, name+".json")
		must(t, "settings", os.WriteFile(file, b, 0o600))
		args = append(args, file)
	}
	javaReader(t, home, "connect", args...)
	return c
}

func (c *connectors) file(context.Context) (contents, error) {
	lines, err := os.ReadFile(c.lines)
	if err != nil {
		return nil, err
	}
	return envelopes(lines)
}

func (c *connectors) envelope(ctx context.Context) (contents, error) { return c.table(ctx, "envelope") }
func (c *connectors) flat(ctx context.Context) (contents, error)     { return c.table(ctx, "flat") }

// kcat reads a topic of records of state to its end.
func kcat(ctx context.Context, k *processes.Kafka, topic string) (contents, error) {
	out, err := exec.CommandContext(ctx, "kcat", "-C", "-q", "-e", "-b", k.Addr(), "-t", topic, "-f", `%K %k %S %s\n`).Output()
	if err != nil {
		return nil, fmt.Errorf("kcat: %w (`make deps-test` installs what tests need)", err)
	}
	rows := map[string][]byte{}
	for r := bufio.NewReader(bytes.NewReader(out)); ; {
		key, err := sized(r)
		if err == io.EOF {
			return contentsOf(rows, false)
		}
		value, wrong := sized(r)
		if err = errors.Join(err, wrong); err != nil {
			return nil, fmt.Errorf("kcat's output: %w", err)
		}
		if rows[string(key)] = value; value == nil {
			delete(rows, string(key))
		}
	}
}

// foldTopic pipes a topic of changes into one of the examples, as their page shows it.
func foldTopic(ctx context.Context, k *processes.Kafka, topic string, example []string) (contents, error) {
	lines, err := exec.CommandContext(ctx, "kcat", "-C", "-q", "-e", "-b", k.Addr(), "-t", topic).Output()
	if err != nil {
		return nil, fmt.Errorf("kcat: %w", err)
	}
	var problems bytes.Buffer
	fold := exec.CommandContext(ctx, example[0], example[1:]...)
	fold.Stdin, fold.Stderr = bytes.NewReader(lines), &problems
	out, err := fold.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", example, err, &problems)
	}
	rows := map[string][]byte{}
	for row := range bytes.Lines(out) {
		rows[strconv.Itoa(len(rows))] = row
	}
	return contentsOf(rows, false)
}

// sized reads a number, a space, as many bytes, and one more. -1 stands for null.
func sized(r *bufio.Reader) ([]byte, error) {
	number, err := r.ReadString(' ')
	if err != nil {
		return nil, err
	}
	n, err := strconv.Atoi(strings.TrimSuffix(number, " "))
	if err != nil {
		return nil, err
	}
	b := make([]byte, max(n, 0)+1)
	if _, err := io.ReadFull(r, b); err != nil || n < 0 {
		return nil, err
	}
	return b[:n], nil
}
