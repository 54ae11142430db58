package transport

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// disk writes the files of a snapshot while the next bytes arrive. Its goroutine takes blocks in
// order.
//
// Clients' writes need the same disk at the same time, and each waits for a sync of the log. So
// the disk gets one block at a time. Files are synced in
// groups, not one by one: each sync makes the file system commit its journal, which other writes
// wait for.
type disk struct {
	step   stepper
	blocks chan block
	free   chan []byte   // buffers to use again
	failed chan struct{} // closed after the first error
	ended  chan struct{}
	err    error // set before failed is closed

	open []*os.File // written, but not synced
}

// block is the next part of a file. The last one has no bytes, and the file's mode.
type block struct {
	out  *os.File
	at   int64 // offset of data in the file
	data []byte
	last bool
	mode fs.FileMode
}

const (
	blocksAhead = 8
	syncGroup   = 32
)

func newDisk(step stepper) *disk {
	d := &disk{
		step: step, blocks: make(chan block, blocksAhead), free: make(chan []byte, blocksAhead+2),
		failed: make(chan struct{}), ended: make(chan struct{}),
	}
	go d.run()
	return d
}

// add hands a block over, with its buffer. It returns the error of an earlier block, after which
// nothing is written. Even then the last block of an open file must be added, because it closes
// the file.
func (d *disk) add(b block) error {
	d.blocks <- b
	select {
	case <-d.failed:
		return d.err
	default:
		return nil
	}
}

// buffer returns a buffer for the next block. It may be nil.
func (d *disk) buffer() []byte {
	select {
	case b := <-d.free:
		return b
	default:
		return nil
	}
}

// finish waits until everything is written and synced. All files are closed then, also after an
// error.
func (d *disk) finish() error {
	close(d.blocks)
	<-d.ended
	return d.err
}

func (d *disk) run() {
	defer close(d.ended)
	defer stepBack()()
	for b := range d.blocks {
		d.note(d.take(b))
		if b.data == nil {
			continue
		}
		select {
		case d.free <- b.data[:0]:
		default:
		}
	}
	d.note(d.sync())
}

func (d *disk) note(err error) {
	if err != nil && d.err == nil {
		d.err = err
		close(d.failed)
	}
}

func (d *disk) take(b block) error {
	if b.last {
		d.open = append(d.open, b.out)
		err := b.out.Chmod(b.mode &^ 0o077) // an earlier release sends modes that let others read
		if len(d.open) >= syncGroup {
			err = errors.Join(err, d.sync())
		}
		return err
	}
	if d.err != nil {
		return nil
	}
	var err error
	d.step.run(func() {
		_, err = b.out.Write(b.data)
		flush(b.out, b.at)
	})
	return err
}

func (d *disk) sync() (err error) {
	for _, f := range d.open {
		err = errors.Join(err, f.Sync(), f.Close())
	}
	d.open = d.open[:0]
	return err
}

// stepper is Options.Step.
type stepper func(do func())

func (s stepper) run(do func()) {
	if s == nil {
		do()
	} else {
		s(do)
	}
}

// steppedFile is a file that gives its disk one read at a time.
type steppedFile struct {
	io.ReadSeeker
	step stepper
}

func (t *Transport) inSteps(f *os.File) io.ReadSeeker {
	stopReadahead(f)
	return steppedFile{f, t.opts.Step}
}

func (f steppedFile) Read(b []byte) (n int, err error) {
	f.step.run(func() { n, err = f.ReadSeeker.Read(b) })
	return n, err
}
