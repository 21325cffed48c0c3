// SPDX-License-Identifier: Apache-2.0
/**
 * The Debian package: built, installed on top of this system, started, replaced by a newer one while a
 * client asks, and removed.
 *
 * Everything is installed into a layer in memory above the machine's own files, which only the processes
 * of the test see. It is gone with them.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { NOTICES } from "../../scripts/gen/notices.ts";
import { run } from "../../scripts/release/run.ts";
import { verbs } from "../../src/cli/verbs.ts";
import { until, zoneText } from "../support/daemon.ts";
import { ask, rdataOf, startLoad } from "../support/daemon-client.ts";
import { freePort } from "../support/ports.ts";

const ROOT = join(import.meta.dirname, "../..");
const tools = ["dpkg-deb", "unshare", "setpriv", "strip", "man"];
const missing = tools.filter((name) => spawnSync(name, ["--version"]).status !== 0);
const skip =
  missing.length > 0 ? `missing: ${missing.join(", ")}` : process.getuid?.() !== 0 && "needs root";

const folder = mkdtempSync(join(tmpdir(), "azimuth-debian-test-"));
const packages = join(folder, "packages");
const unpacked = join(folder, "unpacked");
const earlier = join(packages, "earlier.deb");
let built: string;

const readPacked = (path: string): string => readFileSync(join(unpacked, path), "utf8");
const readSource = (path: string): string => readFileSync(join(ROOT, path), "utf8");

before(() => {
  if (skip) return;
  const options = ["--revision", "2", "--compress", "none"];
  built = run(process.execPath, ["scripts/package-debian.ts", packages, ...options]).trim();

  // The earlier package differs only in its revision, so the program is compiled once.
  run("dpkg-deb", ["--raw-extract", built, unpacked]);
  run("sed", ["-i", "s/-2$/-1/", "DEBIAN/control", "usr/lib/azimuth/package/version"], unpacked);
  run("dpkg-deb", ["-Znone", "--build", unpacked, earlier]);
});
after(() => rmSync(folder, { recursive: true, force: true }));

test("the man page has every command and option, and groff has no complaint", { skip }, () => {
  const env = {
    ...process.env,
    MANPATH: join(unpacked, "usr/share/man"),
    MANWIDTH: "100",
    LC_ALL: "C.UTF-8",
  };
  const { stdout, stderr } = spawnSync("man", ["--warnings", "azimuth"], { env, encoding: "utf8" });
  assert.equal(stderr, "");

  const page = stdout.replace(/\s+/g, " ");
  for (const { name, options, examples } of verbs) {
    const texts = [
      `azimuth ${name}`,
      ...options.map(({ flags }) => flags),
      ...examples.map(({ line }) => line),
    ];
    for (const text of texts) assert.ok(page.includes(text), text);
  }
});

test("the package has completions, alert rules and the dashboard", { skip }, () => {
  const complete = `. usr/share/bash-completion/completions/azimuth
    COMP_WORDS=(azimuth expla) COMP_CWORD=1; _azimuth; echo $COMPREPLY`;
  assert.equal(run("bash", ["-c", complete], unpacked), "explain\n");
  assert.match(readPacked("usr/share/zsh/vendor-completions/_azimuth"), /^#compdef azimuth/);
  assert.match(
    readPacked("usr/share/fish/vendor_completions.d/azimuth.fish"),
    /complete -c azimuth/,
  );

  for (const name of ["prometheus-alerts.yaml", "grafana-dashboard.json"])
    assert.equal(readPacked(`usr/share/azimuth/${name}`), readSource(`deploy/${name}`));
});

test("the copyright file covers Azimuth, others and Node.js", { skip }, () => {
  const copyright = readPacked("usr/share/doc/azimuth/copyright");
  assert.ok(copyright.startsWith(readSource("LICENSE")));
  assert.ok(copyright.includes(readSource(NOTICES)));
  assert.match(copyright, /Node\.js is licensed for use as follows.*- V8, located at/s);
});

/** Runs in the layer; each line that it prints is a step that is done. */
const script = ([port, api, cluster]: readonly number[], first: string, second: string): string => `
set -e
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
dpkg --install ${first} >&2
stat -c '%U %a' /var/lib/azimuth
grep -ho '^ExecStart=/usr/bin/azimuth [a-z]*' /lib/systemd/system/azimuth*.service | sort
cp /etc/azimuth/azimuth.yaml /empty.yaml
cat > /etc/azimuth/azimuth.yaml <<'EOF'
node:
  listen: ["127.0.0.1:${port}"]
  state: /var/lib/azimuth
  api: off
  limits: { tableMiB: 64 }
zones:
  example.org: { file: example.org.zone }
EOF
cat > /etc/azimuth/example.org.zone <<'EOF'
${zoneText(1, "a A 192.0.2.10")}EOF
# A group that does not exist would keep a unit from starting.
if grep ^SupplementaryGroups /lib/systemd/system/azimuth*.service; then exit 1; fi
azimuth check >&2
setpriv --reuid=azimuth --regid=azimuth --clear-groups azimuth serve /etc/azimuth/azimuth.yaml >&2 &
until azimuth status >/dev/null 2>&1; do sleep 0.2; done
echo serving
read go
dpkg --install ${second} >&2
readlink /usr/lib/azimuth/current
ls /usr/lib/azimuth | wc -l
wait
echo the old one has ended
azimuth status >/dev/null
read go
azimuth stop
# No systemd runs here. This starts the command of the unit as its user.
cat > /usr/sbin/systemctl <<'EOF'
#!/bin/sh
unit=/lib/systemd/system/azimuth.service
[ "$1" != restart ] || setpriv --reuid=$(sed -n s/^User=//p $unit) $(sed -n s/^ExecStart=//p $unit) >/dev/null 2>&1 &
EOF
chmod +x /usr/sbin/systemctl && mkdir -p /run/systemd/system
cp /empty.yaml /etc/azimuth/azimuth.yaml && rm -r /var/lib/azimuth/*
(umask 077; azimuth init --cluster --name ns1 --listen 127.0.0.1:${port} --api 127.0.0.1:${api} --address 127.0.0.1:${cluster})
stat -c '%U %a' /etc/azimuth/azimuth.yaml /var/lib/azimuth/identity/signing.secret
azimuth stop
rmdir /run/systemd/system
dpkg --purge azimuth >&2
ls -d /usr/lib/azimuth /var/lib/azimuth 2>/dev/null || echo nothing is left
`;

const LAYER = `
mount -t tmpfs none "$0" && mkdir "$0/upper" "$0/work" "$0/root" &&
mount -t overlay none -o "lowerdir=/,upperdir=$0/upper,workdir=$0/work" "$0/root" &&
mount -t proc none "$0/root/proc" && mount --rbind /dev "$0/root/dev" &&
mkdir "$0/root/packages" && mount --bind "$1" "$0/root/packages" &&
exec chroot "$0/root" /bin/sh -c "$2"`;

test("a newer package takes over without a lost query", { skip }, async (t) => {
  const files = [earlier, built].map((file) => file.replace(packages, "/packages"));
  const listing = run("dpkg-deb", ["--contents", built]);
  assert.match(listing, /^drwxr-xr-x .* \.\/\n/);
  assert.match(listing, /^-rwxr-xr-x .*\/system-generators\/azimuth-generator$/m);
  const layer = mkdtempSync(join(folder, "layer-"));
  const port = await freePort();
  const namespaces = ["--mount", "--pid", "--fork", "--kill-child", "--propagation", "private"];
  const command = [
    "sh",
    "-c",
    LAYER,
    layer,
    packages,
    script([port, await freePort(), await freePort()], files[0]!, files[1]!),
  ];
  const child = spawn("unshare", [...namespaces, ...command], { stdio: ["pipe", "pipe", "pipe"] });
  const closed = once(child, "close");
  t.after(() => child.kill("SIGKILL"));
  let [said, log] = ["", ""];
  child.stdout.on("data", (part) => {
    said += part;
  });
  child.stderr.on("data", (part) => {
    log += part;
  });
  const reached = (line: string) =>
    until(`it says ${line}`, () => {
      assert.equal(child.exitCode, null, said + log);
      return said.includes(`${line}\n`);
    });

  await reached("serving");
  const server = { host: "127.0.0.1", port };
  assert.deepEqual(await ask(server, "a.example.org"), ["192.0.2.10"]);
  const load = startLoad(server, {
    ...{ clients: 8, query: { name: "a.example.org", type: "A" } },
    check: ({ answers }) => assert.deepEqual(rdataOf(answers), ["192.0.2.10"]),
  });
  child.stdin.write("go\n");
  // After a failure the clients would keep this process alive.
  await reached("the old one has ended").finally(() => load.stop());
  assert.equal(load.lost(), 0);
  child.stdin.end("go\n");
  assert.deepEqual(await closed, [0, null], said + log);
  assert.match(
    said,
    /^azimuth 700\nExecStart=\S+ agent\nExecStart=\S+ announce\nExecStart=\S+ serve\nserving\n\/usr\/lib\/azimuth\/[\d.]+-2\n3\nthe old/,
  );
  assert.match(said, /as the service azimuth.*azimuth join .*\nroot 644\nazimuth 600\n/s);
  assert.match(said, /nothing is left\n$/);
});
