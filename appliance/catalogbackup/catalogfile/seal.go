package catalogfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Encode returns a backup of a catalog. It is wholly sealed if the cluster is encrypted, and otherwise its secrets are.
// Until the upgrade is finished, it has the format that the former release restores.
func Encode(st *catalog.State, keyOf func(*catalog.State) (recoverykey.Key, error)) (_ []byte, err error) {
	switch {
	case st.SealsSecrets():
		if st, err = sealSecrets(st); err != nil {
			return nil, err
		}
	case !st.DiskEncryption.IsOn():
		st = st.ForUnsealedBackup()
	}

	var b bytes.Buffer
	if err := catalog.WriteBackup(&b, st); err != nil || !st.DiskEncryption.IsOn() {
		return b.Bytes(), err
	}
	key, err := keyOf(st)
	if err != nil {
		return nil, err
	}
	if _, err := cluster.VerifyBackup(b.Bytes()); err != nil { // check now: whoever saves it may lack the key
		return nil, err
	}
	note, err := json.Marshal(Describe(st))
	return key.Seal(note, b.Bytes()), err
}

// describeBackup checks a backup as far as one can without a key.
func describeBackup(b []byte) (out Info, err error) {
	if !recoverykey.IsSealed(b) {
		s, err := cluster.VerifyBackup(b)
		if err != nil {
			return out, err
		}
		return Describe(s), nil
	}
	sealed, err := recoverykey.ReadSealed(b)
	if err = cmp.Or(err, json.Unmarshal(sealed.Note, &out)); err != nil {
		return out, fmt.Errorf("%w: %w", cluster.ErrBackup, err)
	}
	return out, nil
}

// NeedsKey is the error for a sealed backup whose key is not at hand.
type NeedsKey struct{ ID recoverykey.ID }

func (e NeedsKey) Error() string {
	return fmt.Sprintf("it is sealed, and needs the recovery sheet with the key ID %.16s", e.ID)
}

// openBackup reads a backup that is unencrypted, or sealed with one of keys.
func openBackup(b []byte, keys []recoverykey.Key) (*catalog.State, error) {
	if !recoverykey.IsSealed(b) {
		return cluster.ReadBackup(b)
	}
	sealed, err := recoverykey.ReadSealed(b)
	if err == nil {
		i := slices.IndexFunc(keys, func(k recoverykey.Key) bool { return k.ID() == sealed.Key })
		if i < 0 {
			return nil, NeedsKey{sealed.Key}
		}
		b, err = sealed.Open(keys[i])
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", cluster.ErrBackup, err)
	}
	return cluster.ReadBackup(b)
}
