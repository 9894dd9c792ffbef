package cli

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/ini.v1"
)

// accessKey is a key for S3. Its tags are the names in the output of `aws iam create-access-key`.
type accessKey struct {
	ID     string `json:"AccessKeyId"`
	Secret string `json:"SecretAccessKey"`
}

// bareKeyID matches a line that is neither the heading of a table, nor a setting, nor JSON. An id may be base64.
var bareKeyID = regexp.MustCompile(`^[^\s\pC=,;"'{}\[\]<>#]+=*$`)

// readAccessKey reads a key for S3: two lines with its id and its secret, or one of the files that AWS gives. It
// refuses any other text, because the server would answer a misread key as it answers a wrong one.
func readAccessKey(e *env, file string) (accessKey, error) {
	const what = "the access key (first its id, then its secret)"

	if t := e.terminal(); t != nil && file == "" {
		typed, err := e.askSecrets(t, what, 2, false)
		if err != nil {
			return accessKey{}, err
		}
		return accessKey{typed[0], typed[1]}, nil
	}

	text, from, err := savedText(e, what, file, 2)
	if err != nil {
		return accessKey{}, err
	}

	keys := slices.Concat(keysInCSV(text), keysInJSON(text), keysInCredentials(text))
	keys = slices.DeleteFunc(keys, func(k accessKey) bool { return !bareKeyID.MatchString(k.ID) || k.Secret == "" })
	switch keys = slices.Compact(keys); {
	case len(keys) == 1:
		return keys[0], nil
	case len(keys) > 1:
		return accessKey{}, fmt.Errorf("%s has several access keys: keep only the one that you mean", from)
	}

	const formats = "write the key's id in the first line and its secret in the second, and nothing else, or give " +
		"the CSV, JSON or credentials file of AWS unchanged"

	lines, err := onlyLines(e, what, text, from, 2)
	switch {
	case err != nil:
		return accessKey{}, fmt.Errorf("%w; %s", err, formats)
	case !bareKeyID.MatchString(lines[0]) || lines[1] == "":
		return accessKey{}, fmt.Errorf("%s has no access key in a known format: %s", from, formats)
	}

	return accessKey{lines[0], lines[1]}, nil
}

// keysInCSV reads the table that the console of AWS offers for download.
func keysInCSV(text string) (keys []accessKey) {
	rows, _ := csv.NewReader(strings.NewReader(text)).ReadAll() // A text that is no table has no rows.
	if len(rows) == 0 {
		return nil
	}

	column := func(name string) int {
		return slices.IndexFunc(rows[0], func(heading string) bool { return strings.EqualFold(heading, name) })
	}
	id, secret := column("Access key ID"), column("Secret access key")
	if id < 0 || secret < 0 {
		return nil
	}

	for _, row := range rows[1:] {
		keys = append(keys, accessKey{strings.TrimSpace(row[id]), strings.TrimSpace(row[secret])})
	}

	return keys
}

// keysInJSON reads the output of `aws iam create-access-key`.
func keysInJSON(text string) []accessKey {
	var output struct {
		Key accessKey `json:"AccessKey"`
	}
	if json.Unmarshal([]byte(text), &output) != nil {
		return nil
	}

	return []accessKey{output.Key}
}

// keysInCredentials reads the profiles of ~/.aws/credentials.
func keysInCredentials(text string) (keys []accessKey) {
	options := ini.LoadOptions{SpaceBeforeInlineComment: true, IgnoreContinuation: true}
	file, err := ini.LoadSources(options, []byte(text))
	if err != nil {
		return nil
	}

	for _, profile := range file.Sections() {
		settings := profile.KeysHash()
		keys = append(keys, accessKey{settings["aws_access_key_id"], settings["aws_secret_access_key"]})
	}

	return keys
}
