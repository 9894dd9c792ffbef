package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
)

// wideBytes returns a text in UTF-16.
func wideBytes(order binary.AppendByteOrder, text string) (b []byte) {
	for _, u := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, u)
	}
	return b
}

func TestDecode(t *testing.T) {
	const want = "name = \"nœud 😀\"\n"
	crlf := strings.ReplaceAll(want, "\n", "\r\n")
	for name, b := range map[string][]byte{
		"as it is": []byte(want),
		"CRLF":     []byte(crlf),
		"mark":     []byte("\ufeff" + crlf),
		"UTF-16LE": wideBytes(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16BE": wideBytes(binary.BigEndian, "\ufeff"+crlf),
	} {
		if got, err := Decode(b); got != want || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, same := range []string{"", "a", "caf\xe9 au lait", "a\rb", "\ufffd"} {
		if got, err := Decode([]byte(same)); got != same || err != nil {
			t.Errorf("%q: %q, %v", same, got, err)
		}
	}
	for _, bad := range []string{"\xff\xfea", "\xff\xfe\x00\xd8", "\xff\xfe\x00\x00a\x00\x00\x00", "a\x00b",
		string(wideBytes(binary.LittleEndian, crlf)), string(wideBytes(binary.BigEndian, want))} {
		if got, err := Decode([]byte(bad)); !errors.Is(err, ErrEncoding) {
			t.Errorf("%q: %q, %v", bad, got, err)
		}
	}
}

func TestLine(t *testing.T) {
	for _, c := range []struct{ text, want, mentions string }{
		{"Secret12345678\n", "Secret12345678", ""},
		{"Secret12345678", "Secret12345678", ""},
		{"a b\r\n", "a b", ""},
		{"caf\xe9\n", "caf\xe9", ""},
		{"", "", ""},
		{"Secret \n", "Secret", "a blank after it"},
		{"Secret\t", "Secret", "a tab after it"},
		{"Secret\u00a0\n", "Secret", "a no-break space after it"},
		{"  \u200bSecret ", "Secret", "a blank, U+200B before it and a blank after it"},
		{"one\ntwo\n", "one\ntwo", ""},
		{"  \n", "", "a blank before it"},
	} {
		got, err := Line(c.text)
		if got != c.want || errors.Is(err, ErrSurrounded) != (c.mentions != "") || err != nil &&
			!strings.HasSuffix(err.Error(), ": "+c.mentions) {
			t.Errorf("%q: %q, %v", c.text, got, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00"))
	f.Add([]byte("\u00a0a\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		text, err := Decode(b)
		if plain := !bytes.ContainsAny(b, "\x00\r\ufeff\xff\xfe"); plain && (err != nil || text != string(b)) {
			t.Fatalf("%q: %q, %v", b, text, err)
		}
		if line, err := Line(text); err != nil && isInvisible([]rune(line + "a")[0]) {
			t.Fatalf("%q: %q, %v", text, line, err)
		}
	})
}
