package lint

import (
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retiredWords maps the words that the field does not use to the terms that it has instead. They are refused in names,
// comments, messages and documents.
var retiredWords = map[string]string{
	"anew":                      "again, reinstalled, or forced quorum",
	"deed deeds":                "audit entry",
	"farewell":                  "asynchronous drop",
	"foresight":                 "what-if",
	"mend mends mended mending": "repair, or fix",
	"patience":                  "timeout, or backoff",
	"reign reigns":              "epoch, or leadership",
	"standstill standstills":    "I/O pause",
	"stranded stranding":        "without a path",
	"tender":                    "maintenance",
}

// vagueInNames is like retiredWords, for ordinary words that do not tell what a function or a type does. They are
// refused only in names.
var vagueInNames = map[string]string{
	"distant":                       "delegated, or remote",
	"doubt doubts doubted":          "configuration warning",
	"giveway givesway":              "step down, or reclaim",
	"goback goingback wentback":     "rollback",
	"keeper keepers":                "store, recorder, or manager",
	"leap":                          "skip",
	"sight":                         "status, or view",
	"tell tells told say says said": "print, report, notify, or message",
	"tend":                          "maintain",

	// A room is the failure domain of a node. These names use the word in its other sense.
	"roomy roomfor roomleft roomneeded hasroom haveroom noroom enoughroom":      "free space",
	"makeroom makesroom maderoom needroom needsroom findroom freeroom moreroom": "free space",
	"leaveroom leavesroom lacksroom littleroom forroom":                         "free space",
}

var (
	wordOfName = regexp.MustCompile(`[A-Z]+[a-z]*|[a-z]+`)
	// wordOfText leaves out quoted code, and what is part of a flag, a path or a key: those are promised to scripts.
	wordOfText = regexp.MustCompile("`[^`]*`|[\\w/-]+(?:\\.\\w+)?")
	exported   = regexp.MustCompile(`^[A-Z]`)
)

// TestRetiredWords: names and texts use the terms of the glossary (docs/GLOSSARY.md, and docs/dev/WORDS.md).
func TestRetiredWords(t *testing.T) {
	const root = "../../"
	promised := map[string]bool{} // The Go client keeps its exported names.
	client, _ := filepath.Glob(root + "appliance/api/*.go")
	for _, file := range slices.DeleteFunc(client, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		eachToken(read(t, strings.TrimPrefix(file, root)), func(_ int, kind token.Token, text string) {
			promised[text] = promised[text] || kind == token.IDENT && exported.MatchString(text)
		})
	}
	isGoodName := map[string]bool{} // Most names occur many times.
	eachSource(t, func(file, source string) {
		if file == "internal/lint/words_test.go" {
			return
		}
		report := func(line int, word, instead string) {
			if word != "" {
				t.Errorf("%s:%d: the term for %q is: %s", file, line, word, instead)
			}
		}
		word, instead := retiredInName(file)
		report(1, word, instead)
		if filepath.Ext(file) == ".md" {
			for i, line := range strings.Split(prose(source), "\n") {
				word, instead := retiredInText(line)
				report(i+1, word, instead)
			}
			return
		}
		// Tests also quote former releases, and a string of one word is a key.
		hasMessages := !strings.HasSuffix(file, "_test.go")
		eachToken(source, func(line int, kind token.Token, text string) {
			var word, instead string
			switch {
			case kind == token.IDENT && !promised[text] && !isGoodName[text]:
				word, instead = retiredInName(text)
				isGoodName[text] = word == ""
			case kind == token.COMMENT:
				word, instead = retiredInText(text)
			case kind == token.STRING && hasMessages && strings.Contains(text, " "):
				word, instead = retiredInText(text[1 : len(text)-1])
			}
			report(line, word, instead)
		})
	})
}

func TestRetiredWordsBite(t *testing.T) {
	for name, want := range map[string]string{"tellAll": "tell", "isGoingBack": "goingback", "RPCKeeper": "keeper",
		"mirror/mend_test.go": "mend", "extend": "", "recommended": "", "rollBack": "", "backgroundWork": "",
		"hasRoom": "hasroom", "roomFor": "roomfor", "makeRoom": "makeroom", "SharesRoom": "", "headroom": ""} {
		if got, _ := retiredInName(name); got != want {
			t.Errorf("the name %s has the retired word %q, want %q", name, got, want)
		}
	}
	for text, want := range map[string]string{"Mend the cause.": "mend", "It was installed anew.": "anew",
		"Give --anew.": "", "The file `anew` stays.": "", "There is room, it says.": ""} {
		if got, _ := retiredInText(text); got != want {
			t.Errorf("%q has the retired word %q, want %q", text, got, want)
		}
	}
}

var (
	termInTexts = byWord(retiredWords)
	termInNames = byWord(retiredWords, vagueInNames)
)

func byWord(tables ...map[string]string) map[string]string {
	terms := map[string]string{}
	for _, table := range tables {
		for forms, term := range table {
			for word := range strings.FieldsSeq(forms) {
				terms[word] = term
			}
		}
	}
	return terms
}

// retiredInName returns the first retired word of an identifier or a path, and the term to use instead.
func retiredInName(name string) (word, instead string) {
	former := ""
	for _, part := range wordOfName.FindAllString(name, -1) {
		// In RPCKeeper the last capital letter begins the word.
		word = strings.ToLower(part[max(0, len(strings.TrimRight(part, "abcdefghijklmnopqrstuvwxyz"))-1):])
		for _, candidate := range []string{word, former + word} {
			if instead = termInNames[candidate]; instead != "" {
				return candidate, instead
			}
		}
		former = word
	}
	return "", ""
}

func retiredInText(text string) (word, instead string) {
	for _, word := range wordOfText.FindAllString(strings.ToLower(text), -1) {
		if instead = termInTexts[word]; instead != "" {
			return word, instead
		}
	}
	return "", ""
}
