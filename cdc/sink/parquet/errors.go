package parquet

import (
	"errors"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/changefeed"
)

func misconfigured(err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: "the sink's URI can't be used", Err: err,
		Action: "Correct it: s3://bucket/prefix?format=parquet&upload-every=1m&endpoint=https://host. Without format, the bucket gets lines of JSON."}
}

// storage returns an error of the bucket, or nil. It may go away, so the owner opens the sink again.
func storage(err error, what string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, s3.ErrOverwrites) {
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true, What: what, Err: err,
			Action: s3.OverwritesRemedy}
	}
	action := "Check the S3 server and the network to it; the write is retried."
	if problem, ok := errors.AsType[*s3.Error](err); ok && problem.Final {
		action = "Correct the bucket's name, or the credentials of the data nodes and their permissions; the write " +
			"is retried."
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkStorage, What: what, Action: action, Err: err}
}

func fenced(what string, err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, What: what, Err: err,
		Action: "Nothing, if the partition has another owner. If another changefeed writes into the same " +
			"directory, give it one of its own."}
}

func unreadable(file string, err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, What: file + " doesn't tell where the stream ends", Err: err,
		Action: "Bring the file back from a copy and resume, or give the changefeed another prefix."}
}
