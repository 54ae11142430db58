package rdb

import (
	"encoding/binary"
	"io"

	"github.com/zankv/zankv/cdc/event"
)

// File writes an RDB file, which redis-server loads when it starts. The keys go to database 0,
// until Select names another one.
//
//	"REDIS0009"                                      "VALKEY080" for Valkey 9
//	FE 00                                            database 0
//	FC, expiry in 8 bytes, little-endian             only if the key has one
//	type, key, value                                 as in a payload
//	FF, CRC-64 of all before it, 8 bytes, little-endian
//
// File buffers the bytes since the last Flush. After an error, all further calls return it.
type File struct {
	Writer   // writes the value of the key that was begun last
	out      io.Writer
	database int
	flushed  int64
	sum      Checksum
	err      error
}

const (
	opExpireMs = 0xfc
	opDatabase = 0xfe
	opEnd      = 0xff
)

// NewFile begins a file.
func NewFile(out io.Writer) *File {
	return &File{out: out, Writer: Writer{buf: append([]byte("REDIS0009"), opDatabase, 0)}}
}

// For gives a new file the forms that a server wants, and returns it. The caller writes only what the
// server loads.
func (f *File) For(s Server) *File {
	if f.valkey = s.Valkey; f.valkey {
		copy(f.buf, "VALKEY080")
	}
	return f
}

// Select makes the following keys those of a database. Call it between two keys.
func (f *File) Select(database int) {
	if database != f.database {
		f.buf, f.database = append(f.buf, opDatabase), database
		f.length(uint64(database))
	}
}

// Key begins a key. The caller then writes its value, as described for Begin. expireAt is in ms
// since 1970, and 0 means never.
func (f *File) Key(key []byte, expireAt int64, t event.Type, items uint64) {
	f.key(key, expireAt, plainTypes[t])
	if !t.OneValue() {
		f.length(items)
	}
}

func (f *File) key(key []byte, expireAt int64, t byte) {
	if expireAt != 0 {
		f.buf = binary.LittleEndian.AppendUint64(append(f.buf, opExpireMs), uint64(expireAt))
	}
	f.buf, f.expiring = append(f.buf, t), false
	f.String(key)
}

// Open begins a collection whose number of items isn't known yet. Pass the result to Count behind the
// last item. expires says that it is a hash with fields that may expire.
func (f *File) Open(key []byte, expireAt int64, t event.Type, expires bool) (count int64) {
	if expires {
		f.keyFields(key, expireAt)
	} else {
		f.key(key, expireAt, plainTypes[t])
	}
	count = f.flushed + int64(len(f.buf))
	f.buf = append(f.buf, 0x80, 0, 0, 0, 0)
	return count
}

// Count completes a collection. If its beginning was flushed, the caller has to overwrite the bytes at
// offset at in the file with those returned. The checksum that Close writes is wrong then.
func (f *File) Count(at int64, items uint32) (overwrite []byte) {
	n := binary.BigEndian.AppendUint32([]byte{0x80}, items)
	if at < f.flushed {
		return n
	}
	copy(f.buf[at-f.flushed:], n)
	return nil
}

// Bytes begins a string of n bytes, which the caller writes with Raw.
func (f *File) Bytes(key []byte, expireAt int64, n uint64) {
	f.key(key, expireAt, typeString)
	f.length(n)
}

// Raw writes a part of a string that Bytes began.
func (f *File) Raw(p []byte) { f.buf = append(f.buf, p...) }

// Stream begins a key that is a stream with this state. The caller then writes its rows.
func (f *File) Stream(key []byte, expireAt int64, state []byte) (*StreamWriter, error) {
	f.key(key, expireAt, typeStreamCounts)
	return f.stream(state)
}

// Flush writes the buffered bytes. It may be called within a value.
func (f *File) Flush() error {
	if f.err == nil {
		_, _ = f.sum.Write(f.buf)
		_, f.err = f.out.Write(f.buf)
		f.flushed += int64(len(f.buf))
	}
	f.buf = f.buf[:0]
	return f.err
}

// Close ends the file. It doesn't close the io.Writer.
func (f *File) Close() error {
	f.buf = append(f.buf, opEnd)
	if err := f.Flush(); err != nil {
		return err
	}
	_, f.err = f.out.Write(f.sum.Append(nil))
	return f.err
}
