package processes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Line joins distant data centres. Each end is a network namespace whose only route is a TUN
// device. This process carries the IP packets between the devices, and delays each of them. So
// the delay also applies to handshakes and acknowledgements.
//
// A Line needs root. It leaves the machine's network alone, and ends with this process at the latest.
type Line struct {
	Ends    []*LineEnd
	quality atomic.Pointer[Quality]
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Quality describes a Line. The zero Quality is a perfect line.
type Quality struct {
	RoundTrip time.Duration
	// BitsPerSecond limits each direction; 0 means no limit. Packets queue for up to lineQueue.
	BitsPerSecond int64
	// Loss is the share of the packets that are lost. 1 cuts the line.
	Loss float64
}

// LineEnd is one of the sites of a Line.
type LineEnd struct {
	Site
	namespace, device *os.File
	sent              atomic.Int64
}

const (
	// lineMTU is the size of the largest packet. Large packets save CPU time.
	lineMTU = 9000
	// linePackets bounds the packets in transit in one direction. The kernel queues or drops further ones.
	linePackets = 4096
	// lineQueue is how long a packet may wait for a line with a limited bandwidth.
	lineQueue = 100 * time.Millisecond
	// firstSite is the last byte of the first site's address.
	firstSite = 10
	tunPath   = "/dev/net/tun"
)

// CheckLine returns an error if this process can't create a Line.
func CheckLine() error {
	if !root() {
		return errors.New("processes: a line with a delay needs root")
	}
	if _, err := os.Stat(tunPath); err != nil {
		return fmt.Errorf("processes: a line with a delay: %w", err)
	}
	return nil
}

// NewLine returns a line between two sites, with this round-trip time. Close ends it.
func NewLine(roundTrip time.Duration) (*Line, error) { return NewMesh(2, roundTrip) }

// NewMesh is NewLine for any number of sites.
func NewMesh(sites int, roundTrip time.Duration) (*Line, error) {
	ctx, cancel := context.WithCancel(context.Background())
	l := &Line{cancel: cancel}
	l.Set(Quality{RoundTrip: roundTrip})
	for i := range sites {
		l.Ends = append(l.Ends, &LineEnd{Site: Site{Address: fmt.Sprint("10.99.0.", firstSite+i)}})
		if err := onOwnThread(l.Ends[i].create); err != nil {
			l.Close()
			return nil, fmt.Errorf("processes: line: %w", err)
		}
	}
	for _, end := range l.Ends {
		transit := make(chan packet, linePackets)
		l.running.Go(func() { end.collect(transit, &l.quality) })
		l.running.Go(func() { l.deliver(ctx, transit) })
	}
	return l, nil
}

// NoLine returns a Line whose two ends are this machine's loopback. It needs no root, and Set has
// no effect on it.
func NoLine() *Line {
	here := &LineEnd{Site: Site{Address: loopback}}
	return &Line{Ends: []*LineEnd{here, here}, cancel: func() {}}
}

// Set changes the line for the packets that are sent from now on.
func (l *Line) Set(q Quality) { l.quality.Store(&q) }

// Sent returns the bytes that have left the site and weren't lost.
func (e *LineEnd) Sent() int64 { return e.sent.Load() }

// Close ends the line. The kernel removes a namespace when its last process and socket are gone.
func (l *Line) Close() {
	l.cancel()
	for _, end := range l.Ends {
		_, _ = end.device.Close(), end.namespace.Close() // nil after a failed create
	}
	l.running.Wait()
}

// onOwnThread calls do on a thread that runs nothing else afterwards. So do may change the thread's
// network namespace.
func onOwnThread(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- do()
	}()
	return <-done
}

// create moves the calling thread into a new network namespace, and sets up its device.
func (e *LineEnd) create() (err error) {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("new network namespace: %w", err)
	}
	if e.namespace, err = os.Open("/proc/thread-self/ns/net"); err != nil {
		return err
	}
	e.Wrapper = []string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), e.namespace.Fd()), "--"}
	if e.device, err = openTUN("line"); err != nil {
		return err
	}
	return errors.Join( // children inherit the thread's namespace
		ip("link set lo up"),
		ip(fmt.Sprintf("link set line mtu %d txqueuelen %d up", lineMTU, linePackets)),
		ip(fmt.Sprintf("addr add %s/24 dev line", e.Address)))
}

// openTUN creates a network device. Each read or write of the file is one IP packet.
func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", tunPath, err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(fmt.Errorf("create a TUN device: %w", err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil // only a configured device can be polled
}

// packet is an IP packet in transit.
type packet struct {
	data    []byte
	arrives time.Time
}

// collect reads the packets that leave the site, until the device is closed.
func (e *LineEnd) collect(transit chan<- packet, quality *atomic.Pointer[Quality]) {
	defer close(transit)
	buffer := make([]byte, lineMTU)
	var free time.Time // when the packets so far have left
	for {
		n, err := e.device.Read(buffer)
		if err != nil {
			return
		}
		q, now := quality.Load(), time.Now()
		if free.Before(now) {
			free = now
		}
		if rand.Float64() < q.Loss || free.Sub(now) > lineQueue {
			continue
		}
		if q.BitsPerSecond > 0 {
			free = free.Add(time.Duration(8*n) * time.Second / time.Duration(q.BitsPerSecond))
		}
		e.sent.Add(int64(n))
		transit <- packet{slices.Clone(buffer[:n]), free.Add(q.RoundTrip / 2)}
	}
}

// deliver hands each packet of IPv4 to its site when it is due.
func (l *Line) deliver(ctx context.Context, transit <-chan packet) {
	const destinationEnd = 19 // in the header
	for p := range transit {
		site := int(p.data[destinationEnd]) - firstSite
		if p.data[0]>>4 == 4 && site >= 0 && site < len(l.Ends) && wait.For(ctx, time.Until(p.arrives)) == nil {
			_, _ = l.Ends[site].device.Write(p.data) // a network may lose packets
		}
	}
}

// Dial connects from this site. The host in addr must be an IP address, because a name's lookup
// would leave the thread.
func (e *LineEnd) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = e.inside(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// Listen listens on a free port of this site.
func (e *LineEnd) Listen() (l net.Listener, err error) {
	err = e.inside(func() (err error) {
		l, err = net.Listen("tcp", address(e.Address, 0))
		return err
	})
	return l, err
}

// inside calls do in the site's namespace. Sockets that do creates stay there.
func (e *LineEnd) inside(do func() error) error {
	if e.namespace == nil { // see NoLine
		return do()
	}
	return onOwnThread(func() error {
		if err := unix.Setns(int(e.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("processes: enter the site %s: %w", e.Address, err)
		}
		return do()
	})
}
