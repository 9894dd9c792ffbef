package settings

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file has what rows need for the file of a site (appliance/cli/sitefile).

// Parser checks a value that somebody has typed, and returns its canonical form.
type Parser func(text string) (string, error)

// Sender sets a value by the REST API. The name is that of the host, if the setting is a host's.
type Sender func(ctx context.Context, c *api.Client, name, value string) error

// IsInFile tells whether the file of a site has the setting under its name. The settings of volumes need no Sender,
// because one call takes them all.
func (r Row) IsInFile() bool { return r.Scope == OfVolume || r.Send != nil }

// OneOf returns the Parser for some words.
func OneOf(words ...string) Parser {
	return func(text string) (string, error) {
		if word := strings.ToLower(text); slices.Contains(words, word) {
			return word, nil
		}

		return "", fmt.Errorf("%.40q is not %s", text, humanize.Listed(words, "or"))
	}
}

// Switch returns the Parser for a setting that is on or off. It takes all words that YAML has for these.
func Switch(on, off string) Parser {
	return func(text string) (string, error) {
		switch strings.ToLower(text) {
		case "true", "yes", "on":
			return on, nil
		case "false", "no", "off":
			return off, nil
		}

		return "", fmt.Errorf("%.40q is neither %s nor %s", text, on, off)
	}
}

// Between returns the Parser for a whole number in a range.
func Between(least, most int64) Parser {
	return func(text string) (string, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < least || n > most {
			return "", fmt.Errorf("%.40q is no whole number from %d to %d", text, least, most)
		}

		return strconv.FormatInt(n, 10), nil
	}
}

// CountOf returns the Parser for an amount, which may have any unit of the same kind.
func CountOf(unit input.Unit) Parser {
	return func(text string) (string, error) {
		n, err := unit.Count(text)

		return strconv.FormatInt(n, 10), err
	}
}

// sendBy returns the Sender that calls a method of the client with the body for a value.
func sendBy[B, A any](method func(*api.Client, context.Context, B) (A, error), body func(value string) B) Sender {
	return func(ctx context.Context, c *api.Client, _, value string) error {
		_, err := method(c, ctx, body(value))
		return err
	}
}

// sendToHost returns the Sender that calls a method of the client with a host and a value.
func sendToHost[A any](method func(*api.Client, context.Context, string, string) (A, error)) Sender {
	return func(ctx context.Context, c *api.Client, host, value string) error {
		_, err := method(c, ctx, host, value)
		return err
	}
}

func meansOn(value string) bool { return value == "on" }

// numberIn returns the number in a value that a Parser has checked.
func numberIn(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64)

	return n
}
