package install

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// The commit of the last release, and what its programs print as their version.
const lastRelease, lastVersion = "a9453a7a", ` 1\.5\.0\+a9453a7a\b`

// releasedPackage builds the .deb of the last release, and returns its directory.
func releasedPackage(t *testing.T) string {
	dir := source(t, "bin/test/dist-"+lastRelease)
	if built, _ := filepath.Glob(filepath.Join(dir, "*.deb")); built == nil {
		sources := t.TempDir()
		run(t, "git", "-C", source(t, "."), "archive", "--output", sources+"/all.tar", lastRelease)
		run(t, "tar", "-C", sources, "-xf", sources+"/all.tar")
		run(t, "env", processes.ReleaseEnv,
			"make", "-C", sources, "dist", "DIST="+sources+"/dist", "QUICK=1", "COMMIT="+lastRelease)
		must(t, os.MkdirAll(filepath.Dir(dir), 0o755))
		run(t, "mv", "-T", sources+"/dist", dir)
	}
	return dir
}

// withPackage returns a page that installs the .deb in a directory of the machines, instead of the archive.
func withPackage(p page, dir string) page {
	p = slices.Clone(p)
	for i := range p {
		p[i].commands = regexp.MustCompile(`'tar -xz -C .*`).ReplaceAllString(p[i].commands, "'dpkg -i "+dir+"/*.deb'")
	}
	return p
}

// TestLifeOfMachines installs the last release from its .deb. While a client writes, the machines are upgraded,
// downgraded, upgraded again and rebooted, and get the faults that units must cope with. Then one is added and
// removed, and one is replaced.
func TestLifeOfMachines(t *testing.T) {
	released := releasedPackage(t)
	if debian(t, "host"); !apart(t) {
		return
	}
	all := bootMachines(t, "10.1.0.", 5, "--bind-ro="+released+":/released", "--bind-ro="+os.Getenv(distEnv)+":/new")
	sh := shellWithArchive(t, all)
	three := withPackage(readPage(t, "three-machines.md"), "/released")
	changes := withPackage(readPage(t, "machines.md"), "/new")
	add, remove, replace := changes.find(t, "Add a"), changes.find(t, "Remove"), changes.find(t, "Replace")
	sh.follow(three[:1])
	sh.run("partitions=4")
	sh.follow(three[1:three.find(t, "Practise")])
	w := startWriter(t, client(t, sh, all[:3]))
	healthy := func() {
		t.Helper()
		sh.run("until placedriver ctl health; do sleep 1; done")
		w.awaitWrites(t)
	}
	sh.follow(changes[:add])

	current := regexp.QuoteMeta(sh.run("zankv --version"))
	rollTo(t, sh, "/new", current)
	healthy()
	rollTo(t, sh, "/released", lastVersion)
	healthy()
	rollTo(t, sh, "/new", current)
	healthy()
	for _, m := range all[:3] {
		sh.run("placedriver ctl node safe-to-stop $(node_id " + m.address + ") --wait")
		m.reboot(t)
		sh.run("ready " + m.address)
	}
	healthy()
	checkUnits(t, sh)
	checkHungBackup(t, sh)
	healthy()

	sh.follow(changes[add:remove])
	sh.run(`until placedriver ctl node list | grep " $new:12380 " | grep -E ' 3 +[0-9]+ '; do sleep 1; done`)
	sh.follow(changes[remove:replace])
	healthy()
	checkRemoval(t, sh)

	all[2].off()
	sh.run("new=10.1.0.5; on $new 'useradd --system other'") // it takes the next free id
	sh.follow(changes[1:add])
	sh.follow(changes[replace:])
	healthy()
	want(t, sh.run("on $new 'stat -c %U /backup/shop'"), `\Azankv\n`)
	all[0].off() // the new machine is needed for each quorum
	w.awaitWrites(t)
	sh.run("until placedriver ctl namespace set shop --replicas 3; do sleep 1; done")
	w.stop()
	w.check(t, client(t, sh, all[4:]))
}

// rollTo follows the manual's rolling upgrade with the .deb in dir, and checks the version of the running nodes.
func rollTo(t *testing.T, sh *shell, dir, version string) {
	steps := readPage(t, "upgrading.md")
	for i := range steps {
		steps[i].commands = strings.ReplaceAll(steps[i].commands, "/new/", dir+"/")
	}
	sh.follow(steps)
	for _, host := range []string{"$a", "$b", "$c"} {
		want(t, sh.run("on "+host+` 'cmp /usr/bin/zankv /proc/$(systemctl show -P MainPID zankv)/exe &&
			zankv --version'`), version)
	}
}

func checkUnits(t *testing.T, sh *shell) {
	const units = " zankv placedriver zankv-etcd"
	const pids = "on $c 'systemctl show -P MainPID" + units + "'"
	before := sh.run(pids)
	want(t, sh.run("on $c 'systemctl kill -s HUP"+units+"'; sleep 1; "+pids), `\A`+before+`\z`)
	want(t, sh.run(`curl -fsS --cacert $ZANKV_TLS_CA https://$c:12380/health > /dev/null; redis $c cart ping
on $c 'journalctl -b -u zankv | grep "connection was refused" || true'`), `\APONG\n\z`)
	for _, port := range []string{"12380", "18001"} {
		want(t, sh.run(`until curl -fsS --cacert $ZANKV_TLS_CA https://$c:`+port+`/metrics |
grep 'use="of etcd"'; do sleep 1; done`),
			`tls_other_expiry_timestamp_seconds\{subject="CN=10.1.0.1,`)
	}

	files := map[string]string{"zankv": "node.json", "placedriver": "placedriver.json", "zankv-etcd": "etcd.yml"}
	for unit, file := range files {
		want(t, sh.run(fmt.Sprintf(`on $c 'sed -i "1a\"typo\": [1,," /etc/zankv/%s
systemctl restart %s 2> /dev/null || echo refused
sed -i /typo/d /etc/zankv/%[1]s; systemctl restart %[2]s'`, file, unit)), `\Arefused\n\z`)
	}
	warnings := sh.run("on $c 'journalctl -b -o cat -t zankv -t placedriver -p warning'")
	want(t, warnings, `(?m)^zankv: .*node\.json`)
	want(t, warnings, `(?m)^placedriver: .*placedriver\.json`)
	if strings.Contains(warnings, "level=INFO") {
		t.Errorf("these count as warnings:\n%s", warnings)
	}
	want(t, sh.run("on $a 'journalctl -b -o cat -t zankv-etcd -p warning'"), `"level":"warn"`)

	want(t, sh.run(`on $c 'cd /etc/zankv; sed -i "1a\"audit_log_file\": \"/etc/zankv/audit.log\"," placedriver.json
systemctl restart placedriver; journalctl --sync; journalctl -b -o cat -t placedriver -p err
sed -i s,/etc/zankv/audit,/var/log/zankv/audit, placedriver.json; systemctl restart placedriver && ls /var/log/zankv'`),
		`(?s)ReadWritePaths.*\naudit.log\n\z`)
}

// checkHungBackup restarts all servers of a machine while its /backup hangs, and while it is broken.
func checkHungBackup(t *testing.T, sh *shell) {
	sh.run(`on $c 'systemd-run -q -u share bindfs -f -o attr_timeout=0,entry_timeout=0 /backup /backup
until findmnt -n /backup | grep -q fuse; do sleep 0.1; done'`)
	for _, signal := range []string{"STOP", "KILL"} {
		want(t, sh.run(`on $c 'systemctl kill -s `+signal+` share; timeout -s KILL 1 ls /backup || echo unusable
systemctl restart zankv-etcd zankv placedriver'; ready $c`), "unusable")
	}
	sh.run("on $c 'umount -l /backup'")
}

// checkRemoval removes the package from a machine whose driver runs, and installs it without a configuration.
func checkRemoval(t *testing.T, sh *shell) {
	want(t, sh.run(`on $new 'systemctl start placedriver && dpkg -r zankv > /dev/null; systemctl is-active placedriver
rm -r /etc/zankv && dpkg -i /new/*.deb > /dev/null && stat -c "%a %G" /etc/zankv'`), `\Ainactive\n750 zankv\n\z`)
}
