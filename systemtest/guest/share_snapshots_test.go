package guest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// commits is a guest that commits to a git repository in the share, again and again.
type commits struct {
	m     *machine
	ended chan error
	out   strings.Builder
}

// commit begins to commit. It also makes a tree of files that does not change any more.
func (m *machine) commit() *commits {
	m.t.Helper()
	m.run(time.Minute, `set -e
mkdir /mnt/s/db /mnt/s/tree
cp -a /etc/init.d /etc/systemd /etc/security /mnt/s/tree/
cd /mnt/s/tree
ln /mnt/s/tree/init.d/rsync linked
truncate -s 2M hole
install -m 600 /etc/hostname secret`)
	g := &commits{m: m, ended: make(chan error, 1)}
	go func() {
		_, err := m.try(m.t.Context(), `set -e
git config --global user.name guest
git config --global user.email guest@example
git init -q /mnt/s/repo
cd /mnt/s/repo
for n in $(seq 100000); do
	test ! -e /run/enough || break
	echo $n >>log
	echo $n >file-$n
	git add .
	git commit -qm $n
	echo $n >/host/commits
	test $((n % 16)) != 0 || git gc -q
done
git fsck --full --strict
test -z "$(git status --porcelain)"`, &g.out)
		g.ended <- err
	}()
	return g
}

// answered returns the number of the last commit.
func (g *commits) answered() int {
	b, err := os.ReadFile(filepath.Join(g.m.shared, "commits"))
	if err != nil {
		return 0
	}
	n, _ := strconv.Atoi(strings.TrimSpace(string(b))) // It is empty for a moment, while the guest writes it.
	return n
}

// more waits until there is another commit.
func (g *commits) more() {
	g.m.t.Helper()
	next := g.answered() + 1
	for deadline := time.Now().Add(5 * time.Minute); g.answered() < next; {
		select {
		case err := <-g.ended:
			g.m.t.Fatalf("git: %v: %s", err, tail(g.out.String(), 20))
		case <-time.After(100 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			g.m.t.Fatal("git does not go on")
		}
	}
}

func (g *commits) stop() {
	g.m.t.Helper()
	g.m.run(time.Minute, "touch /run/enough")
	select {
	case err := <-g.ended:
		if err != nil {
			g.m.t.Fatalf("git: %v: %s", err, tail(g.out.String(), 20))
		}
	case <-time.After(2 * time.Minute):
		g.m.t.Fatal("git does not end")
	}
}

// pastFiles checks .snapshots/NAME. The repository and the database there must be whole, with everything that was
// answered before the snapshot was requested. The tree must have all its files.
func (m *machine) pastFiles(name string, commits int, records uint64) {
	m.t.Helper()
	m.t.Logf("files in %s, asked for after commit %d and record %d: %s", name, commits, records,
		strings.TrimSpace(m.run(5*time.Minute, `set -e
cd /mnt/s/.snapshots/%s
git -C repo fsck --full --strict 2>&1
n=$(git -C repo rev-list --count HEAD)
test $n -ge %d
echo commit $n
/host/inside recorded -dir db -least %d
changed=$(rsync -aHnc --delete --itemize-changes /mnt/s/tree/ tree/)
test -z "$changed" || { echo "$changed"; false; }`, name, commits, records)))
}

// pastRules checks what a Linux host makes of the snapshots as a whole: they are apart from the share and from each
// other, and read-only. After the failover their files have the same numbers as before (/tmp/before). In the kernel's
// log there is no error of the NFS client.
func (m *machine) pastRules(snapshots int) {
	m.t.Helper()
	m.run(time.Minute, `set -e
fails() { if "$@" 2>/dev/null; then echo "it should fail: $*"; exit 1; fi; }
cd /mnt/s
test $(ls .snapshots | wc -l) = %[1]d
test -z "$(ls -a | grep -x .snapshots; find . -name .snapshots)"
ls -lRi /mnt/s/.snapshots/s1 | cmp - /tmp/before
fails cmp -s repo/log .snapshots/s1/repo/log
test $(tar -c .snapshots/*/tree | tar -tv | grep -c 'link to') = %[1]d
fails touch .snapshots/s1/new
fails rm .snapshots/s1/tree/linked
fails mkdir .snapshots
fails su nobody -s /bin/sh -c 'cat .snapshots/s1/tree/secret'
cp -a .snapshots/s1/tree/linked back
cmp back tree/linked
flock -s .snapshots/s1/tree/linked true
cd /
umount /mnt/s
test -z "$(dmesg | grep -v 'detected conn error' | grep -E '[Ss]tale|[Ee]rror|blocked for more|BUG:|WARNING:')"`,
		snapshots)
}
