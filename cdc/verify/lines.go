package verify

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// maxLine limits the length of a line. It allows an event of 64 MiB in which every byte needs six
// characters, and a reserve.
const maxLine = 512 << 20

// Lines checks a reader's lines to the end. name appears in the report. The error comes from the
// reader or ctx, or means that there are too many partitions. The report then covers the lines
// before it.
func Lines(ctx context.Context, r io.Reader, name string, o Options) (*Report, error) {
	run := begin(ctx, name, &o)
	err := run.lines(r, name)
	return run.end(), err
}

// run is a check in progress.
type run struct {
	*checker
	ctx    context.Context
	begun  time.Time
	told   time.Time
	toldAt int64
}

func begin(ctx context.Context, source string, o *Options) *run {
	now := time.Now()
	return &run{checker: newChecker(source, o), ctx: ctx, begun: now, told: now}
}

func (r *run) end() *Report {
	r.checker.end()
	r.report.Seconds = time.Since(r.begun).Seconds()
	r.report.conclude()
	return r.report
}

// tick is called after each line. From time to time it reports the progress and checks ctx.
func (r *run) tick(bytes int) error {
	r.report.Bytes += int64(bytes)
	if r.report.Lines%1024 != 0 {
		return nil
	}
	if now := time.Now(); r.o.Progress != nil && now.Sub(r.told) >= time.Second {
		r.o.Progress(Progress{Bytes: r.report.Bytes, Lines: r.report.Lines, Elapsed: now.Sub(r.begun),
			BytesPerSecond: float64(r.report.Bytes-r.toldAt) / now.Sub(r.told).Seconds()})
		r.told, r.toldAt = now, r.report.Bytes
	}
	return r.ctx.Err()
}

// inFile is the location of a line in a file.
type inFile struct {
	name         string
	line, offset int64
}

func (f *inFile) describe() (string, int64, int64) {
	return fmt.Sprintf("%s, line %d, byte %d", f.name, f.line, f.offset), f.line, f.offset
}

func (r *run) lines(in io.Reader, name string) error {
	at := inFile{name: name}
	s := &splitter{in: bufio.NewReaderSize(in, 64<<10)}
	n, err := textfile.Skip(s.in)
	if err != nil {
		return fmt.Errorf("verify: %s: %w", name, err)
	}
	at.offset = int64(n)
	for {
		line, err := s.next()
		at.line++
		switch {
		case err == io.EOF && len(bytes.TrimSpace(line)) == 0:
			return nil
		case err == io.EOF:
			if r.parser.Parse(line, &r.line) == nil {
				break // only the line feed is missing
			}
			r.torn(line, &at)
			return r.tick(len(line))
		case err != nil:
			return fmt.Errorf("verify: %s, byte %d: %w", name, at.offset, err)
		case len(bytes.TrimSpace(line)) == 0:
			at.offset += int64(len(line))
			continue
		case at.line == 1 && string(bytes.TrimSpace(line)) == "{":
			return fmt.Errorf("verify: %s has events over several lines: want one event a line, as jq -c prints them", name)
		}
		if err := r.add(line, &at); err != nil {
			return err
		}
		at.offset += int64(len(line))
		if err := r.tick(len(line)); err != nil {
			return err
		}
	}
}

// splitter reads lines. It holds one at a time.
type splitter struct {
	in   *bufio.Reader
	long []byte
}

// next returns the next line with its line feed, valid until the next call. A last line without a
// line feed comes with io.EOF.
func (s *splitter) next() ([]byte, error) {
	line, err := s.in.ReadSlice('\n')
	if !errors.Is(err, bufio.ErrBufferFull) {
		return line, err
	}
	s.long = append(s.long[:0], line...)
	for errors.Is(err, bufio.ErrBufferFull) {
		if len(s.long) > maxLine {
			return nil, fmt.Errorf("a line of more than %d bytes", maxLine)
		}
		line, err = s.in.ReadSlice('\n')
		s.long = append(s.long, line...)
	}
	return s.long, err
}
