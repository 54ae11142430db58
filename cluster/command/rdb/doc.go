// Package rdb reads and writes one value in Redis's serialised form, which DUMP returns and RESTORE
// accepts. So the usual tools can move data to and from Redis.
//
// # Format
//
// A payload is
//
//	1 byte   type of the value and of its encoding (the constants below)
//	         the value, see decode.go and packed.go
//	2 bytes  RDB version, little-endian
//	8 bytes  CRC-64 (Jones' polynomial, reflected, starting at 0) of all before it, little-endian
//
// A hash with fields that expire has a form of its own, see field.go.
//
// Source: Redis 7.2 and 8.0, cluster.c (createDumpPayload, verifyDumpPayload), rdb.c, ziplist.c,
// listpack.c, intset.c, zipmap.c, lzf_d.c.
//
// Decode reads strings, hashes, lists, sets, sorted sets and streams in every encoding of Redis up to
// 8.8 (RDB version 14) and of Valkey 9 (version 80), and documents of the JSON module. The two servers
// give different meanings to the types above 21, so the version decides. The newest forms were read
// from the servers' output, see testdata/make.sh.
// Decode accepts payloads of any version, because a new version adds encodings and leaves the old ones
// as they are. Writer writes the plain encodings of version 9, which Redis 5 and later accept. Server
// says which servers load hashes with fields that expire, and JSON documents.
// Redis converts them to the encodings that suit its settings.
//
// # Invariants
//
//  1. Decode accepts untrusted bytes. It never panics, and it allocates in proportion to the
//     payload and the given limit. It returns a value only if the payload is complete, its checksum
//     is right and its content is valid: no repeated field or member, no empty collection, no NaN
//     score.
//  2. Decode returns the same value that Writer wrote.
//
// The package doesn't use a library, because the existing ones read whole files, trust their
// lengths, or write only version 6.
//
// All functions are pure and may be called from any goroutine.
package rdb

// The type bytes of RDB files. The numbers are Redis's.
const (
	typeString       = 0
	typeList         = 1
	typeSet          = 2
	typeZSetText     = 3
	typeHash         = 4
	typeZSet         = 5
	typeHashZipmap   = 9
	typeListZiplist  = 10
	typeSetIntset    = 11
	typeZSetZiplist  = 12
	typeHashZiplist  = 13
	typeListQuick    = 14
	typeHashListpack = 16
	typeZSetListpack = 17
	typeListQuick2   = 18
	typeSetListpack  = 20
)

const (
	// Version is the RDB version of the payloads that Writer writes, except those of BeginFields.
	Version = 9
	footer  = 10
	// The latest versions of files that Each reads. Valkey's numbers begin at valkeyVersion.
	redisVersion  = 14
	valkeyVersion = 80
)
