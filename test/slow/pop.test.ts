// SPDX-License-Identifier: Apache-2.0
/** The life of a POP under a real systemd, with each package and the commands of the manual. */
import assert from "node:assert/strict";
import { basename, join } from "node:path";
import { type TestContext, test } from "node:test";
import { version } from "../../src/base/system/version.ts";
import { quoteBlock, quoteLine } from "../machine/manual.ts";
import { bootGuest, type Guest, skipGuests } from "../machine/nspawn.ts";
import { buildDebianPackage } from "../machine/packages.ts";
import {
  AT_PROVIDER,
  assertServing,
  CONFIG,
  configurePop,
  connectProvider,
  DIG,
  enableAgentAndAnnouncer,
  waitForOutput,
} from "../machine/pop.ts";
import { buildRoot } from "../machine/root.ts";
import { createFolder } from "../support/control.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import {
  earlierProgram,
  LAST_COMMIT,
  LAST_RELEASE,
  lacksCommit,
} from "../support/packages/earlier-version.ts";
import { install, skipInstall } from "../support/packages/install.ts";

const skip = skipGuests || skipInstall || lacksCommit(LAST_COMMIT);

const AS_NOBODY = "setpriv --reuid=nobody --regid=nogroup --clear-groups";
const STATE = "systemctl show --value --property=SubState azimuth";

/** The scripts in which the packages differ. */
interface Package {
  readonly isDebian: boolean;
  readonly mounts: readonly string[];
  readonly install: string;
  readonly installEarlier: string;
  readonly upgrade: string;
}

async function prepareDebian(): Promise<Package> {
  const [present, earlier] = await Promise.all([
    buildDebianPackage(),
    buildDebianPackage(LAST_COMMIT),
  ]);
  const apt = `yes | ${quoteLine("install.md", "apt install")}`;
  return {
    isDebian: true,
    mounts: [
      `--bind-ro=${present}:/srv/present/${basename(present)}`,
      `--bind-ro=${earlier}:/srv/earlier/${basename(earlier)}`,
    ],
    install: `cd /srv/present; ${apt}`,
    installEarlier: `cd /srv/earlier; ${apt}`,
    upgrade: `cd /srv/present; yes | ${quoteLine("upgrade.md", "apt install")}`,
  };
}

/** A guest has no registry, so it gets the folder into which npm has installed the tarball. */
async function prepareNpm(t: TestContext): Promise<Package> {
  const modules = join(await install(t), "node_modules");
  const link = (folder: string): string =>
    `ln -sf ${folder}/bin/azimuth.mjs /usr/local/bin/azimuth`;
  const upgrade = quoteLine("upgrade.md", "node /opt");
  const [folder] = /\/opt\/[^/]+/.exec(upgrade)!;
  const present = `ln -s node_modules/azimuth-dns ${folder}; ${link(folder)}`;
  return {
    isDebian: false,
    mounts: [
      `--bind-ro=${process.execPath}:/usr/local/bin/node`,
      `--bind-ro=${modules}:/opt/node_modules`,
      `--bind-ro=${join(earlierProgram(LAST_COMMIT), "../..")}:/opt/earlier`,
    ],
    install: present,
    installEarlier: link("/opt/earlier"),
    upgrade: `${present}; azimuth check; ${upgrade}`,
  };
}

async function setUp(guest: Guest, { install, isDebian }: Package): Promise<void> {
  const { run } = guest;
  await run(install);
  if (isDebian) assert.equal(await run(STATE), "running");

  // So one package makes a voter, and the other a single server.
  const init = quoteLine(isDebian ? "tutorial.md" : "install.md", "azimuth init");
  assert.match(await run(`umask 077; ${init}`), /as the service azimuth/);
  assert.equal(await run(`stat -c '%U %a' ${CONFIG} /var/lib/azimuth`), "root 644\nazimuth 700");
  if (isDebian) await leaveCluster(guest);

  await configurePop(guest);
  await allowPings(guest);
  await run(quoteLine("install.md", "systemctl restart"));
  await enableAgentAndAnnouncer(guest);
  await assertServing(guest);
  await run("azimuth record set example.org kept TXT stored");
}

/** The service itself changes no setting of the machine. */
async function allowPings({ run, write }: Guest): Promise<void> {
  assert.equal(await run("cat /proc/sys/net/ipv4/ping_group_range"), "1\t0");

  const folder = "/etc/systemd/system/azimuth.service.d";
  await run(`mkdir -p ${folder}`);
  await write(`${folder}/override.conf`, quoteBlock("probes.md", "ExecStartPre"));
  await run("systemctl daemon-reload");
}

/** The other steps edit the zone files of a single server. */
async function leaveCluster({ run, write }: Guest): Promise<void> {
  assert.equal(
    await run("stat -c '%U %a' /var/lib/azimuth/identity/signing.secret"),
    "azimuth 600",
  );
  await run("systemctl stop azimuth; rm -r /var/lib/azimuth/*");
  await write(CONFIG, quoteBlock("anycast.md", "through: bird"));
}

async function checkProbes(guest: Guest): Promise<void> {
  await waitForOutput(guest, "cat /var/lib/azimuth/capabilities", /CapAmb/);
  assert.doesNotMatch(
    await guest.run("cat /var/lib/azimuth/capabilities"),
    /Cap(Inh|Prm|Eff|Amb):\t0*[^0\n]/,
  );

  await waitForOutput(guest, quoteLine("load.md", "azimuth endpoints"), /\sup\s.*accepted/s);
  assert.doesNotMatch(await guest.run(quoteLine("run.md", "azimuth status")), /ICMP/);
  const group = await guest.run("id -g azimuth");
  assert.equal(await guest.run("cat /proc/sys/net/ipv4/ping_group_range"), `${group}\t${group}`);
}

async function checkReload(guest: Guest): Promise<void> {
  const { run } = guest;
  const reload = quoteLine("run.md", "systemctl reload");
  const units = ["azimuth", "azimuth-announce", "azimuth-agent"];

  await run(
    `cp /etc/azimuth/*.yaml /var/tmp; sed -i 's/through:/thru:/; s/^tokenFile:/nonsense:/' /etc/azimuth/*.yaml`,
  );
  for (const unit of units) {
    await run(`systemctl reload ${unit}`, 1);
    await waitForOutput(guest, `journalctl -u ${unit} -p warning -o cat`, /^\{"level":"error"/m);
  }

  await run(
    `cp /var/tmp/*.yaml /etc/azimuth; echo 'new A 192.0.2.7' >>/etc/azimuth/zones/example.org.zone`,
  );
  await run(`${reload} azimuth-announce azimuth-agent`);
  assert.equal(await run(`${DIG} +short new.example.org`), "192.0.2.7");
  await assertServing(guest);

  assert.doesNotMatch(await run(quoteLine("run.md", "journalctl")), /"level":"info"/);
  assert.doesNotMatch(await run("journalctl -p info..info -o cat"), /"level":"(warn|error)"/);
  assert.doesNotMatch(await run("journalctl -o cat"), /mode is different|Scheduled restart/);
}

async function checkRemedies({ run, write }: Guest): Promise<void> {
  await write("/tmp/second.yaml", 'node: { listen: ["*:53"], state: /tmp/second }\nzones: {}\n');
  const serve = "azimuth serve /tmp/second.yaml";
  assert.match(await run(`cd /; ${AS_NOBODY} azimuth status`, 3), /^azimuth: .*as root.*$/);
  assert.match(
    await run(`cd /; ${AS_NOBODY} ${serve}`, 1),
    /^azimuth: .*CAP_NET_BIND_SERVICE: grant it.*$/,
  );

  const taken = await run(serve, 1);
  assert.match(taken, /^azimuth: .*another program uses this address; stop it.*$/);
  assert.match(await run(taken.split("`")[1]!), /192\.0\.2\.53:53 .*pid=/);
  assert.match(await run("azimuth agent", 1), /^azimuth: .*8080: another program.*$/m);
}

async function checkStop(guest: Guest, { isDebian }: Package): Promise<void> {
  const { run } = guest;
  const backup = quoteLine("backup.md", "azimuth backup");
  if (isDebian) await run(backup);

  await run("systemctl stop azimuth-announce");
  await waitForOutput(guest, `${AT_PROVIDER} ip route show 198.51.100.0/24`, /^$/);

  // This user may not stop a unit, so the unit itself must keep the server down.
  await run(`cd /; runuser -u azimuth -- ${quoteLine("run.md", "azimuth stop")}`);
  await waitForOutput(guest, STATE, /^dead$/);

  await run("test ! -e /run/credentials/azimuth.service/keys_load; azimuth check");
  if (!isDebian) await run(backup);
}

async function checkDpkg({ run }: Guest): Promise<void> {
  assert.match(await run("azimuth install-service", 1), /^azimuth: .*belongs to a package.*$/);
  await run("dpkg --install /srv/present/*.deb");
  assert.equal(await run(STATE), "dead");

  await run(`yes | ${quoteLine("install.md", "apt purge")}`);
  await run("test ! -e /usr/lib/azimuth; test ! -e /var/lib/azimuth");
}

async function restore(guest: Guest, { install, isDebian }: Package): Promise<void> {
  const { run } = guest;
  await run(install);
  if (!isDebian) await run(quoteLine("backup.md", "azimuth install-service"));

  await run(quoteBlock("backup.md", "systemctl stop"));
  await enableAgentAndAnnouncer(guest);
  await assertServing(guest);
  assert.equal(await run(`${DIG} +short kept.example.org TXT`), '"stored"');
  await waitForOutput(guest, "cat /var/lib/azimuth/capabilities", /CapAmb/);
}

async function setUpEarlier(guest: Guest, { installEarlier, isDebian }: Package): Promise<void> {
  const { run, write } = guest;
  await run(installEarlier);

  if (isDebian) {
    await write(CONFIG, quoteBlock("anycast.md", "through: bird"));
    await configurePop(guest);
    await run("systemctl restart azimuth");
    await enableAgentAndAnnouncer(guest);
    await assertServing(guest);
  } else {
    await run(`azimuth init; ${AT_PROVIDER} ip route add 198.51.100.53 via 192.0.2.53`);
    await run("azimuth zone add example.com --nameservers ns1.example.net");
  }
}

async function upgrade(guest: Guest, chosen: Package): Promise<void> {
  const { run } = guest;
  await setUpEarlier(guest, chosen);
  const earlier = await run("systemctl show --value --property=MainPID azimuth");

  const zone = chosen.isDebian ? "example.org" : "example.com";
  const [answers, output] = await Promise.all([
    run(`while [ -e /proc/${earlier} ]; do ${DIG} +short ${zone} SOA | grep ^ns1; sleep 0.1; done`),
    run(chosen.upgrade),
  ]);
  assert.notEqual(answers, "");
  assert.ok(output.includes(`Version ${version} has taken over from ${LAST_RELEASE}.`), output);
  assert.equal(await run(STATE), "running");
  assert.equal(await run("systemctl show --value --property=NRestarts azimuth"), "0");

  if (chosen.isDebian) {
    assert.equal(await run("ls /usr/lib/azimuth"), `${version}-1\ncurrent\npackage`);
    await assertServing(guest);
  }

  await run("azimuth stop");
  assert.match(await run(STATE), /^(dead|failed)$/);
  if (chosen.isDebian) return;

  await run(quoteLine("upgrade.md", "azimuth install-service"));
  await run("grep /opt/earlier /etc/systemd/system/azimuth.service~");
  await configurePop(guest);
  await run(`${AT_PROVIDER} ip route del 198.51.100.53; systemctl start azimuth`);
  await enableAgentAndAnnouncer(guest);
  await assertServing(guest);
}

type Step = (guest: Guest, chosen: Package) => Promise<void>;

for (const [name, prepare] of Object.entries({ Debian: prepareDebian, npm: prepareNpm })) {
  test(`a POP runs under systemd with the ${name} package and the commands of the manual`, {
    skip: skip || (name === "npm" && skipUnlessLong),
  }, async (t) => {
    const [root, chosen] = await Promise.all([buildRoot(), prepare(t)]);
    const mounts = [...chosen.mounts, `--bind=${createFolder(t).folder}:/var/backups`];

    const onNewMachine = (title: string, steps: readonly Step[]) =>
      t.test(title, async (t) => {
        const guest = await bootGuest(t, root, mounts);
        try {
          for (const step of [connectProvider, ...steps]) await step(guest, chosen);
        } catch (error) {
          t.diagnostic(await guest.run("journalctl -u 'azimuth*' --lines=30 | cut -c-300"));
          throw error;
        }
      });

    const life = [setUp, checkProbes, checkReload];
    const end = chosen.isDebian ? [checkStop, checkDpkg] : [checkRemedies, checkStop];
    await onNewMachine("it is set up, probes, reloads, and stays stopped", [...life, ...end]);
    if (isLong) await onNewMachine("its backup rebuilds it on an empty machine", [restore]);
    await onNewMachine(`it takes over from ${LAST_RELEASE} without a lost query`, [upgrade]);
  });
}
