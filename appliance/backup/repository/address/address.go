// Package address parses the address of a repository for backups. It imports nothing of kopia, so that the API and
// the command line can check what people type.
//
//	s3://HOST[:PORT]/BUCKET[/PREFIX][?region=REGION]
//	s3+http://HOST[:PORT]/BUCKET[/PREFIX][?region=REGION]
//	sftp://USER@HOST[:PORT]/PATH      PATH begins at the server's root, or with ~/ in the user's home
//	/DIRECTORY
package address

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/input"
)

// Kind is the kind of backend that holds a repository.
type Kind string

// The kinds.
const (
	S3        Kind = "s3"
	SFTP      Kind = "sftp"
	Directory Kind = "directory"
)

// MaxLen is the length of the longest address, in bytes.
const MaxLen = 1024

// ErrInvalid is wrapped by all errors of Parse.
var ErrInvalid = fault.New(fault.Invalid, "this is not the address of a repository",
	"write s3://HOST/BUCKET/PREFIX, sftp://USER@HOST/PATH, or the whole path of a directory")

// Address is a parsed address. It has no secrets.
type Address struct {
	Kind   Kind
	Host   string // a name in lower case, or an IP address without brackets; empty for a directory
	Port   int    // 0 stands for the usual port
	User   string // SFTP only
	Bucket string // S3 only
	Region string // S3 only; if it is empty, the server is asked
	NoTLS  bool   // S3 only: HTTP without TLS
	// Path is the directory. For S3 it is the prefix without slashes at its ends, and may be empty. For SFTP it
	// begins with a slash unless it is in the user's home.
	Path string
}

var (
	hostName   = regexp.MustCompile(`^[a-z0-9]([a-z0-9._-]*[a-z0-9])?$`)
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]+[A-Za-z0-9]$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	userName   = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._@-]*$`)
)

func invalid(format string, a ...any) (Address, error) {
	return Address{}, fault.Because(ErrInvalid, format, a...)
}

// Parse parses an address. Its errors do not repeat the text, since somebody may have typed a secret into it.
func Parse(s string) (Address, error) {
	a, err := parse(s)
	if err == nil && max(len(s), len(a.String())) > MaxLen {
		return invalid("the address is longer than %d bytes", MaxLen)
	}
	return a, err
}

func parse(s string) (Address, error) {
	switch {
	case s == "":
		return invalid("the address is empty")
	case !isText(s):
		return invalid("the address has a control character, or a blank at one end")
	case s[0] == '/':
		if slices.Contains(strings.Split(s, "/"), "..") || path.Clean(s) == "/" || !isText(path.Clean(s)) {
			return invalid("the directory must not be /, have .. in its path, or end with a blank")
		}
		return Address{Kind: Directory, Path: path.Clean(s)}, nil
	}
	u, err := input.URL(s)
	if errors.Is(err, input.ErrPasswordInURL) {
		return invalid("the address must not contain a password or a key")
	}
	if err != nil || !slices.Contains([]string{"s3", "s3+http", "sftp"}, u.Scheme) || u.Opaque != "" {
		return Address{}, unknownFormError(s)
	}
	if _, has := u.User.Password(); has {
		return invalid("the address must not contain a password or a key")
	}
	if u.Fragment != "" {
		return invalid("write # in an address as %%23")
	}
	a := Address{Host: strings.ToLower(u.Hostname())}
	if ip, err := netip.ParseAddr(a.Host); (err != nil || ip.Zone() != "") && !hostName.MatchString(a.Host) {
		return invalid("the address has no valid name of a server")
	}
	if p := u.Port(); p != "" {
		if a.Port, err = strconv.Atoi(p); err != nil || a.Port < 1 || a.Port > 65535 {
			return invalid("the port must be between 1 and 65535")
		}
	}
	parts := strings.FieldsFunc(u.Path, func(r rune) bool { return r == '/' })
	if slices.ContainsFunc(parts, func(p string) bool { return p == "." || p == ".." || !isText(p) }) {
		return invalid("a part of the path is . or .., has a control character, or has a blank at one end")
	}
	if u.Scheme == "sftp" {
		return a.parseSFTP(u, parts)
	}
	return a.parseS3(u, parts)
}

// foreignForms lists the address syntaxes of other programs, and what to write instead.
var foreignForms = []struct {
	form *regexp.Regexp
	hint string
}{
	{regexp.MustCompile(`(?i)^(s3:)?https://`), "write s3://HOST/BUCKET/PREFIX for https://HOST/BUCKET/PREFIX"},
	{regexp.MustCompile(`(?i)^(s3:)?http://`), "write s3+http://HOST/BUCKET/PREFIX for http://HOST/BUCKET/PREFIX"},
	{regexp.MustCompile(`(?i)^(ssh|scp)://|^[^/@]+@[^/]+:`), "write sftp://USER@HOST/PATH, or sftp://USER@HOST/~/PATH" +
		" for a path in the user's home"},
	{regexp.MustCompile(`(?i)^(smb|cifs|nfs)://|^\\\\|^[a-z0-9.-]+:/[^/]`), "mount that share on a storage node, and " +
		"name the whole path of the directory there"},
}

// unknownFormError returns the error for an address that is in none of our forms.
func unknownFormError(s string) error {
	for _, f := range foreignForms {
		if f.form.MatchString(s) {
			return fault.Because(errors.Join(fault.New(fault.Invalid, "", f.hint), ErrInvalid), "%v", ErrInvalid)
		}
	}
	return ErrInvalid
}

func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) && s == strings.TrimSpace(s)
}

func (a Address) parseS3(u *url.URL, parts []string) (Address, error) {
	query, err := url.ParseQuery(u.RawQuery)
	regions := query["region"]
	delete(query, "region")
	switch {
	case u.User != nil:
		return invalid("the address must not contain a password or a key")
	case len(parts) == 0:
		return invalid("the address must name the server first and then the bucket, as in s3://s3.example.com/bucket")
	case !bucketName.MatchString(parts[0]):
		return invalid("the name of a bucket has 3 or more letters, digits, dots and hyphens")
	case err != nil || len(query) > 0 || len(regions) > 1 || len(regions) == 1 && !regionName.MatchString(regions[0]):
		return invalid("the only option of an address is the region, as in ?region=eu-central-1")
	}
	a.Kind, a.NoTLS, a.Region = S3, u.Scheme == "s3+http", strings.Join(regions, "")
	a.Bucket, a.Path = parts[0], strings.Join(parts[1:], "/")
	return a, nil
}

func (a Address) parseSFTP(u *url.URL, parts []string) (Address, error) {
	a.Kind, a.User, a.Path = SFTP, u.User.Username(), "/"+strings.Join(parts, "/")
	switch {
	case !userName.MatchString(a.User):
		return invalid("the address must name a user, as in sftp://backup@nas.lan/backups")
	case u.RawQuery != "":
		return invalid("an address for SFTP has no options")
	case a.Path == "/" || a.Path == "/~":
		return invalid("the address must name a directory, as in sftp://backup@nas.lan/backups")
	}
	a.Path = strings.TrimPrefix(a.Path, "/~/")
	return a, nil
}

// Endpoint returns the host, with the port if the address names one.
func (a Address) Endpoint() string {
	switch {
	case a.Port != 0:
		return net.JoinHostPort(a.Host, strconv.Itoa(a.Port))
	case strings.Contains(a.Host, ":"):
		return "[" + a.Host + "]"
	}
	return a.Host
}

// Prefix returns what the names of the repository's objects begin with in a bucket.
func (a Address) Prefix() string {
	if a.Path == "" {
		return ""
	}
	return a.Path + "/"
}

// String returns the address in the one spelling that is stored. Parse gives the same Address for it.
func (a Address) String() string {
	u := url.URL{Scheme: string(a.Kind), Host: a.Endpoint(), Path: a.Path}
	switch a.Kind {
	case S3:
		u.Path = "/" + path.Join(a.Bucket, a.Path)
		if a.NoTLS {
			u.Scheme = "s3+http"
		}
		if a.Region != "" {
			u.RawQuery = "region=" + a.Region
		}
	case SFTP:
		u.User = url.User(a.User)
		if !path.IsAbs(a.Path) {
			u.Path = "/~/" + a.Path
		}
	default:
		return a.Path
	}
	return u.String()
}
