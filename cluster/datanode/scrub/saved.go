package scrub

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// savedFormat is the version of the file, which is one JSON object: savedRecords. Nothing depends
// on the file, so one that can't be read is ignored.
const savedFormat = 1

// saveEvery bounds the progress that a crash of all replicas loses.
const saveEvery = 10 * time.Second

type savedRecords struct {
	Format     int                `json:"format"`
	Partitions map[string]*record `json:"partitions"`
}

// recordOf returns a partition's record, or an empty one.
func (s *Scrubber) recordOf(r Replica) *record {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rec := s.mu.records[r.Name()]; rec != nil && rec.Magic == r.Magic {
		return rec
	}
	return &record{Magic: r.Magic}
}

// keep replaces a partition's record, unless that is as new.
func (s *Scrubber) keep(name string, rec *record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.mu.records[name]; rec.Step == 0 || old != nil && old.Magic == rec.Magic && !rec.newer(old) {
		return
	}
	if !s.mu.unsaved || rec.urgent() {
		wakeup.Send(s.wake)
	}
	s.mu.records[name], s.mu.unsaved = rec, true
}

func (s *Scrubber) load() map[string]*record {
	var saved savedRecords
	data, err := s.opts.Load()
	if err == nil && len(data) > 0 {
		if err = json.Unmarshal(data, &saved); err == nil && saved.Format != savedFormat {
			err = fmt.Errorf("format %d: want %d", saved.Format, savedFormat)
		}
	}
	if err != nil {
		s.opts.Logger.Warn("the saved progress of comparisons is ignored", "error", err)
	}
	if err != nil || saved.Partitions == nil {
		return map[string]*record{}
	}
	maps.DeleteFunc(saved.Partitions, func(_ string, r *record) bool { return r == nil })
	return saved.Partitions
}

// maybeSave saves the records if it is time. It returns the time until the node should look for
// work again.
func (s *Scrubber) maybeSave() time.Duration {
	if time.Since(s.saved) >= saveEvery {
		s.save()
	}
	wait := min(lookEvery, s.opts.Period/retryShare)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.unsaved {
		wait = min(wait, saveEvery)
	}
	for _, rec := range s.mu.records {
		if rec.urgent() {
			return min(wait, lookUrgently)
		}
	}
	return wait
}

func (s *Scrubber) save() {
	s.mu.Lock()
	if !s.mu.unsaved {
		s.mu.Unlock()
		return
	}
	saved := savedRecords{Format: savedFormat, Partitions: maps.Clone(s.mu.records)}
	s.mu.unsaved = false
	s.mu.Unlock()
	s.saved = time.Now()
	data, err := json.Marshal(saved)
	if err == nil {
		err = s.opts.Save(data)
	}
	if err != nil {
		s.opts.Logger.Warn("the progress of comparisons wasn't saved", "error", err)
	}
}
