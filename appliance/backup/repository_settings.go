package backup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// applyChanges returns the settings x with the changes that a call asks for, or an error if they cannot work. ownKey
// returns the cluster's key for SFTP.
func applyChanges(x catalog.RepositorySettings, s api.SetRepository, ownKey func() string) (catalog.RepositorySettings,
	error) {
	was, _ := address.Parse(x.Address) // It is zero for a new repository.
	a, err := address.Parse(cmp.Or(s.Address, x.Address))
	if err != nil {
		return x, fault.In("address", err)
	}
	if a.Kind != was.Kind {
		x.Secrets, x.CA, x.Fingerprint, x.LockDays = catalog.Secrets{Passphrase: x.Secrets.Passphrase}, "", "", 0
	}
	x.Address, x.Node = a.String(), cmp.Or(s.Node, x.Node)
	setIfGiven(&x.Removable, s.Removable)
	setIfGiven(&x.LockDays, s.LockDays)
	setIfGiven(&x.Limit, s.Limit)
	setIfGiven(&x.DownloadLimit, s.DownloadLimit)
	setIfGiven(&x.VerifyData, s.VerifyData)
	if err := checkFitsKind(a.Kind, s.RepositoryKeys, x.LockDays); err != nil {
		return x, err
	}
	switch a.Kind {
	case address.S3:
		err = withAccessKey(&x, s.RepositoryKeys)
	case address.SFTP:
		err = withSSHKey(&x, s.RepositoryKeys, ownKey)
	}
	return x, cmp.Or(err, x.Validate())
}

func setIfGiven[T any](setting, wanted *T) {
	if wanted != nil {
		*setting = *wanted
	}
}

// checkFitsKind refuses settings that belong to another kind of backend. Ignoring them would mislead the admin who has
// given them.
func checkFitsKind(kind address.Kind, k api.RepositoryKeys, lockDays int) error {
	if lockDays != 0 && kind != address.S3 {
		return api.Errorf(api.ErrInvalid.In("lock_days"), "protect this place by the snapshots of its server, or by "+
			"unplugging it", "only a bucket of S3 can lock backups")
	}
	for _, key := range []struct {
		field, value, what string
		of                 address.Kind
	}{
		{"key_id", k.KeyID + k.SecretKey, "an access key is only for S3", address.S3},
		{"ca", k.CA, "a CA is only for S3", address.S3},
		{"private_key", k.PrivateKey, "a private key is only for SFTP", address.SFTP},
		{"fingerprint", k.Fingerprint, "a fingerprint is only for SFTP", address.SFTP},
	} {
		if key.value != "" && key.of != kind {
			return api.Errorf(api.ErrInvalid.In(key.field), "leave it out", "%s", key.what)
		}
	}
	return nil
}

func withAccessKey(x *catalog.RepositorySettings, k api.RepositoryKeys) error {
	if k.KeyID != "" || k.SecretKey != "" {
		x.Secrets.KeyID = catalog.Secret(strings.TrimSpace(k.KeyID))
		x.Secrets.Key = catalog.Secret(strings.TrimSpace(k.SecretKey))
	}
	const hint = "the provider shows both when you create the key"
	switch {
	case x.Secrets.KeyID == "":
		return api.Errorf(api.ErrInvalid.In("key_id"), hint, "S3 needs the id of an access key, and its secret")
	case x.Secrets.Key == "":
		return api.Errorf(api.ErrInvalid.In("secret_key"), hint, "S3 needs the secret of the access key")
	case k.CA == "":
		return nil
	}
	ca, err := textfile.CAs([]byte(k.CA))
	if err != nil {
		return api.Errorf(api.ErrInvalid.In("ca"), "", "the CA %v", err)
	}
	x.CA = string(ca)
	return nil
}

func withSSHKey(x *catalog.RepositorySettings, k api.RepositoryKeys, ownKey func() string) error {
	x.Fingerprint = cmp.Or(repository.TypedFingerprint(k.Fingerprint), x.Fingerprint)
	if !strings.HasPrefix(x.Fingerprint, "SHA256:") {
		return api.Errorf(api.ErrInvalid.In("fingerprint"), "ssh-keygen -l -f /etc/ssh/ssh_host_ed25519_key.pub "+
			"prints it there", "SFTP needs the fingerprint of the server's key, which begins with SHA256:")
	}
	if k.PrivateKey != "" {
		if _, err := repository.PublicKey(k.PrivateKey); err != nil {
			return api.Errorf(api.ErrInvalid.In("private_key"), "give the private key, not the public one, and one "+
				"without a passphrase", "the private key cannot be read: it has to be PEM or in OpenSSH's format, "+
				"with lines that are not indented")
		}
		x.Secrets.Key = catalog.Secret(k.PrivateKey)
	}
	if x.Secrets.Key == "" {
		x.Secrets.Key = catalog.Secret(ownKey())
	}
	return nil
}

// withNode validates the setting that says which node accesses a repository. For a directory, the admin may omit the
// node if the cluster has only one storage node. The parameter state is the path of the state directory, which is
// usually the same on all nodes.
func withNode(st *catalog.State, x *catalog.RepositorySettings, state string) error {
	isDirectory := isDirectory(*x)
	storage := slices.DeleteFunc(st.NodesByName(), func(n catalog.Node) bool { return n.Witness })
	if x.Node == "" && isDirectory && len(storage) == 1 {
		x.Node = storage[0].Name
	}
	n, known := st.RepositoryNode(*x)
	switch {
	case x.Node == "" && isDirectory:
		return api.Errorf(api.ErrInvalid.In("node"), "name it with --node", "a directory is on one of the nodes")
	case x.Node == "":
		return nil
	case !known:
		return api.Errorf(api.ErrNotFound.In("node"), "pmsapp node list shows them", "there is no node %.100q", x.Node)
	case n.Witness:
		return api.Errorf(api.ErrInvalid.In("node"), "name a storage node", "%s is a witness", n.Name)
	}
	own := []string{state}
	for _, p := range n.Pools {
		own = append(own, p.Path)
	}
	for _, dir := range own {
		if isDirectory && dir != "" && strings.HasPrefix(x.Address+"/", strings.TrimSuffix(dir, "/")+"/") {
			return api.Errorf(api.ErrInvalid.In("address"), "use another disk, or better another machine",
				"%s is in %s, which belongs to the cluster: backups there would be lost with it", x.Address, dir)
		}
	}
	return nil
}
