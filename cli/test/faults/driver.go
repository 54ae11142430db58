package faults

import (
	"errors"
	"fmt"
	"net/http"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

const driverPort = 18001

// Driver is the machine of the placement driver.
type Driver struct {
	c       *Cluster
	machine *memnet.Host
	port    int
	process *process // the latest one; nil before the first start
}

func (c *Cluster) newDriver(machine *memnet.Host) *Driver {
	d := &Driver{c: c, machine: machine, port: driverPort + c.ports + len(c.drivers)}
	c.drivers = append(c.drivers, d)
	return d
}

// AddDriver starts another driver, on a node's machine.
func (c *Cluster) AddDriver(on *Node) *Driver {
	d := c.newDriver(on.machine)
	d.Start()
	return d
}

// HTTPAddress returns the address of the HTTP API.
func (d *Driver) HTTPAddress() string { return address(d.port) }

// Running reports whether the driver's process runs.
func (d *Driver) Running() bool { return d.process.running() }

// Start starts the driver. After a kill, it is elected when the old lease has ended.
func (d *Driver) Start() {
	d.c.Logf("start the driver")
	p := d.c.newProcess("driver", d.machine)
	d.process = p
	opts := placedriver.Options{
		ClusterID: d.c.opts.ID, Meta: p.etcd, Drivers: p.etcd.Drivers(), Listener: p.listen(d.port), Logger: p.log,
		Self:   meta.Driver{ID: d.HTTPAddress(), BroadcastAddr: "127.0.0.1", HTTPPort: d.port, Version: "test"},
		Window: placedriver.Window{From: 0, To: 23}, Dial: p.dial, Doctor: doctor.ForConsole{},
	}
	if tune := d.c.opts.Driver; tune != nil {
		tune(&opts)
	}
	p.run(placedriver.New(opts).Run)
	synctest.Wait()
}

// Stop stops the driver as SIGTERM does.
func (d *Driver) Stop() {
	d.c.T.Helper()
	d.c.Logf("stop the driver")
	d.process.stop()
	<-d.process.done
	d.c.Must(d.process.err)
}

// Kill ends the driver as SIGKILL does. It does nothing if the driver doesn't run.
func (d *Driver) Kill() {
	if d.Running() {
		d.c.Logf("kill the driver")
		d.process.kill()
		<-d.process.done
	}
}

// Restart stops the driver and starts it.
func (d *Driver) Restart() {
	d.c.T.Helper()
	d.Stop()
	d.Start()
}

// Call sends a request to the driver: see Cluster.Call.
func (d *Driver) Call(method, path string, answer any) error {
	return d.c.Call(method, d.HTTPAddress(), path, answer)
}

// Command sends a change to the driver as soon as it is elected, and ends the test if it is refused.
func (d *Driver) Command(method, path string) {
	d.c.T.Helper()
	d.c.Logf("%s %s", method, path)
	var err error
	d.c.Await("an elected driver", func() error {
		err = d.Call(method, path, nil)
		if r, ok := errors.AsType[*Refusal](err); ok && (r.Status == http.StatusServiceUnavailable || r.says(placedriver.NotLeader)) {
			return err
		}
		return nil
	})
	d.c.Must(err)
}

// Drain asks the driver to move all replicas away from a node.
func (d *Driver) Drain(n *Node) {
	d.c.T.Helper()
	d.Command(http.MethodPost, drainPath(n))
}

// Move asks the driver to replace a node's replica of a partition.
func (d *Driver) Move(partition int, from *Node) {
	d.c.T.Helper()
	d.Command(http.MethodDelete, movePath(partition, from))
}

// SetReplicas changes the wanted number of replicas.
func (d *Driver) SetReplicas(replicas int) {
	d.c.T.Helper()
	d.Command(http.MethodPost, replicasPath(replicas))
}

// Grow orders the namespace to grow.
func (d *Driver) Grow(partitions int) {
	d.c.T.Helper()
	d.Command(http.MethodPost, growPath(partitions))
}

func growPath(partitions int) string {
	return fmt.Sprintf("/cluster/namespace/grow?namespace=%s&partitions=%d&allow_spanning=true", Namespace, partitions)
}

func drainPath(n *Node) string { return fmt.Sprintf("/cluster/node/remove?remove_node=%d", n.ID()) }

func movePath(partition int, from *Node) string {
	return fmt.Sprintf("/cluster/partition/remove_node?namespace=%s&partition=%d&node=%d", Namespace, partition, from.ID())
}

func replicasPath(replicas int) string {
	return fmt.Sprintf("/cluster/namespace/meta/update?namespace=%s&replicator=%d", Namespace, replicas)
}
