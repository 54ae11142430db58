// Package backupfmt reads and writes the files of a backup: ZANKV files with the content of keys,
// facts files with what a ZANKV file can't hold, and the manifest.
//
// # ZANKV files
//
// A ZANKV file has the keys of one type in one table. Numbers are big-endian, and every length and
// count has 4 bytes.
//
//	header   5  "ZANKV"
//	         4  "0001", the version; "0002" for type 5
//	         4  length of the namespace │ namespace
//	         4  length of the table     │ table
//	         1  type: 0 kv, 1 hash, 2 set, 3 zset, 4 list, 5 stream
//	records  until the end of the file, one after the other:
//
//	kv       4 length │ key │ 4 length │ value
//	hash     4 length │ key │ 4 number of fields  │ 4 length │ field  │ 4 length │ value │ …
//	set      4 length │ key │ 4 number of members │ 4 length │ member │ …
//	zset     4 length │ key │ 4 number of members │ 4 length │ member │ 4 length │ score │ …
//	list     4 length │ key │ 4 number of items   │ 4 length │ item   │ …
//	stream   4 length │ key │ 4 number of rows    │ 4 length │ name   │ 4 length │ value │ …
//
// The first row of a stream has an empty name, and the stream's state as value. The others are the
// elements that the change stream shows for streams: entries, groups, consumers and pending entries
// (cdc/event, stream.go; cluster/command/rdb, rows.go).
//
// A score is decimal text, as strconv's format 'g' writes it: "1.5", "1e+21", "+Inf".
//
// The key is the part behind "table:". If the table is empty, the key is the whole logical key,
// with or without a colon. So such a file can have keys without a table, and keys of any table.
//
// A collection may have several records. Its elements are those of all records with the same key,
// in their order. So a writer needs memory for a part of a collection only.
//
// The operations guide defines the header, kv and hash. The other types follow the files that the
// original backup tool writes, except for one thing: its headers have the types 2 list, 3 set and
// 4 zset. The file's name settles the type (NewReader).
//
// # Names
//
// A file's name is type:yyyy-mm-dd:namespace:table.db, as in hash:2026-12-23:default:users.db.
// Name describes how other characters are escaped. The header has the exact names.
//
// # Facts files
//
// Beside kv:2026-12-23:default:users.db may be kv:2026-12-23:default:users.facts. It has one entry
// for each key, in the order of the keys. The records of a key must follow each other then.
//
//	header   as in a ZANKV file, but it begins with "ZANKF"
//	entry    1  length of the rest of the entry
//	         4  CRC-32C of the key, as in the record
//	         1  which facts follow: 1 expiry, 2 version; 4 the string is stored as a bitmap, 8 it is a JSON document
//	         8  expiry, ms since 1970             if 1 is set
//	         8  time of the version, ns since 1970 ┐ if 2 is set
//	         2  its cluster, as in the manifest    ┘
//
// Behind the entry of a hash come those of its fields that expire, in the order of the fields:
//
//	entry    1  21, the length of the rest
//	         4  CRC-32C of the field
//	         1  16
//	         8  number of the field, from 0
//	         8  expiry, ms since 1970
//
// Later versions may add bits, and their facts at the end. A reader skips those that it doesn't
// know.
//
// # Manifest
//
// A backup is complete when it has a manifest (Manifest), which names its files. The manifest is
// written last. Its format is 2 if it names files of version "0002", or libraries of functions, and 3 if fields expire. So
// an older program refuses the backup, and doesn't restore a part of it.
//
// Each database of a namespace has a backup of its own. The manifest of database 0 names the others
// (Database), and is written after them. Its format is then 4. With definitions of secondary
// indexes it is 5.
//
// # Invariants
//
//  1. What the Append functions write, the readers return, for all names, keys and elements.
//  2. A reader allocates in proportion to the bytes that it has read, whatever lengths they claim.
//     It holds one piece of a collection: about 256 KiB, or a single larger element of at most
//     256 MiB.
//  3. A file that ends within a record, or that can't be what it claims, gives an *Error with file
//     and offset. Damage that leaves the lengths intact shows only in the manifest's checksums.
//
// Concurrency: everything here is pure. A reader is for one goroutine.
package backupfmt
