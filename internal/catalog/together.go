package catalog

import (
	"encoding/json"
	"fmt"
	"time"
)

// TogetherSince is the first version of the commands that has Together, WakeTrashed and ForgetPool.
const TogetherSince = 11

// anyTogetherSince is the first version in which a Together may have commands that are newer than TogetherSince.
const anyTogetherSince = 14

// Together applies several commands in their order, as one. If one of them is refused, none has any effect. None of
// them can be a Together.
type Together []Body

// Needs returns the first version of the commands that can read b.
func (b Together) Needs() int {
	since := TogetherSince
	for _, c := range b {
		since = max(since, needs(c, kinds()[c.kind()].since))
	}
	if since > TogetherSince {
		return max(since, anyTogetherSince)
	}
	return since
}

// togetherCommands returns the commands of this file and of giveup.go, each with the first version of the catalog
// that knows it.
func togetherCommands() []commandType {
	return []commandType{
		commandOf[Together](TogetherSince),
		commandOf[WakeTrashed](TogetherSince),
		commandOf[ForgetPool](TogetherSince),
	}
}

func (Together) kind() Kind { return "together" }
func (b Together) apply(s *State, c Command) (Result, error) {
	for _, part := range b {
		c.Body = part
		if _, err := part.apply(s, c); err != nil {
			return Result{}, err
		}
	}
	return Result{}, nil
}

// part is the form of one command of a Together in the log.
type part struct {
	Kind Kind            `json:"kind"`
	Body json.RawMessage `json:"body"`
}

// MarshalJSON implements json.Marshaler.
func (b Together) MarshalJSON() ([]byte, error) {
	parts := make([]part, len(b))
	for i, c := range b {
		body, err := json.Marshal(c)
		if err != nil {
			return nil, err
		}
		parts[i] = part{c.kind(), body}
	}
	return json.Marshal(parts)
}

// UnmarshalJSON implements json.Unmarshaler.
func (b *Together) UnmarshalJSON(data []byte) error {
	var parts []part
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	for _, p := range parts {
		k, known := kinds()[p.Kind]
		if !known || p.Kind == b.kind() || p.Kind == (FinishUpgrade{}).kind() {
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

// Rehearse returns the error with which the catalog would refuse one of these commands, if they were applied now in
// their order. The state stays as it is.
func (s *State) Rehearse(now time.Time, commands ...Body) error {
	for _, c := range commands {
		if err := s.MayWrite(needs(c, kinds()[c.kind()].since)); err != nil {
			return fmt.Errorf("%s: %w", c.kind(), err)
		}
	}
	then := s.clone()
	then.Index++
	_, err := Together(commands).apply(then, Command{Time: now})
	return err
}
