package catalog

import (
	"bytes"
	"crypto/sha256"
)

// SetAdmin replaces the cluster's admin token; the former token is no longer accepted. Digest is the SHA-256 digest
// of the new token.
type SetAdmin struct {
	Digest []byte `json:"Digest"`
}

func (b SetAdmin) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setAdmin(b)
}

func (s *State) setAdmin(b SetAdmin) error {
	if len(b.Digest) != sha256.Size {
		return invalid("the digest of an admin token has %d bytes", len(b.Digest))
	}
	s.Admin, s.AdminTokenNodes = b.Digest, nil
	return nil
}

// RecordAdminTokenNodes records which nodes have the admin token with this digest in a file. It changes nothing if that
// token has been replaced.
type RecordAdminTokenNodes struct {
	Digest []byte   `json:"Digest"`
	Nodes  []string `json:"Nodes,omitempty"`
}

func (b RecordAdminTokenNodes) apply(s *State, _ Command) (Result, error) {
	if bytes.Equal(b.Digest, s.Admin) {
		s.AdminTokenNodes = b.Nodes
	}

	return Result{}, nil
}
