package catalog

import (
	"encoding/json"
	"fmt"
	"time"
)

// Batch applies several commands atomically, in order. If one command is refused, the whole batch has no effect.
// Batches cannot be nested.
type Batch []Body

// MinVersion returns the first catalog version that can read b.
func (b Batch) MinVersion() int {
	since := BatchSince
	for _, c := range b {
		since = max(since, minVersion(c, typeOf(c).since))
	}
	if since > BatchSince {
		return max(since, anyBatchSince)
	}
	return since
}

func (b Batch) apply(s *State, c Command) (Result, error) {
	for _, part := range b {
		c.Body = part
		if _, err := s.applyBody(part, c); err != nil {
			return Result{}, err
		}
	}
	return Result{}, nil
}

// batchEntry is the form of one command of a Batch in the log.
type batchEntry struct {
	Kind Kind            `json:"kind"`
	Body json.RawMessage `json:"body"`
}

// MarshalJSON encodes the batch as a JSON array with the kind and the body of each command.
func (b Batch) MarshalJSON() ([]byte, error) {
	parts := make([]batchEntry, len(b))
	for i, c := range b {
		body, err := json.Marshal(c)
		if err != nil {
			return nil, err
		}
		parts[i] = batchEntry{kindOf(c), body}
	}
	return json.Marshal(parts)
}

// UnmarshalJSON decodes the commands of a batch. It refuses unknown kinds, a nested Batch, and FinishUpgrade.
func (b *Batch) UnmarshalJSON(data []byte) error {
	var parts []batchEntry
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	for _, p := range parts {
		k, known := commandTypes()[p.Kind]
		if !known || p.Kind == kindOf(Batch{}) || p.Kind == kindOf(FinishUpgrade{}) {
			return fmt.Errorf("%.40q cannot be one of several commands", string(p.Kind))
		}
		c, err := k.read(p.Body)
		if err != nil {
			return fmt.Errorf("%s: %w", p.Kind, err)
		}
		*b = append(*b, c)
	}
	return nil
}

// DryRun returns the error with which the catalog would refuse one of these commands, if they were applied now in
// their order. The state stays as it is.
func (s *State) DryRun(now time.Time, commands ...Body) error {
	_, err := s.After(now, commands...)
	return err
}

// After is like DryRun, and also returns the state to which the commands would lead.
func (s *State) After(now time.Time, commands ...Body) (*State, error) {
	for _, c := range commands {
		if err := s.MayWrite(minVersion(c, typeOf(c).since)); err != nil {
			return nil, fmt.Errorf("%s: %w", kindOf(c), err)
		}
	}
	then := s.clone()
	then.Index++
	_, err := Batch(commands).apply(then, Command{Time: now})
	return then, err
}
