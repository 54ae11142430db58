package kafka

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/metadata"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
)

// broker is a real Kafka broker, started by deployments/kafka/broker.sh, which execs it. It keeps
// its ports and its folder over restarts.
type broker struct {
	addr string
	args []string
	log  string
	cmd  *exec.Cmd
	// probe is used to check whether the broker serves.
	probe *Config
}

// common is the broker of all tests that neither kill nor reconfigure it. The first of them starts it.
var common struct {
	sync.Once
	dir    string
	broker *broker
	err    error
}

func shared(t testing.TB) *broker {
	t.Helper()
	testkit.NeedsProcess(t)
	common.Do(func() {
		const properties = "log.cleaner.backoff.ms=100\nlog.retention.check.interval.ms=100\n" +
			"log.initial.task.delay.ms=100\n"
		if common.broker, common.err = newBroker(common.dir, "", properties); common.err == nil {
			common.err = common.broker.start()
		}
	})
	if common.err != nil {
		t.Fatal(common.err)
	}
	return common.broker
}

func TestMain(m *testing.M) {
	var err error
	if common.dir, err = os.MkdirTemp("", "zankv-kafka-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(common.dir)
	m.Run()
	if common.broker != nil {
		common.broker.kill()
	}
}

// newBroker describes a broker. query has the URI options that its clients need.
func newBroker(dir, query, properties string, args ...string) (*broker, error) {
	ports, err := freeport.Find(3)
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "properties")
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		return nil, err
	}
	b := &broker{addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[0])), log: filepath.Join(dir, "log")}
	b.args = append(args, "--dir", filepath.Join(dir, "data"), "--properties", file, "--lifetime", "short",
		"--port", strconv.Itoa(ports[0]), "--internal-port", strconv.Itoa(ports[1]), "--controller-port", strconv.Itoa(ports[2]))
	b.probe, err = ParseURI(b.uri("none", query))
	return b, err
}

func startBroker(t *testing.T, query, properties string, args ...string) *broker {
	t.Helper()
	testkit.NeedsProcess(t)
	b, err := newBroker(t.TempDir(), query, properties, args...)
	if err == nil {
		err = b.start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.kill)
	return b
}

// uri returns the sink's URI for a topic.
func (b *broker) uri(topic, query string) string {
	return "kafka://" + b.addr + "/" + topic + "?" + query
}

// option returns the value of one of the script's options.
func (b *broker) option(name string) string { return b.args[slices.Index(b.args, name)+1] }

// moveTo gives a stopped broker another port for clients.
func (b *broker) moveTo(port int) {
	b.args[slices.Index(b.args, "--port")+1] = strconv.Itoa(port)
	b.addr = hostPort("127.0.0.1", int32(port))
	b.probe.Brokers = []string{b.addr}
}

// setQuota sets a quota for this package's client id.
func (b *broker) setQuota(t *testing.T, name string, value float64) {
	t.Helper()
	r, err := b.admin().AlterClientQuotas(within(t, testkit.Patience), &kafkago.AlterClientQuotasRequest{
		Entries: []kafkago.AlterClientQuotaEntry{{
			Entities: []kafkago.AlterClientQuotaEntity{{EntityType: "client-id", EntityName: clientID}},
			Ops:      []kafkago.AlterClientQuotaOps{{Key: name, Value: value}},
		}},
	})
	succeeds(t, err)
	succeeds(t, r.Entries[0].Error)
}

// start starts the broker and returns when it serves.
func (b *broker) start() error {
	out, err := os.OpenFile(b.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	b.cmd = exec.Command("../../deployments/kafka/broker.sh", b.args...)
	b.cmd.Stdout, b.cmd.Stderr = out, out
	b.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := b.cmd.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute) // Java starts slowly on a busy machine
	defer cancel()
	return b.serving(ctx)
}

// serving waits until the broker lists itself in its metadata.
func (b *broker) serving(ctx context.Context) error {
	cl, err := newCluster(b.probe)
	if err != nil {
		return err
	}
	defer cl.Close()
	err = wait.Until(ctx, func(ctx context.Context) error {
		m, err := cl.describe(ctx, "none")
		itself := func(one metadata.ResponseBroker) bool { return hostPort(one.Host, one.Port) == b.addr }
		if err == nil && !slices.ContainsFunc(m.Brokers, itself) {
			return fmt.Errorf("it lists %v", m.Brokers)
		}
		return err
	})
	if err != nil {
		text, _ := os.ReadFile(b.log)
		return fmt.Errorf("no broker: %w\n%s", err, text)
	}
	return nil
}

// kill ends the broker like a power failure.
func (b *broker) kill() {
	if b.cmd == nil {
		return
	}
	b.cmd.Process.Kill()
	b.cmd.Wait() // the error only says that it was killed
	b.cmd = nil
}

// topicOf returns a topic name that no other test uses.
func topicOf(t *testing.T) string {
	return strings.NewReplacer("/", "-", "=", "-").Replace(t.Name()) + "-" + strconv.FormatInt(time.Now().UnixNano(), 36)
}

// admin returns kafka-go's client, which is independent of this package.
func (b *broker) admin() *kafkago.Client {
	return &kafkago.Client{Addr: kafkago.TCP(b.addr), Timeout: 20 * time.Second, Transport: &kafkago.Transport{}}
}

// SharedBroker returns the address of the tests' broker, for tests outside the package.
func SharedBroker(t testing.TB) string { return shared(t).addr }
