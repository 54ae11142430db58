package processes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// KafkaOptions describe the broker to run.
type KafkaOptions struct {
	Dir string // the broker's own folder; it serves the topics of an earlier broker there again
	// Disk holds its topics and metadata; nil leaves them in Dir.
	Disk *Disk
	// TLS has the broker's certificate and the authority that it trusts. With nil, connections
	// aren't encrypted.
	TLS *Certificates
	// ClientCertificates requires clients to present a certificate signed by TLS's authority. It
	// has no effect without TLS.
	ClientCertificates bool
	// Mechanisms are the SASL mechanisms with which clients can log in: PLAIN, SCRAM-SHA-256,
	// SCRAM-SHA-512, OAUTHBEARER. If there are none, clients need no login.
	Mechanisms []string
	// Issuer signs the tokens that OAUTHBEARER accepts.
	Issuer *Issuer
	// Users maps names to passwords. SCRAM users are created when Dir is new, and don't change
	// after that.
	Users map[string]string
	// Properties are more settings of the broker. They override all others.
	Properties map[string]string
	// Proxy is the proxy that clients are told to connect to; nil means the broker itself. The
	// caller must close it.
	Proxy *Proxy
	// Host is the address at which it serves clients, such as Home; 127.0.0.1 if empty.
	Host string
	// Site is the end of a line at which the broker runs; nil means this process's network.
	Site *LineEnd
	// LongLived lets the broker's JVM compile as in production, which makes the start slower. It is
	// for benchmarks.
	LongLived bool
}

// Kafka is a real broker: one node of Apache Kafka that is its own controller, on free ports of
// 127.0.0.1. It keeps its ports and its folder when it is restarted.
type Kafka struct {
	*Process
	KafkaOptions
	port, internal int
}

// kafkaPorts is the number of a broker's ports: for clients, for itself and for its controller.
const kafkaPorts = 3

// StartKafka starts a broker, and returns when it serves. On an error it leaves no process running.
func StartKafka(ctx context.Context, o KafkaOptions) (*Kafka, error) {
	script, err := kafkaScript()
	if err != nil {
		return nil, err
	}
	ports, err := freeport.Find(kafkaPorts)
	if err != nil {
		return nil, err
	}
	if o.Site != nil {
		o.Host = o.Site.Address
	}
	k := &Kafka{KafkaOptions: o, port: ports[0], internal: ports[1]}
	if o.Proxy != nil {
		o.Proxy.To(k.listener())
	}
	const listeners = "CLIENT://%s,INTERNAL://%s"
	o.Properties = map[string]string{
		"listeners":            fmt.Sprintf(listeners+",CONTROLLER://%s", k.listener(), local(k.internal), local(ports[2])),
		"advertised.listeners": fmt.Sprintf(listeners, k.Addr(), local(k.internal)),
	}
	maps.Copy(o.Properties, k.Properties)
	args, err := o.prepare()
	if err != nil {
		return nil, err
	}
	k.Process = New("kafka", filepath.Join(o.Dir, "kafka.log"), script, append(args,
		"--port", strconv.Itoa(k.port), "--internal-port", strconv.Itoa(k.internal), "--controller-port", strconv.Itoa(ports[2]))...)
	if o.Issuer != nil {
		k.env = append(k.env, "JDK_JAVA_OPTIONS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+o.Issuer.keysURL())
	}
	if o.Disk != nil {
		k.Wrapper = o.Disk.wrapper()
	}
	if o.Site != nil {
		k.Wrapper = slices.Concat(o.Site.Wrapper, k.Wrapper)
	}
	if err := k.Start(ctx); err != nil {
		k.Kill()
		return nil, err
	}
	return k, nil
}

// kafkaInstaller is relative to the directory of broker.sh.
const kafkaInstaller = "../toolchain/kafka/install.sh"

// kafkaScript returns the path of deployments/kafka/broker.sh, or an error if no broker is
// installed.
func kafkaScript() (string, error) {
	root, err := testkit.Root()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, "deployments", "kafka")
	if err := exec.Command(filepath.Join(dir, kafkaInstaller), "--where").Run(); err != nil {
		return "", fmt.Errorf("processes: no Kafka broker is installed (%w): `make deps-test` installs what tests need", err)
	}
	return filepath.Join(dir, "broker.sh"), nil
}

// KafkaJars returns the folder with the jars of the installed broker, and of its libraries.
func KafkaJars() (string, error) {
	script, err := kafkaScript()
	if err != nil {
		return "", err
	}
	where, err := exec.Command(filepath.Join(filepath.Dir(script), kafkaInstaller), "--where").Output()
	if err != nil {
		return "", fmt.Errorf("processes: where Kafka is installed: %w", err)
	}
	return filepath.Join(strings.TrimSpace(string(where)), "lib"), nil
}

// KafkaVersion returns the version of the installed broker.
func KafkaVersion() (string, error) {
	where, err := KafkaJars()
	if err != nil {
		return "", err
	}
	jars, err := filepath.Glob(filepath.Join(where, "kafka_2.13-*.jar"))
	if err != nil || len(jars) != 1 {
		return "", fmt.Errorf("processes: %s has %d jars of the broker: %w", where, len(jars), err)
	}
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(jars[0]), "kafka_2.13-"), ".jar"), nil
}

// Addr returns the address for clients.
func (k *Kafka) Addr() string {
	if k.Proxy != nil {
		return k.Proxy.Addr()
	}
	return k.listener()
}

func (k *Kafka) listener() string { return address(cmp.Or(k.Host, loopback), k.port) }

// Start starts the broker, and returns when it serves. That takes about 2 s in a new folder, and 4
// s after Kill, because the controller first waits for the old session to end.
func (k *Kafka) Start(ctx context.Context) error {
	if err := k.Process.Start(); err != nil {
		return err
	}
	return k.Serving(ctx)
}

// Serving waits until the broker lists itself as serving.
func (k *Kafka) Serving(ctx context.Context) error {
	dial := new(net.Dialer).DialContext
	if k.Site != nil {
		dial = k.Site.Dial
	}
	return k.await(ctx, func(ctx context.Context) error { return askKafka(ctx, dial, local(k.internal)) })
}

// killedByTerm is the exit code of a Java process that ends normally on SIGTERM.
const killedByTerm = 128 + int(syscall.SIGTERM)

// Stop ends the broker with SIGTERM.
func (k *Kafka) Stop(ctx context.Context) error {
	err := k.Process.Stop(ctx)
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == killedByTerm {
		return nil
	}
	return err
}

// Pause stops the broker with SIGSTOP. It keeps its connections and answers nothing.
func (k *Kafka) Pause() { k.Signal(syscall.SIGSTOP) }

// Resume continues a paused broker. After a pause of more than a few seconds the controller may
// consider the broker dead. Then its partitions have no leader for a moment, and Serving can return
// before that.
func (k *Kafka) Resume() { k.Signal(syscall.SIGCONT) }
