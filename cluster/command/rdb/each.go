package rdb

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

// Key is a key of an RDB file. Its slices point into the file or into new memory.
type Key struct {
	Database uint64
	Name     []byte
	ExpireAt int64 // ms since 1970; 0: never
	Value
	// Foreign describes a value that no key can have here, such as "an array". Value is empty then.
	Foreign string
	// Keyless is set for a module's data that belongs to no key. Only Foreign is valid then.
	Keyless bool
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
	opExtension = 0xf3 // Redis: a key's metadata; Valkey: slots that are being imported
	opSlotInfo  = 0xf4 // slot, keys, keys that expire
	opFunction  = 0xf5 // a library of functions
	opModule    = 0xf7 // a module's data
	opIdle      = 0xf8
	opFrequency = 0xf9
	opAux       = 0xfa // a name and a value about the file
	opResize    = 0xfb // number of keys, and of those that expire
	opExpire    = 0xfd // in seconds, 4 bytes
)

// Each calls visit for each key of an RDB file of Redis or Valkey, in every encoding that Decode
// supports. limit bounds the decompressed parts of one value. library gets the code of each library of
// functions. An error of visit ends it, and is returned as it is; all others are FileErrors.
func Each(file []byte, limit int, visit func(k *Key) error, library func(code []byte)) error {
	s := Scanner{Limit: limit, Visit: visit, Library: library}
	return s.Finish(file)
}

// Scanner does the work of Each for a file that is still arriving. Its fields are Each's arguments.
type Scanner struct {
	Limit   int
	Visit   func(k *Key) error
	Library func(code []byte)

	offset int64 // of the first opcode that isn't read
	key    Key   // the database and the expiry that the opcodes before offset have set
	summed int64 // sum covers so many bytes
	sum    Checksum
}

// Offset returns the number of bytes that the scanner is done with.
func (s *Scanner) Offset() int64 { return s.offset }

// Advance visits the further keys that a prefix of the file has completely. It returns only the errors
// of Visit: only Finish can tell damage from missing bytes.
func (s *Scanner) Advance(prefix []byte) error {
	_, stopped, _ := s.scan(prefix)
	s.sumUpTo(prefix, s.offset)
	return stopped
}

// Finish visits the remaining keys of the whole file, and checks it.
func (s *Scanner) Finish(file []byte) error {
	version, stopped, bad := s.scan(file)
	if stopped != nil {
		return stopped
	} else if bad != nil {
		return bad
	}
	return s.checkEnd(file, version)
}

func (s *Scanner) sumUpTo(file []byte, end int64) {
	s.sum, s.summed = s.sum.update(file[s.summed:end]), end
}

// scan reads up to opEnd, an error of Visit, or an opcode that it can't read.
func (s *Scanner) scan(file []byte) (version int, stopped, bad error) {
	if version, bad = fileVersion(file); bad != nil {
		return 0, nil, bad
	}
	r := reader{p: file[max(s.offset, int64(headBytes)):], valkey: version >= valkeyVersion}
	for k := &s.key; ; {
		at, rest := int64(len(file)-len(r.p)), r.p
		// The name and the value of a key that was cut short point into an earlier prefix.
		s.offset, *k = at, Key{Database: k.Database, ExpireAt: k.ExpireAt}
		r.limit, r.foreign = s.Limit, ""
		switch op := r.byte(); op {
		case opEnd:
			return version, nil, nil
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
				s.Library(code)
			}
		case opIdle:
			r.length()
		case opFrequency:
			r.byte()
		case opModule:
			id, _ := r.length()
			if r.skipModule(); r.problem != "" {
				break
			}
			if err := s.Visit(&Key{Foreign: "data of the module type " + moduleName(id), Keyless: true}); err != nil {
				return version, err, nil
			}
		case opExtension:
			if r.valkey {
				r.fail("it was saved during an import of slots")
			}
			r.fail("a key has a module's metadata, which isn't supported")
		default:
			k.Name = r.string()
			k.Value = r.value(op)
			if r.unknown || k.Rows != nil {
				unknown := &TypeError{Type: op, Version: uint16(version), What: r.foreign}
				return version, nil, &FileError{Offset: at, Err: fmt.Errorf("key %.60q: %w", k.Name, unknown)}
			}
			left := r.p
			if k.Foreign = r.foreign; r.problem == "" && k.Foreign == "" {
				r.check(&k.Value)
			}
			if r.problem != "" {
				break
			}
			r.p = left
			if err := s.Visit(k); err != nil {
				return version, err, nil
			}
			k.ExpireAt = 0
		}
		if r.problem != "" {
			if len(rest) == 0 {
				r.problem = "it is cut short"
			}
			return version, nil, &FileError{Offset: at, Err: fmt.Errorf("%w: %s", ErrFormat, r.problem)}
		}
	}
}

const headBytes = len("REDIS0009")

// fileVersion returns the version in a file's head, which is like REDIS0014 or VALKEY080.
func fileVersion(file []byte) (int, error) {
	head := string(file[:min(len(file), headBytes)])
	least, most := 1, redisVersion
	digits, ok := strings.CutPrefix(head, "REDIS")
	if !ok {
		least, most = valkeyVersion, valkeyVersion
		digits, ok = strings.CutPrefix(head, "VALKEY")
	}
	if !ok || len(head) < headBytes {
		return 0, &FileError{Err: fmt.Errorf("%w: it isn't an RDB file", ErrFormat)}
	}
	version, err := strconv.Atoi(digits)
	if err != nil || version < least || version > most {
		err := fmt.Errorf("%w: version %q isn't known", ErrFormat, digits)
		return 0, &FileError{Offset: int64(headBytes - len(digits)), Err: err}
	}
	return version, nil
}

// checkEnd compares the checksum at the end of a file. 0 means that the writer computed none.
func (s *Scanner) checkEnd(file []byte, version int) error {
	if version < 5 {
		return nil
	}
	at := s.offset + 1 // behind opEnd
	rest := file[at:]
	if len(rest) < 8 {
		return &FileError{Offset: at, Err: fmt.Errorf("%w: it is cut short", ErrFormat)}
	}
	want := binary.LittleEndian.Uint64(rest)
	if want == 0 {
		return nil
	}
	if s.sumUpTo(file, at); uint64(s.sum) != want {
		return &FileError{Offset: at, Err: ErrChecksum}
	}
	return nil
}
