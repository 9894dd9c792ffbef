package cli

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// maxSecrets is the maximum number of bytes that are read from standard input for secrets or tokens.
const maxSecrets = 16 << 10

// secretLines reads the n lines of a file, or of standard input if file is empty. Blanks and invisible
// characters at the ends of a line, which an editor may have left there, are not part of the secret: secretLines
// removes them, and prints a note that says so. A person at a terminal is asked for each secret, and what they type
// is not shown.
func secretLines(e *env, what, file string, n int) ([]string, error) {
	if t := e.terminal(); t != nil && file == "" {
		return e.askSecrets(t, what, n, false)
	}
	return savedLines(e, what, file, n)
}

// freshSecrets reads n new secrets, one per line, from a file or from standard input. Unlike secretLines, it makes a
// person at a terminal type each secret twice.
func freshSecrets(e *env, what, file string, n int) ([]string, error) {
	if t := e.terminal(); t != nil && file == "" {
		return e.askSecrets(t, what, n, true)
	}
	return savedLines(e, what, file, n)
}

// savedLines reads n secrets, one per line, from a file or from standard input. Unlike secretLines, it does not prompt.
func savedLines(e *env, what, file string, n int) ([]string, error) {
	text, from, err := savedText(e, what, file, n)
	if err != nil {
		return nil, err
	}
	return onlyLines(e, what, text, from, n)
}

// onlyLines returns the n lines of a text that savedText has read. It refuses a text with more, because the first line
// of an encrypted file is a header that everybody knows.
func onlyLines(e *env, what, text, from string, n int) ([]string, error) {
	var lines []string
	for line := range strings.Lines(text) {
		if len(lines) == n && textfile.IsBlank(line) {
			continue
		}
		if len(lines) == n || textfile.IsEncryptionHeader(line) { // A pipe may not have delivered the rest yet.
			return nil, fmt.Errorf("%s must have only %s, but has other text; if it is encrypted, decrypt it first",
				from, what)
		}
		if !utf8.ValidString(line) { // JSON would replace the invalid bytes, and so change the secret.
			return nil, fmt.Errorf("reading %s from %s: %w", what, from, textfile.ErrEncoding)
		}
		clean, err := textfile.Line(line)
		if err != nil {
			fmt.Fprintf(e.Err, "Note: line %d of %s, %s: %v; it is left out\n", len(lines)+1, from, what, err)
		}
		lines = append(lines, clean)
	}
	if len(lines) < n {
		if n == 1 {
			return nil, fmt.Errorf("%s is needed, and %s is empty", what, from)
		}
		return nil, fmt.Errorf("%s: %d are needed, one a line, and %s has %d", what, n, from, len(lines))
	}
	return lines, nil
}

// savedText reads a file, or at least n lines of standard input if file is empty. The result from is the file's name or
// "standard input", for use in messages.
func savedText(e *env, what, file string, n int) (text, from string, err error) {
	if file != "" {
		if text, err = textfile.ReadText(file); err != nil {
			return "", "", fmt.Errorf("reading %s: %w", what, err)
		}
		return text, file, nil
	}

	if text, err = readLines(e.In, n); err != nil {
		return "", "", fmt.Errorf("reading %s from standard input: %w", what, err)
	}
	return text, "standard input", nil
}

// readToken reads a pmsApp token from a file, from standard input, or at a hidden prompt. Unlike secretLines, it
// returns all lines, so that the first part of a wrapped token is not taken for the whole.
func readToken(e *env, what, file string) (string, error) {
	if t := e.terminal(); t != nil && file == "" {
		return e.askToken(t, what)
	}
	text, from, err := savedText(e, what, file, 1)
	if text = strings.TrimSpace(text); err == nil && text == "" {
		err = fmt.Errorf("%s is needed, and %s is empty", what, from)
	}
	return text, err
}

// readCA returns the certificates of a file as PEM, the format that the REST API expects.
func readCA(file string) (string, error) {
	b, err := textfile.Read(file)
	if err != nil {
		return "", fmt.Errorf("reading the CA: %w", err)
	}
	if b, err = textfile.CAs(b); err != nil {
		return "", fmt.Errorf("the CA's file %s %w", file, err)
	}
	return string(b), nil
}

// readLines returns as soon as it has n lines, because the input may come from a user, and have no EOF. Input that
// contains zero bytes is an exception: it is UTF-16 from a file, and is read to its end.
func readLines(in io.Reader, n int) (string, error) {
	var b []byte
	buf := make([]byte, 1024)
	for {
		k, err := in.Read(buf)
		b = append(b, buf[:k]...)
		if len(b) > maxSecrets {
			b = b[:maxSecrets]
			err = io.EOF
		}
		if err != nil && err != io.EOF {
			return "", err
		}
		if err == io.EOF || strings.Count(string(b), "\n") >= n && !strings.Contains(string(b), "\x00") {
			return textfile.Decode(b)
		}
	}
}

// chapSecrets reads CHAP secrets and checks their lengths (RFC 7143, 9.2.1, wants 96 bits at least).
func chapSecrets(e *env, file string, n int) ([]string, error) {
	what := "the CHAP secret"
	if n > 1 {
		what = "the CHAP secrets"
	}
	all, err := freshSecrets(e, what, file, n)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if len(s) < 12 || len(s) > 255 {
			return nil, fmt.Errorf("a CHAP secret must have 12 to 255 characters, and this one has %d (give it on "+
				"standard input, or in a file)", len(s))
		}
	}
	return all, nil
}
