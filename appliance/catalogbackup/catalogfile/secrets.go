package catalogfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// sealSecrets returns the state with all its secrets moved into SealedSecrets. Without a key they are left out.
func sealSecrets(st *catalog.State) (*catalog.State, error) {
	st = st.WithoutUnrestoredSecrets()
	secrets := st.Secrets()

	out := st.ReplaceSecrets(func(string, []byte) []byte { return nil })
	out.SealedSecrets = &catalog.SealedSecrets{Paths: slices.Sorted(maps.Keys(secrets))}
	keepWhatIsNoSecret(out, st)

	if st.CatalogKey.Key == "" {
		return out, nil
	}

	text, err := json.Marshal(secrets)
	if err != nil {
		return nil, fmt.Errorf("encoding the secrets of the catalog: %w", err)
	}

	out.SealedSecrets.Data = recoverykey.Key(st.CatalogKey.Key).Seal(nil, text)

	return out, nil
}

// keepWhatIsNoSecret gives a copy without secrets back what a restore without the key needs, and anybody may know.
func keepWhatIsNoSecret(out, st *catalog.State) {
	for id, e := range st.Exports {
		if string(e.CHAPSecret) == e.CHAPUser { // Kubernetes uses such a pair as the name of a mount.
			out.Exports[id] = e
		}
	}

	for key, site := range st.Pairing.Sites {
		out.Pairing.Sites[key] = siteWithoutGuests(site)
	}
}

// SecretsKey returns the ID of the key that opens the secrets of a backup. It is empty if they are open, or left out.
func SecretsKey(st *catalog.State) recoverykey.ID {
	if st.SealedSecrets == nil {
		return ""
	}

	sealed, _ := recoverykey.ReadSealed(st.SealedSecrets.Data) // If it is corrupt, no key opens it.

	return sealed.Key
}

// OpenSecrets returns the state of a backup with its secrets. The key must be the one that SecretsKey names.
func OpenSecrets(st *catalog.State, key recoverykey.Key) (*catalog.State, error) {
	secrets, err := openSecrets(st.SealedSecrets.Data, key)
	if err != nil {
		return nil, fmt.Errorf("%w: its secrets: %w", cluster.ErrBackup, err)
	}

	st = st.ReplaceSecrets(func(path string, _ []byte) []byte { return secrets[path] })
	st.SealedSecrets = nil

	return st, nil
}

func openSecrets(data []byte, key recoverykey.Key) (secrets map[string][]byte, _ error) {
	sealed, err := recoverykey.ReadSealed(data)
	if err != nil {
		return nil, err
	}

	text, err := sealed.Open(key)
	if err != nil {
		return nil, err
	}

	err = json.Unmarshal(text, &secrets)

	return secrets, err
}
