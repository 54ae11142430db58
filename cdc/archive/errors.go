package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
)

// badConfig returns an error that only a change of the definition can solve.
func badConfig(uri string, err error) error {
	want := "file:///folder?compression=none|zstd&segment-bytes=64MiB&segment-age=24h&keep-bytes=0&keep-age=0"
	if s3.Is(uri) {
		want = "s3://bucket/prefix?endpoint=https://host&region=…&upload-every=5s&keep-bytes=0&keep-age=0"
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: err.Error(), Action: "correct the sink URI: " + want}
}

// storage returns an error of the file system. It may go away, so the owner opens the archive
// again.
func storage(err error, what string) error {
	if err == nil {
		return nil
	}
	action := "check the disk and the system's log; the write is retried"
	problem, bucket := errors.AsType[*s3.Error](err)
	switch {
	case bucket && problem.Final:
		action = "correct the bucket's name, or the credentials of the data nodes and their permissions; the write " +
			"is retried"
	case bucket:
		action = "check the S3 server and the network to it; the write is retried"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		action = "free space on the archive's disk, or have old segments removed with keep-bytes or keep-age; the " +
			"write is retried"
	case errors.Is(err, syscall.EROFS):
		action = "check the mount; under systemd, add the archive's directory to ReadWritePaths= of the unit zankv; " +
			"the write is retried"
	case errors.Is(err, fs.ErrPermission):
		action = "let the process's user write into the archive's directory; the write is retried"
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkStorage, What: "archive: " + what, Action: action, Err: err}
}

// fenced returns the error of an owner that was replaced: a later one has begun a segment.
func fenced(folder string, mine, other uint64) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced,
		What: fmt.Sprintf("archive: %s has a segment of epoch %d, this owner's is %d", folder, other, mine),
		Action: "nothing, if the partition has another owner; otherwise another changefeed writes into the same " +
			"directory: give each its own"}
}

// The following errors are for reading, where the archive is the source.

// badSource returns the error for an archive that the definition names wrongly.
func badSource(err error) error {
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeDefinition, Final: true, What: err.Error(),
		Action: "correct the archive's name: file:///directory, the path of the directory that a file:// " +
			"changefeed writes to, or s3://bucket/prefix"}
}

// unread returns the error for a file that can't be read. It may become readable later.
func unread(err error, what string) error {
	if err == nil {
		return nil
	}
	action := "check the archive's disk and its permissions; the read is retried"
	if _, bucket := errors.AsType[*s3.Error](err); bucket {
		action = "check the bucket's name, the credentials and the way to the S3 server; the read is retried"
	}
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, What: "archive: " + what, Action: action, Err: err}
}

// corrupt returns the error for an archive with damaged content.
func corrupt(format string, args ...any) error {
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeCorrupt, Final: true, What: "archive: " + fmt.Sprintf(format, args...),
		Action: "run zankv-cdc verify on the archive, and bring the file back from a copy; or begin a new archive"}
}

// unavailable reports whether an error is one of the S3 server or the way to it, and not of one object.
func unavailable(err error) bool {
	e, ok := errors.AsType[*s3.Error](err)
	return ok && !e.Final && !notExist(err)
}
