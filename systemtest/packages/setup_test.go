package packages

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

const (
	setUp     = "pmsapp setup --nodes pve1,pve2 --witness admin@nas --virtual 192.0.2.10"
	oddPool   = ` --pool "/srv/anna's \$(pool)"`
	withHomes = " --home 192.0.2.21,192.0.2.22"
)

// TestOneCommandMakesACluster sets three machines up from the built packages, by real ssh.
func TestOneCommandMakesACluster(t *testing.T) {
	tree, inside := container.Inside(t, func() string {
		// The packages are built in the inner process, which cannot download modules.
		container.Run(t, "go", "tool", "-modfile="+top+"/internal/tools/go.mod", "nfpm", "--version")
		return container.Debian(t, "openssh-server", "openssh-client", "sudo")
	})
	if !inside {
		return
	}

	o := newOffice(t, tree)
	o.refusesMachinesThatAreNotReady()
	o.makesCluster()
	o.leavesOtherClustersAlone()
	o.spendsTheFirstHour()

	o.wipe()
	o.goesOnAfterEachKill()

	o.wipe()
	o.initsAndJoinsWithoutAnEditor()
}

func (o office) refusesMachinesThatAreNotReady() {
	o.refuses(`pmsapp setup --yes --nodes "pve1,my host" --virtual 192.0.2.10`, `"my host" is no name of a machine`)
	o.refuses(`pmsapp setup --yes --nodes "pve1,o'brien" --virtual 192.0.2.10`, "is no name of a machine")

	// Even this configuration does not make --yes accept a key.
	o.pve1.Run("echo StrictHostKeyChecking no >/root/.ssh/config")
	o.refuses("pmsapp setup --yes --nodes pve1,pve2,off --witness admin@nas --virtual 192.0.2.10",
		"pve2: pmsApp is not installed", "off: ", "connect to host off", "Host key verification failed")
	o.pve1.Expect("no key is accepted", "ls /root/.ssh/known_hosts 2>/dev/null", "")
	o.pve1.Run("echo 'nas " + o.nas.Run("cat /etc/ssh/ssh_host_ed25519_key.pub") + "' >/root/.ssh/known_hosts")

	const packages = ` $(printf ' --package %s' /packages/*.deb)`
	o.refuses(setUp+packages, "installed on pve2 and admin@nas", "--yes")
	o.pve2.Expect("nothing is installed without consent", "command -v pmsapp", "")

	o.refuses(setUp+packages+" --yes --pool /no/such/pool", "/no/such/pool is not there", "nothing was changed")
	o.nas.Expect("only Proxmox gets the plugin", "dpkg-query -W -f '${Package} ' 'pmsapp*' | grep -o proxmox", "")

	o.pve2.Run(`release=$(pmsapp --version | cut -d ' ' -f 2 | tr -d ,)
LC_ALL=C sed "s/$release/9${release#?}/g" /usr/bin/pmsapp >/usr/local/bin/pmsapp && chmod 755 /usr/local/bin/pmsapp`)
	o.refuses(setUp+" --yes"+oddPool, "pve2: it has pmsapp 9.", "install the same version")
	o.pve2.Run("rm /usr/local/bin/pmsapp")

	o.pve1.Run(`echo '{"ids":{"pms":{"type":"nfs"}}}' >/etc/pve/storage.cfg`)
	o.refuses(setUp+" --yes"+oddPool, "another storage with the name 'pms'")
	o.pve1.Run("rm /etc/pve/storage.cfg")

	o.refuses(strings.Replace(setUp, "2.10", "2.4", 1)+" --yes"+oddPool, "192.0.2.4 is in use")
	o.refuses(setUp+oddPool, "pve2 becomes a storage node at 192.0.2.3", "nas becomes a witness", "pvesh", "--yes")
	o.expectUnchanged()
}

func (o office) makesCluster() {
	began := time.Now()
	out := o.pve1.Run("PMSAPP_TOKEN_FILE=/root/of-another-cluster " + setUp + " --yes" + oddPool + withHomes)
	o.Logf("the command took %v:\n%s", time.Since(began), out)

	o.expectTexts("the set-up", out, "https://192.0.2.10:7443", "third vote")
	o.expectCluster()
	o.pve2.Run(`test -d "/srv/anna's \$(pool)"`)
	o.pve1.Expect("the firewall has one rule for each protocol", "grep -c ACCEPT /etc/pve/firewall/cluster.fw", "2\n")

	token := o.pve1.Run("head -n 1 /etc/pve/priv/storage/pms.pmsapp")
	for _, m := range o.machines() {
		traces := out + m.Run("journalctl --no-pager; cat /var/log/arguments 2>/dev/null || true")
		if strings.Contains(traces, strings.TrimSpace(token)) || strings.Contains(traces, "pmsapp-join.") {
			o.Errorf("expected no token in the output, the log or the arguments on %s", m.Name)
		}
	}

	o.expectTexts("a repeated set-up", o.pve1.Run(setUp+" --yes"+oddPool+withHomes), "pve2 is a member already")
	o.pve1.Expect("the storage keeps its token", "head -n 1 /etc/pve/priv/storage/pms.pmsapp", token)
}

// expectCluster checks the result of a whole set-up.
func (o office) expectCluster() {
	o.Helper()

	o.pve2.Expect("all nodes run", "pmsapp node list | grep -c ' alive '", "3\n")
	o.pve2.Expect("the NAS is the witness", "pmsapp node list | awk '/witness/ { print $1 }'", "nas\n")
	o.pve2.Expect("the scratch volumes are gone", "pmsapp volume list | grep -c setup-test", "0\n")
	o.pve2.Expect("both hosts have home addresses", "pmsapp home-address list | grep -c '^192.0.2.2[12] '", "2\n")
	o.pve2.Expect("Proxmox has the storage", "cat /etc/pve/storage.cfg",
		`{"ids":{"pms":{"content":"images,rootdir","server":"192.0.2.10","type":"pmsapp"}}}`)

	for _, m := range o.machines() {
		m.Expect("the node starts with its machine", "systemctl is-enabled pmsapp", "enabled\n")
	}

	o.Log(o.pve1.Run("pmsapp status"))
}

func (o office) leavesOtherClustersAlone() {
	o.refuses(strings.Replace(setUp, "2.10", "2.11", 1)+" --yes", "pve1 belongs to another cluster")
	o.refuses("pmsapp setup --nodes pve2 --virtual 192.0.2.10 --yes", "pve2 belongs to another cluster")
}

// spendsTheFirstHour types the seven commands that follow the set-up.
func (o office) spendsTheFirstHour() {
	o.pve1.Run(`pmsapp host add pve1 --iqn iqn.1993-08.org.debian:01:a --address 192.0.2.2
pmsapp host add pve2 --iqn iqn.1993-08.org.debian:01:b --address 192.0.2.3
pmsapp volume create erp --size 100M --host pve1,pve2`)

	const share = "pmsapp share create office --size 100M --for people --client 192.0.2.0/24 --quota 20M"
	o.expectTexts(share, atTerminal(o.pve1, share, "echo y"), "pve2 listens", "to 192.0.2.0/24", "20M for each")

	const notify = "pmsapp notify add ops smtps://127.0.0.1:1 --to ops@example.com"
	o.expectTexts(notify, atTerminal(o.pve1, notify, "true"), "the test message has failed")

	script := atTerminal(o.pve1, "set +m; "+strings.Replace(notify, " ops ", " other ", 1)+"; true", "true")
	if strings.Contains(script, "test message") {
		o.Errorf("expected a script at a terminal to send no test message, got: %s", script)
	}

	o.pve1.Run("install -d -o pmsapp /srv/backups")

	const repository = "pmsapp repository add offsite /srv/backups --node pve1"
	out := atTerminal(o.pve1, repository, `echo y
until pmsapp repository show offsite --sheet --json >/root/sheet 2>&1; do sleep 1; done
perl -MJSON -0777 -ne 'print decode_json($_)->{passphrase}, "\n"' /root/sheet; echo y`)
	o.expectTexts(repository, out, "The recovery sheet of offsite is right")
	o.expectTexts("the schedules", o.pve1.Run("pmsapp schedule list"), "nightly", "in offsite")

	o.Log(o.pve1.Run("pmsapp status"))
}

// goesOnAfterEachKill kills the command as it begins each phase, and repeats it at once, while an agent may still work.
// The last run is at a terminal, where sudo wants its password.
func (o office) goesOnAfterEachKill() {
	for _, phase := range []string{"Setting up pve1", "Starting pve1", "Setting up pve2", "Starting pve2",
		"Setting up admin@nas", "Starting admin@nas", "Waiting"} {
		o.killAt(phase)
	}

	// The plugin's token is made, and the storage is not.
	o.refuses("touch /etc/pve/fail-once; "+setUp+" --yes"+oddPool, "has made this call fail", "Repeat the command")
	o.killAt("from pve1")
	o.killAt("from pve2")

	o.nas.Run("echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin")
	o.refuses(setUp+" --yes", "sudo needs a password")

	out := atTerminal(o.pve1, setUp+withHomes, "echo "+sudoPassword+"; echo y")
	o.expectTexts("the set-up at a terminal", out, "Password for sudo on admin@nas", "The cluster works")
	o.expectCluster()
	o.pve1.Expect("the lost token keeps its prefix", "tail -n 1 /etc/pve/priv/storage/pms.pmsapp", "pms2-\n")
}

// killAt runs the set-up, and kills it when it prints a text.
func (o office) killAt(text string) {
	o.Helper()

	o.pve1.Run(`rm -f /root/pipe; mkfifo /root/pipe
` + setUp + " --yes" + oddPool + withHomes + ` >/root/pipe 2>&1 &
while read -r line; do
	echo "$line"
	case $line in *'` + text + `'*) kill -KILL $! || true; exit 0 ;; esac
done </root/pipe
exit 1`)
}

func (o office) initsAndJoinsWithoutAnEditor() {
	const start = "\nsystemctl enable --now pmsapp"

	o.refuses("pmsapp init --pool /etc --virtual 192.0.2.10", "/etc")
	o.expectUnchanged()

	o.pve1.Run("ip address add 198.51.100.2/24 dev eth0")
	out := o.pve1.Run("pmsapp init --virtual 192.0.2.10" + oddPool + start)
	o.expectTexts("init", out, "pve1 becomes a storage node at 192.0.2.2", "/var/lib/pmsapp/admin")

	o.pve2.Run("ip address add 198.51.100.4/24 dev eth0")
	o.pve2.Run("cat >/root/token <<X\n" + o.pve1.Run("pmsapp node token") + "X")
	out = atTerminal(o.pve2, "pmsapp join --file /root/token --pool /srv/pool"+start, "echo 1; echo y")
	o.expectTexts("join", out, "2  198.51.100.4", "pve2 becomes a storage node at 192.0.2.3")
	o.pve2.Expect("the node has the cluster's address",
		"grep -c '^portal = .192.0.2.10:' /etc/pmsapp/pmsapp.toml", "1\n")

	// A witness without ssh gets a token, which tells the machine what it is to be.
	out = o.pve1.Run("pmsapp setup --nodes pve1,pve2 --witness - --virtual 192.0.2.10 --yes" + withHomes)
	o.nas.Run("cat <<'X' | grep -o 'pmsapp-join[.].*' | pmsapp join -\n" + out + "\nX" + start)
	o.pve1.Run("until [ \"$(pmsapp node list | grep -c ' alive ')\" = 3 ]; do sleep 0.5; done")
	o.expectCluster()
}
