package optimize

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// Request says what a job compacts.
type Request struct {
	// Scope describes the request for people. Anybody may read it, so it names no key or table.
	Scope      string
	Partitions []string // in the order of the work
	Rows       []engine.Range
}

type job struct {
	Request
	ctx      context.Context
	cancel   context.CancelCauseFunc
	done     chan struct{}
	progress nodeapi.OptimizeProgress // under the Optimizer's lock
}

func (j *job) progressLocked() nodeapi.OptimizeProgress {
	p := j.progress
	p.Skipped = slices.Clone(p.Skipped)
	if p.State == nodeapi.OptimizeRunning {
		p.Seconds = time.Since(p.Started).Round(time.Millisecond).Seconds()
	}
	return p
}

// await waits until the job has ended. j may be nil.
func (j *job) await(ctx context.Context) error {
	if j == nil {
		return nil
	}
	select {
	case <-j.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Do runs a job and returns its last progress, whose State says how it ended. The error is nodeapi.ErrOptimizeOff or
// nodeapi.ErrOptimizeRunning if the job is refused. If ctx ends, Do returns ctx's error, and the job continues.
func (o *Optimizer) Do(ctx context.Context, req Request) (nodeapi.OptimizeProgress, error) {
	j, err := o.begin(req)
	if err == nil {
		err = j.await(ctx)
	}
	if err != nil {
		return nodeapi.OptimizeProgress{}, err
	}
	return j.progress, nil
}

func (o *Optimizer) begin(req Request) (*job, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.mu.on.Err() != nil:
		return nil, nodeapi.ErrOptimizeOff
	case o.mu.job != nil && o.mu.job.progress.State == nodeapi.OptimizeRunning:
		return nil, nodeapi.ErrOptimizeRunning
	}
	j := &job{Request: req, done: make(chan struct{})}
	j.ctx, j.cancel = context.WithCancelCause(o.mu.on)
	j.progress = nodeapi.OptimizeProgress{
		Scope: req.Scope, State: nodeapi.OptimizeRunning, Partitions: len(req.Partitions), Started: time.Now().UTC(),
	}
	o.mu.job = j
	o.jobs <- j // never waits, because Run has taken the job before this one
	return j, nil
}

// Cancel stops the running job, if there is one. It returns nil when that has ended, or ctx's error.
func (o *Optimizer) Cancel(ctx context.Context) error {
	o.mu.Lock()
	j := o.mu.job
	o.mu.Unlock()
	if j != nil {
		j.cancel(errCanceled)
	}
	return j.await(ctx)
}

// Plan returns the size of a job without running it.
func (o *Optimizer) Plan(req Request) (nodeapi.OptimizeProgress, error) {
	_, total, err := o.sizes(req)
	return nodeapi.OptimizeProgress{
		Scope: req.Scope, State: nodeapi.OptimizePlanned, Partitions: len(req.Partitions), Bytes: total,
	}, err
}

// sizes estimates the bytes to compact in each partition.
func (o *Optimizer) sizes(req Request) (each []uint64, total uint64, err error) {
	each = make([]uint64, len(req.Partitions))
	for i, name := range req.Partitions {
		r := o.opts.Replica(name)
		if r == nil {
			continue
		}
		pieces, err := r.Pieces(req.Rows, pieceBytes)
		if err != nil && !errors.Is(err, partition.ErrClosed) {
			return nil, 0, fmt.Errorf("partition %s: %w", name, err)
		}
		each[i] = bytesOf(pieces)
		total += each[i]
	}
	return each, total, nil
}

func (o *Optimizer) update(j *job, change func(*nodeapi.OptimizeProgress)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change(&j.progress)
}

// runJob runs a job until it is done or stopped, or the node's context ends.
func (o *Optimizer) runJob(node context.Context, j *job) {
	defer close(j.done)
	defer j.cancel(nil)
	defer context.AfterFunc(node, func() { j.cancel(errShutdown) })()
	log := o.opts.Logger.With("scope", j.Scope)
	log.Info("optimising begins", "partitions", len(j.Partitions))
	err := o.compactAll(j)
	var last nodeapi.OptimizeProgress
	o.update(j, func(p *nodeapi.OptimizeProgress) {
		*p = j.progressLocked()
		switch {
		case err == nil:
			p.State, p.Partition = nodeapi.OptimizeDone, ""
		case errors.Is(err, context.Canceled):
			p.State, p.Message = nodeapi.OptimizeStopped, context.Cause(j.ctx).Error()
		default:
			p.State, p.Message = nodeapi.OptimizeFailed, redact.Data(err.Error())
		}
		last = *p
	})
	if err != nil {
		log.Warn("optimising ended early", "partition", last.Partition, "reason", last.Message)
		return
	}
	log.Info("optimising is done", "seconds", last.Seconds, "skipped", len(last.Skipped),
		"disk_bytes_before", last.DiskBefore, "disk_bytes_after", last.DiskAfter)
}

func (o *Optimizer) compactAll(j *job) error {
	sizes, total, err := o.sizes(j.Request)
	if err != nil {
		return err
	}
	for i, name := range j.Partitions {
		o.update(j, func(p *nodeapi.OptimizeProgress) { p.Partition, p.Bytes = name, p.BytesDone+total })
		total -= sizes[i]
		switch err := o.compactPartition(j, name, total); {
		case errors.Is(err, partition.ErrClosed):
			o.update(j, func(p *nodeapi.OptimizeProgress) {
				p.Skipped, p.Bytes = append(p.Skipped, name), p.BytesDone+total
			})
		case err != nil:
			return fmt.Errorf("partition %s: %w", name, err)
		}
	}
	return nil
}

// compactPartition compacts a job's rows in one partition. later is the size of those after it.
func (o *Optimizer) compactPartition(j *job, name string, later uint64) error {
	r := o.opts.Replica(name)
	if r == nil {
		return partition.ErrClosed
	}
	if err := o.inTurn(j.ctx, r.Flush); err != nil { // so that the sizes include all rows
		return err
	}
	pieces, err := r.Pieces(j.Rows, pieceBytes)
	if err != nil {
		return err
	}
	o.update(j, func(p *nodeapi.OptimizeProgress) { p.Bytes = p.BytesDone + bytesOf(pieces) + later })
	before, _ := r.EngineMetrics()
	for _, piece := range pieces {
		if err := o.compact(j.ctx, r, piece.Range); err != nil {
			return err
		}
		o.update(j, func(p *nodeapi.OptimizeProgress) { p.BytesDone += piece.Bytes })
	}
	after, open := r.EngineMetrics()
	if !open {
		return partition.ErrClosed
	}
	o.update(j, func(p *nodeapi.OptimizeProgress) {
		p.PartitionsDone++
		p.DiskBefore += before.DiskBytes
		p.DiskAfter += after.DiskBytes
	})
	return nil
}
