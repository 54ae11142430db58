// Command fold is an example. It folds the change stream into a map, and prints what each key holds:
//
//	zankv-cdc tail | go run ./deployments/examples/fold
//
// Go programs get the parser and the fold from cdc/event. fold.py and Fold.java do the same with
// nothing but JSON.
package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/zankv/zankv/cdc/event"
)

func main() {
	if err := run(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "fold:", err)
		os.Exit(1)
	}
}

// partition has the keys of one partition. Its lines come in order.
type partition struct {
	keys    event.Fold
	history event.History
	last    event.Position
	seq     uint32
}

func run(in io.Reader, out io.Writer) error {
	namespaces := map[string]map[uint32]*partition{} // each database is one
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadBytes('\n')
		if len(line) > 1 { // a topic has records without a value
			if err := apply(namespaces, line); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	w := bufio.NewWriter(out)
	for namespace, partitions := range namespaces {
		begin := "{"
		if len(namespaces) > 1 {
			begin = fmt.Sprintf(`{"namespace":%q,`, namespace)
		}
		for _, p := range partitions {
			for _, key := range p.keys.Keys() {
				record, _ := p.keys.AppendState(nil, []byte(key), false)
				fmt.Fprintf(w, "%s%s\n", begin, record[1:])
			}
		}
	}
	return w.Flush()
}

func apply(namespaces map[string]map[uint32]*partition, text []byte) error {
	var parser event.Parser
	var l event.Line
	if err := parser.Parse(text, &l); err != nil {
		return err
	}
	partitions := namespaces[l.Stamp.Namespace]
	if partitions == nil {
		partitions = map[uint32]*partition{}
		namespaces[l.Stamp.Namespace] = partitions
	}
	p := partitions[l.Stamp.Partition]
	if p == nil {
		p = &partition{}
		partitions[l.Stamp.Partition] = p
	}
	if l.TakesOver != nil { // another cluster continues the stream, with positions of its own
		*p = partition{keys: p.keys}
	}
	if l.Stamp.History.Differs(p.history) && l.Kind != event.LineSnapshotBegin {
		return fmt.Errorf("the partition was recreated, and no snapshot precedes %s", l.Stamp.Position)
	}
	p.history = cmp.Or(l.Stamp.History, p.history)
	switch l.Kind {
	case event.LineSnapshotBegin: // the whole state follows, and then later positions
		p.last, p.seq = l.Stamp.Position, ^uint32(0)
	case event.LineChange:
		if c := l.Stamp.Position.Compare(p.last); c < 0 || c == 0 && l.Seq <= p.seq {
			return nil // it came before
		}
		p.last, p.seq = l.Stamp.Position, l.Seq
	}
	p.keys.Line(&l)
	return nil
}
