package rdb

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// Key is a key of an RDB file. Its slices point into the file or into new memory.
type Key struct {
	Database uint64
	Name     []byte
	ExpireAt int64 // ms since 1970; 0: never
	Value
}

// FileError is a problem with an RDB file.
type FileError struct {
	Offset int64
	Err    error // wraps ErrChecksum or ErrFormat, or is visit's
}

func (e *FileError) Error() string { return fmt.Sprintf("at offset %d: %v", e.Offset, e.Err) }

// Unwrap returns the cause.
func (e *FileError) Unwrap() error { return e.Err }

// The opcodes that File doesn't write.
const (
	opSlotInfo  = 0xf4 // slot, keys, keys that expire
	opFunction  = 0xf5 // a library of functions
	opModule    = 0xf7 // a module's data
	opIdle      = 0xf8
	opFrequency = 0xf9
	opAux       = 0xfa // a name and a value about the file
	opResize    = 0xfb // number of keys, and of those that expire
	opExpire    = 0xfd // in seconds, 4 bytes
)

// Each calls visit for each key of an RDB file. It reads files up to version 12, in every encoding
// that Decode supports. limit bounds the decompressed parts of one value. library gets the code of each
// library of functions. An error of visit ends it, and is returned as it is; all others are FileErrors.
func Each(file []byte, limit int, visit func(k *Key) error, library func(code []byte)) error {
	const head = len("REDIS0009")
	if len(file) < head || string(file[:5]) != "REDIS" {
		return &FileError{Err: fmt.Errorf("%w: it isn't an RDB file", ErrFormat)}
	}
	version, err := strconv.Atoi(string(file[5:head]))
	if err != nil || version < 1 || version > 12 {
		return &FileError{Offset: 5, Err: fmt.Errorf("%w: version %q isn't known", ErrFormat, file[5:head])}
	}
	r := reader{p: file[head:]}
	var k Key
	for {
		at, rest := int64(len(file)-len(r.p)), r.p
		r.limit = limit
		switch op := r.byte(); op {
		case opEnd:
			if end := int64(len(file)) - int64(len(r.p)); r.problem == "" {
				return checkEnd(file[:end], r.p, version)
			}
		case opDatabase:
			k.Database, _ = r.length()
		case opExpireMs:
			if b := r.take(8); b != nil {
				k.ExpireAt = int64(binary.LittleEndian.Uint64(b))
			}
		case opExpire:
			if b := r.take(4); b != nil {
				k.ExpireAt = int64(binary.LittleEndian.Uint32(b)) * 1000
			}
		case opSlotInfo:
			r.length()
			r.length()
			r.length()
		case opResize:
			r.length()
			r.length()
		case opAux:
			r.string()
			r.string()
		case opFunction:
			if code := r.string(); r.problem == "" {
				library(code)
			}
		case opIdle:
			r.length()
		case opFrequency:
			r.byte()
		case opModule:
			r.fail("it has a module's data")
		default:
			k.Name = r.string()
			k.Value = r.value(op)
			if r.unknown || k.Rows != nil {
				return &FileError{Offset: at, Err: fmt.Errorf("key %.60q: %w", k.Name, &TypeError{Type: op, Version: uint16(version)})}
			}
			left := r.p
			if r.problem == "" {
				r.check(&k.Value)
			}
			if r.problem != "" {
				break
			}
			r.p = left
			if err := visit(&k); err != nil {
				return err
			}
			k = Key{Database: k.Database}
		}
		if r.problem != "" {
			if len(rest) == 0 {
				r.problem = "it is cut short"
			}
			return &FileError{Offset: at, Err: fmt.Errorf("%w: %s", ErrFormat, r.problem)}
		}
	}
}

// checkEnd compares the checksum at the end of a file. 0 means that the writer computed none.
func checkEnd(content, rest []byte, version int) error {
	if version < 5 {
		return nil
	}
	at := int64(len(content))
	if len(rest) < 8 {
		return &FileError{Offset: at, Err: fmt.Errorf("%w: it is cut short", ErrFormat)}
	}
	if want := binary.LittleEndian.Uint64(rest); want != 0 && checksum(content) != want {
		return &FileError{Offset: at, Err: ErrChecksum}
	}
	return nil
}
