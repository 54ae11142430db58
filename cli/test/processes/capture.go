package processes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Capture examines every packet in this process's network namespace, which must be its own (see Apart)
// and has only the loopback.
type Capture struct {
	needle []byte
	socket int
	ring   []byte
	marks  chan Seen // gets what was seen before each mark
	ending atomic.Bool
	ended  chan struct{}

	seen   Seen
	silent map[[2]int]bool // connections whose client hasn't sent anything yet, by client's and server's port
}

// Seen is what a Capture has seen in some time.
type Seen struct {
	Bytes int
	// Needles counts the packets with the needle, under both of their ports. Port 0 stands for other
	// protocols than TCP.
	Needles map[int]int
	// Clear counts the connections that don't begin with a TLS handshake, by their server's port.
	Clear map[int]int
}

// The kernel writes packets into a ring of blocks. Unlike a socket's buffer, anybody may make it large.
const (
	blockBytes = 1 << 20
	blocks     = 256
	// mark is the content of the packet that Take sends through the ring.
	mark = "the end of a part of the capture"
)

// StartCapture brings the loopback up, and begins to look for needle. The caller must close the Capture.
func StartCapture(needle []byte) (*Capture, error) {
	if os.Getenv(apartEnv) == "" {
		return nil, errors.New("processes: a capture needs a network namespace of its own")
	}
	if err := ip("link set lo up"); err != nil {
		return nil, err
	}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(all))
	if err != nil {
		return nil, fmt.Errorf("processes: packet socket: %w", err)
	}
	c := &Capture{
		needle: needle, socket: socket, marks: make(chan Seen), ended: make(chan struct{}), silent: map[[2]int]bool{},
	}
	err = errors.Join(
		unix.SetsockoptInt(socket, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1), // each packet also comes in
		unix.SetsockoptInt(socket, unix.SOL_PACKET, unix.PACKET_VERSION, unix.TPACKET_V3),
		unix.SetsockoptTpacketReq3(socket, unix.SOL_PACKET, unix.PACKET_RX_RING, &unix.TpacketReq3{
			Block_size: blockBytes, Block_nr: blocks, Frame_size: blockBytes, Frame_nr: blocks, Retire_blk_tov: 100,
		}))
	if err == nil {
		c.ring, err = unix.Mmap(socket, 0, blocks*blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("processes: packet ring: %w", err), unix.Close(socket))
	}
	go c.read()
	return c, nil
}

func (c *Capture) read() {
	defer close(c.ended)
	c.seen = Seen{Needles: map[int]int{}, Clear: map[int]int{}}
	for i := 0; !c.ending.Load(); {
		block := c.ring[i*blockBytes:][:blockBytes]
		head := (*unix.TpacketHdrV1)(unsafe.Pointer(&(*unix.TpacketBlockDesc)(unsafe.Pointer(&block[0])).Hdr))
		if atomic.LoadUint32(&head.Block_status)&unix.TP_STATUS_USER == 0 {
			_, _ = unix.Poll([]unix.PollFd{{Fd: int32(c.socket), Events: unix.POLLIN}}, 100) // the loop looks again
			continue
		}
		at := head.Offset_to_first_pkt
		for range head.Num_pkts {
			packet := (*unix.Tpacket3Hdr)(unsafe.Pointer(&block[at]))
			c.examine(block[at+uint32(packet.Net):][:packet.Snaplen])
			at += packet.Next_offset
		}
		atomic.StoreUint32(&head.Block_status, unix.TP_STATUS_KERNEL)
		i = (i + 1) % blocks
	}
}

// examine takes a packet of IPv4 or IPv6.
func (c *Capture) examine(packet []byte) {
	protocol, segment := packet[9], packet[4*(packet[0]&15):]
	if packet[0]>>4 == 6 {
		protocol, segment = packet[6], packet[40:]
	}
	if protocol == unix.IPPROTO_UDP && bytes.HasSuffix(segment, []byte(mark)) {
		c.marks <- c.seen
		c.seen = Seen{Needles: map[int]int{}, Clear: map[int]int{}}
		return
	}
	c.seen.Bytes += len(packet)
	var ports [2]int
	if protocol == unix.IPPROTO_TCP {
		const syn, ack, handshake = 0x02, 0x10, 0x16
		ports = [2]int{int(binary.BigEndian.Uint16(segment)), int(binary.BigEndian.Uint16(segment[2:]))}
		if data := segment[4*(segment[12]>>4):]; segment[13]&(syn|ack) == syn {
			c.silent[ports] = true
		} else if len(data) > 0 && c.silent[ports] {
			if delete(c.silent, ports); data[0] != handshake {
				c.seen.Clear[ports[1]]++
			}
		}
	}
	if bytes.Contains(packet, c.needle) {
		c.seen.Needles[ports[0]]++
		c.seen.Needles[ports[1]]++
	}
}

// Take returns the counts for the packets captured since the previous call, and resets them. It
// fails if the kernel dropped a packet, because the counts would be too low.
func (c *Capture) Take() (Seen, error) {
	conn, err := net.ListenPacket("udp", local(0))
	if err != nil {
		return Seen{}, err
	}
	defer conn.Close()
	if _, err := conn.WriteTo([]byte(mark), conn.LocalAddr()); err != nil {
		return Seen{}, err
	}
	if _, _, err := conn.ReadFrom(make([]byte, len(mark))); err != nil { // by then it is in the ring, or counted
		return Seen{}, err
	}
	stats, err := unix.GetsockoptTpacketStatsV3(c.socket, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	if err != nil {
		return Seen{}, err
	}
	if stats.Drops > 0 {
		return Seen{}, fmt.Errorf("processes: the capture has missed %d packets", stats.Drops)
	}
	return <-c.marks, nil
}

// Close ends the capture.
func (c *Capture) Close() error {
	c.ending.Store(true)
	for {
		select {
		case <-c.marks: // of a Take that failed
		case <-c.ended:
			return errors.Join(unix.Munmap(c.ring), unix.Close(c.socket))
		}
	}
}
