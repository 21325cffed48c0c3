// SPDX-License-Identifier: Apache-2.0
/** The Debian package under a real systemd: what restarts, kills, upgrades and stops do to queries and to XDP. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { STATE_FORMAT } from "../../../src/state/files/format.ts";
import { bootGuest, type Guest, skipGuests } from "../../machine/nspawn.ts";
import { buildDebianPackage } from "../../machine/packages.ts";
import { waitForOutput } from "../../machine/pop.ts";
import {
  AT_CLIENT,
  awaitReturn,
  CLIENT_MOUNTS,
  configureServer,
  connectClient,
  countQueries,
  DROP_INS,
  grantXdp,
  hasLargeBuffers,
  readMainPid,
  SERVER,
  XDP,
} from "../../machine/restarts.ts";
import { buildRoot } from "../../machine/root.ts";
import { untilPasses } from "../../support/daemon.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { isLong, rounds, skipUnlessLong } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { LAST_COMMIT, LAST_RELEASE, lacksCommit } from "../../support/packages/earlier-version.ts";

const { addon, reason } = nativeForTests();
const skip = skipGuests || (addon === null && reason) || lacksCommit(LAST_COMMIT);

const RESTART = "systemctl restart azimuth";
const WITH_XDP = { workers: 1, xdp: XDP, limits: { tableMiB: 16 } };
const DIG = `${AT_CLIENT} dig @${SERVER} +short +tries=1 www.example.org`;
const ANSWER = "192.0.2.80";
/** Half of what a socket of 4 MiB holds. */
const WAITING = "--waiting-max 4000";

async function assertNoLoss(guest: Guest, script: string, options = ""): Promise<void> {
  const { sent, lost, wrong } = await countQueries(guest, `${WAITING} ${options}`, script);
  assert.deepEqual({ lost, wrong }, { lost: 0, wrong: 0 }, `${script}: ${sent} were sent`);
  assert.ok(sent > 0);
}

async function assertKillLosesNothing(guest: Guest, options = ""): Promise<void> {
  const pid = await readMainPid(guest);
  await assertNoLoss(guest, awaitReturn("azimuth", pid), `${options} --kill ${pid}`);
}

/** A kill before the first save would find no table to answer from. */
async function waitForTable(guest: Guest): Promise<void> {
  await waitForOutput(guest, "ls /var/lib/azimuth", /^table\.azimuth$/m);
}

async function countStored({ run }: Guest): Promise<number> {
  return Number(await run("systemctl show --value --property=NFileDescriptorStore azimuth"));
}

async function assertReleased(guest: Guest): Promise<void> {
  await waitForOutput(guest, `ss -Hlntu src ${SERVER}; ip link show eth0 | grep xdp`, /^$/);
}

/** Further starts of the server wait until the function is called that this gives. */
async function holdStarts({ run, write }: Guest): Promise<() => Promise<unknown>> {
  const wait = "ExecStartPre=/bin/sh -c 'while [ -e /run/hold ]; do sleep 0.1; done'";
  await write(`${DROP_INS}/hold.conf`, `[Service]\n${wait}\n`);
  await run("touch /run/hold; systemctl daemon-reload");
  return () => run(`rm /run/hold ${DROP_INS}/hold.conf; systemctl daemon-reload`);
}

async function upgradeFromEarlier(guest: Guest): Promise<void> {
  await guest.run(`dpkg --install /srv/earlier.deb; mkdir -p ${DROP_INS}`);
  if (!hasLargeBuffers()) await grantXdp(guest);
  await configureServer(guest, { workers: 2 });
  await guest.run(RESTART);

  // The writer notes each change that is confirmed. It ends with one that the new version confirms.
  const put = `curl -fsS --unix-socket /var/lib/azimuth/control.sock -X PUT --json '{"ttl":60,"data":["192.0.2.8"]}'`;
  const write = `${put} localhost/api/v1/zones/example.org/records/n$i.example.org/A >/dev/null 2>&1 &&
    echo n$i.example.org >>/run/confirmed`;
  await assertNoLoss(
    guest,
    `i=0; ${write}
    (for i in $(seq 3000); do [ ! -e /run/upgraded ] || break; ${write}; sleep 0.1; done) &
    dpkg --install /srv/present.deb; code=$?; touch /run/upgraded; wait
    [ $code = 0 ] && i=last && ${write}`,
  );
  assert.equal(await guest.run("cat /var/lib/azimuth/format"), String(STATE_FORMAT));
  assert.equal(await guest.run("systemctl show --value --property=NRestarts azimuth"), "0");

  const confirmed = (await guest.run("cat /run/confirmed")).split("\n");
  assert.deepEqual([confirmed[0], confirmed.at(-1)], ["n0.example.org", "nlast.example.org"]);
  const answers = await guest.run(`${AT_CLIENT} dig @${SERVER} +short -f /run/confirmed`);
  assert.deepEqual(answers.split("\n"), Array(confirmed.length).fill("192.0.2.8"));

  await waitForTable(guest);
  await assertKillLosesNothing(guest);
}

async function refuseEarlier(guest: Guest): Promise<void> {
  const pid = await readMainPid(guest);
  assert.match(await guest.run("dpkg --install /srv/earlier.deb", 1), /restore the backup/);
  assert.equal(await readMainPid(guest), pid);
  await guest.run("dpkg --install /srv/present.deb");
}

async function restartAndKill(guest: Guest): Promise<void> {
  for (let i = 0; i < rounds(1, 10); i += 1) {
    await assertNoLoss(guest, RESTART);
    await assertKillLosesNothing(guest);
  }
  assert.equal(await guest.run(`${DIG} +tcp`), ANSWER);
}

async function changeSockets(guest: Guest): Promise<void> {
  const { run } = guest;
  await configureServer(guest, { workers: 3, listen: [`${SERVER}:53`, `${SERVER}:5300`] });
  await assertNoLoss(guest, RESTART);
  assert.equal(await run(`${DIG} -p 5300`), ANSWER);

  await configureServer(guest, { workers: 1, listen: ["0.0.0.0:53"] });
  await run("systemctl stop systemd-resolved");
  await assertNoLoss(guest, RESTART);
  assert.equal(await run(`ss -Hlntu src ${SERVER}:5300`), "");

  // Other options need new sockets, and one start is enough for that.
  await configureServer(guest, { workers: 1, udp: { bufferKiB: 8192 } });
  await run(RESTART);
  assert.match(await run(`ss -Hlnu src ${SERVER}`), /^UNCONN[^\n]*$/);
  await assertNoLoss(guest, RESTART);
}

async function stop(guest: Guest): Promise<void> {
  for (const command of ["systemctl stop azimuth", "cd /; runuser -u azimuth -- azimuth stop"]) {
    assert.notEqual(await countStored(guest), 0);
    await guest.run(command);
    await assertReleased(guest);
    await guest.run("systemctl start azimuth");
  }
}

/** Waits until the program of the running server has answered a query. Gives the ids of link and attached program. */
async function waitForXdp(guest: Guest): Promise<string> {
  const countAnswers = async (): Promise<number> =>
    JSON.parse(await guest.run("azimuth status --json")).xdp.answers;
  const before = await untilPasses("XDP has a status", countAnswers);
  await untilPasses("XDP has answered", async () => {
    await guest.run(`${DIG}; sleep 0.3`);
    assert.ok((await countAnswers()) > before);
  });

  // A server may also have links that have lost their interface.
  const files = `$(grep -sl '^ifindex:\\s[1-9]' /proc/${await readMainPid(guest)}/fdinfo/*)`;
  const ids = await guest.run(`grep -hE '^(link|prog)_id' ${files}`);
  assert.match(ids, /^link_id:\s+\d+\nprog_id:\s+\d+$/);
  return ids;
}

async function keepLink(guest: Guest): Promise<void> {
  await grantXdp(guest);
  await configureServer(guest, WITH_XDP);
  await guest.run(RESTART);
  const link = await waitForXdp(guest);

  const rate = "--rate 50000";
  for (let i = 0; i < rounds(1, 5); i += 1) {
    await assertNoLoss(guest, RESTART, rate);
    assert.equal(await waitForXdp(guest), link);
    await assertNoLoss(guest, "azimuth upgrade", rate);
    assert.equal(await waitForXdp(guest), link);
    await assertKillLosesNothing(guest, rate);
    assert.equal(await waitForXdp(guest), link);
  }
}

async function restrictAccess(guest: Guest): Promise<void> {
  const link = await waitForXdp(guest);
  await configureServer(guest, WITH_XDP, { allowQuery: ["198.51.100.0/24"] });
  assert.equal(await guest.run(`${RESTART}; ${DIG}`), "");

  await configureServer(guest, WITH_XDP);
  await guest.run("azimuth reload");
  assert.equal(await waitForXdp(guest), link);
}

async function endLease(guest: Guest): Promise<void> {
  const { run } = guest;
  const link = await waitForXdp(guest);
  const release = await holdStarts(guest);
  const pid = await readMainPid(guest);

  const gone = `while [ -e /proc/${pid} ]; do sleep 0.05; done`;
  assert.equal(await run(`kill -9 ${pid}; ${gone}; ${DIG}`), ANSWER);
  // The announcer asks from the machine itself, where only a server can answer.
  await run(`dig @${SERVER} +tries=1 +time=1 www.example.org`, 9);
  await run(`sleep 9; ${DIG} +time=1`, 9);

  await release();
  assert.equal(await waitForXdp(guest), link);
}

/** The new program finds an address in use, when the old one has given everything up for it. */
async function failHandovers(guest: Guest): Promise<void> {
  const { run } = guest;
  const [link, stored] = [await waitForXdp(guest), await countStored(guest)];
  await run(`systemd-run --unit=other systemd-socket-activate --listen=${SERVER}:5353 true`);
  await waitForOutput(guest, "ss -Hlnt sport 5353", /LISTEN/);
  await configureServer(guest, { ...WITH_XDP, listen: [`${SERVER}:53`, `${SERVER}:5353`] });

  assert.match(await run("azimuth upgrade", 1), /another program uses this address/);
  assert.equal(await waitForXdp(guest), link);
  assert.equal(await countStored(guest), stored);

  await configureServer(guest, WITH_XDP);
  await run("systemctl stop other");
}

/** It can neither renew the XDP program nor store descriptors, so it must leave none behind. */
async function upgradeWithoutAddon(guest: Guest): Promise<void> {
  const { run } = guest;
  await run("cp -rH /usr/lib/azimuth/current /opt/bare; rm -r /opt/bare/native");
  await assertNoLoss(guest, "/srv/node /opt/bare/bin/azimuth.mjs upgrade");

  await waitForOutput(guest, "ip link show eth0 | grep xdp", /^$/);
  await untilPasses("the store is empty", async () => assert.equal(await countStored(guest), 0));
  assert.equal(await run(DIG), ANSWER);
}

async function boot(t: TestContext): Promise<Guest> {
  const [root, present, earlier] = await Promise.all([
    buildRoot(),
    buildDebianPackage(),
    buildDebianPackage(LAST_COMMIT, isLong),
  ]);
  const packages = [
    `--bind-ro=${present}:/srv/present.deb`,
    `--bind-ro=${earlier}:/srv/earlier.deb`,
  ];
  const guest = await bootGuest(t, root, [...CLIENT_MOUNTS, ...packages]);
  await connectClient(guest);
  return guest;
}

test("sockets and XDP outlive the server", { skip }, async (t) => {
  const guest = await boot(t);
  const noXdp = xdpReason(addon, reason);
  const steps = [
    [`an upgrade from ${LAST_RELEASE} loses no query and no change`, upgradeFromEarlier, false],
    ["the earlier package cannot take over", refuseEarlier, false],
    ["a restart and a kill lose none of 2,000 queries per second", restartAndKill, false],
    ["addresses, workers and socket options can change", changeSockets, false],
    [
      "a restart, an upgrade and a kill keep the attached program and lose no query",
      keepLink,
      noXdp,
    ],
    [
      "a restart with another access list silences XDP, but keeps it attached",
      restrictAccess,
      noXdp,
    ],
    ["XDP answers without a server, but not after ten seconds", endLease, noXdp],
    ["a stop releases sockets and interface", stop, false],
    ["after a failed upgrade, XDP and the store are back", failHandovers, noXdp || skipUnlessLong],
    [
      "a program without the addon takes over from one with XDP",
      upgradeWithoutAddon,
      noXdp || skipUnlessLong,
    ],
  ] as const;

  for (const [title, step, skip] of steps) {
    await t.test(title, { skip }, async (t) => {
      await step(guest).catch(async (error) => {
        t.diagnostic(await guest.run("journalctl -u azimuth --lines=30 -o cat | cut -c-300"));
        throw error;
      });
    });
  }
});
