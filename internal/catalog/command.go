package catalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"sync"
	"time"
)

// MaxCommand is the largest size of an encoded command, in bytes.
const MaxCommand = 4 << 20

// Command is one change of the catalog.
type Command struct {
	// Request is a request id, which makes the command idempotent: a repetition with the same id gets the stored
	// result. It is empty for commands that are idempotent by themselves.
	Request string
	Time    time.Time // the proposer's clock, for the event log and the expiry of tokens
	Body    Body
}

// Body is the content of a command. Each type of body is in the file of its subject, and has a row in commandTable.
type Body interface {
	// apply changes s, which is a copy of the state. If it returns an error, the caller discards s.
	apply(s *State, c Command) (Result, error)
}

// Kind is the name of a type of command in the log.
type Kind string

// commandType describes a kind of command: the first catalog version that has it, and how its body is decoded.
type commandType struct {
	kind  Kind
	since int
	body  reflect.Type
	read  func([]byte) (Body, error)
}

// commandOf returns the description of the commands with the body type T.
func commandOf[T Body](kind Kind, since int) commandType {
	return commandType{kind, since, reflect.TypeFor[T](), func(b []byte) (Body, error) {
		var v T
		d := json.NewDecoder(bytes.NewReader(b))
		d.DisallowUnknownFields()
		if err := d.Decode(&v); err != nil {
			return nil, err
		}
		if _, err := d.Token(); !errors.Is(err, io.EOF) {
			return nil, errors.New("bytes after the body")
		}
		return v, nil
	}}
}

// commandTypes has the rows of commandTable by their names.
var commandTypes = sync.OnceValue(func() map[Kind]commandType {
	all := map[Kind]commandType{}
	for _, rows := range commandTable {
		for _, c := range rows {
			all[c.kind] = c
		}
	}

	return all
})

// commandTypesByBody has the same rows by the types of their bodies.
var commandTypesByBody = sync.OnceValue(func() map[reflect.Type]commandType {
	all := map[reflect.Type]commandType{}
	for _, c := range commandTypes() {
		all[c.body] = c
	}

	return all
})

// typeOf returns the row of a command. A body without a row has an empty name, which Encode refuses.
func typeOf(b Body) commandType {
	return commandTypesByBody()[reflect.TypeOf(b)]
}

// kindOf returns the name under which the log stores a command.
func kindOf(b Body) Kind { return typeOf(b).kind }

// encodedCommand is the form of a command in the log (docs/dev/FORMATS.md).
type encodedCommand struct {
	Kind    Kind            `json:"kind"`
	Request string          `json:"request,omitempty"`
	Time    time.Time       `json:"time"`
	Body    json.RawMessage `json:"body"`
}

// Encode encodes a command for the log, as JSON. Every release that supports the command can read this form.
func Encode(c Command) ([]byte, error) {
	if kindOf(c.Body) == "" {
		return nil, fmt.Errorf("%w: %T has no row in the table of commands", ErrUnknownCommand, c.Body)
	}

	body, err := json.Marshal(c.Body)
	if err != nil {
		return nil, fmt.Errorf("encoding a %s: %w", kindOf(c.Body), err)
	}
	b, err := json.Marshal(encodedCommand{kindOf(c.Body), c.Request, c.Time, body})
	if err != nil {
		return nil, fmt.Errorf("encoding a %s: %w", kindOf(c.Body), err)
	}
	if v := minVersion(c.Body, typeOf(c.Body).since); v > BaseVersion {
		b = append([]byte{sealedForm, byte(v)}, b...)
	}
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("a %s of %d bytes: %w", kindOf(c.Body), len(b), ErrTooLong)
	}
	return b, nil
}

// decode reads a command from the log. The result since is the first catalog version that supports the command in this
// form.
func decode(b []byte) (c Command, since int, err error) {
	if len(b) > MaxCommand {
		return Command{}, 0, ErrTooLong
	}
	if len(b) > 0 && b[0] == binaryForm {
		c, err = decodeBinary(b)
		return c, binarySince, err
	}
	sealed := SealedVersion(b)
	if sealed != 0 {
		b = b[2:]
	}
	var w encodedCommand
	if err := json.Unmarshal(b, &w); err != nil {
		return Command{}, 0, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	k, ok := commandTypes()[w.Kind]
	if !ok {
		return Command{}, 0, fmt.Errorf("%w: %.40q", ErrUnknownCommand, string(w.Kind))
	}
	if len(w.Request) > 128 {
		return Command{}, 0, fmt.Errorf("%w: a request id of %d bytes", ErrUnreadable, len(w.Request))
	}
	body, err := k.read(w.Body)
	if err != nil {
		return Command{}, 0, fmt.Errorf("%w: %s: %w", ErrUnreadable, w.Kind, err)
	}
	since = minVersion(body, k.since)
	if since != sealed && max(since, sealed) > BaseVersion {
		return Command{}, 0, fmt.Errorf("%w: %s needs version %d of the catalog, but is marked with %d",
			ErrUnreadable, w.Kind, since, sealed)
	}
	return Command{Request: w.Request, Time: w.Time, Body: body}, since, nil
}
