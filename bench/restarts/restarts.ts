// SPDX-License-Identifier: Apache-2.0
/**
 * Queries that a restart, a kill and an upgrade lose, and the longest delay of the others. Azimuth, Knot and
 * gdnsd run from their Debian packages under a real systemd, in one guest of test/machine. Needs root.
 *
 *   node bench/restarts/restarts.ts [ROUNDS]
 */
import { bootGuest, type Guest, skipGuests } from "../../test/machine/nspawn.ts";
import { buildDebianPackage } from "../../test/machine/packages.ts";
import {
  AT_CLIENT,
  awaitReturn,
  CLIENT_MOUNTS,
  configureServer,
  connectClient,
  countQueries,
  grantXdp,
  readMainPid,
  SERVER,
  XDP,
  ZONE,
} from "../../test/machine/restarts.ts";
import { buildRoot } from "../../test/machine/root.ts";
import type { QueryCount } from "../../test/machine/steady-queries.ts";
import { EVENTS, type RestartFigures, tabulateRestarts } from "../manual/restarts-table.ts";
import { logLine, storeResults, tableText } from "../support/kit.ts";

interface Side {
  readonly name: string;
  readonly unit: string;
  readonly rate: number;
  /** The command that hands over to a new process; null if there is none. */
  readonly upgrade: string | null;
  configure(guest: Guest): Promise<unknown>;
}

/** Time for a server to save its table and load its XDP program. Seconds. */
const SETTLE_SECS = 4;

const AZIMUTH = { unit: "azimuth", rate: 2000, upgrade: "azimuth upgrade" };

/** XDP comes last, because its capabilities lift the limit of socket buffers. */
const SIDES: readonly Side[] = [
  { name: "Knot", unit: "knot", rate: 2000, upgrade: null, configure: configureKnot },
  {
    name: "gdnsd",
    unit: "gdnsd",
    rate: 2000,
    upgrade: "gdnsdctl replace 2>/dev/null",
    configure: configureGdnsd,
  },
  { ...AZIMUTH, name: "Azimuth", configure: (guest) => configureServer(guest) },
  {
    ...AZIMUTH,
    name: "Azimuth with buffers of 208 KiB",
    configure: (guest) => configureServer(guest, { udp: { bufferKiB: 208 } }),
  },
  {
    ...AZIMUTH,
    name: "Azimuth with XDP",
    rate: 50_000,
    configure: (guest) => grantXdp(guest).then(() => configureServer(guest, { xdp: XDP })),
  },
];

async function configureKnot({ write }: Guest): Promise<void> {
  await write("/var/lib/knot/example.org.zone", ZONE);
  const server = `server:\n  listen: ${SERVER}@53\n  rundir: /run/knot\n`;
  await write("/etc/knot/knot.conf", `${server}zone:\n  - domain: example.org\n`);
}

/** Its unit does not start it again after a kill. */
async function configureGdnsd({ run, write }: Guest): Promise<void> {
  await run("mkdir -p /etc/gdnsd/zones /etc/systemd/system/gdnsd.service.d");
  await write("/etc/gdnsd/zones/example.org", ZONE);
  await write("/etc/gdnsd/config", `options => { listen => [ ${SERVER} ] }\n`);
  await write("/etc/systemd/system/gdnsd.service.d/restart.conf", "[Service]\nRestart=always\n");
  await run("systemctl daemon-reload");
}

async function measureSide(guest: Guest, side: Side, rounds: number): Promise<RestartFigures> {
  const { name, unit, rate } = side;
  await side.configure(guest);
  await guest.run(`systemctl start ${unit}`);

  const counts = {
    restart: [] as QueryCount[],
    kill: [] as QueryCount[],
    upgrade: [] as QueryCount[],
  };
  for (let round = 0; round < rounds; round += 1) {
    for (const event of EVENTS) {
      const pid = await readMainPid(guest, unit);
      const kill = `kill -9 ${pid}; ${awaitReturn(unit, pid)}`;
      const script = { restart: `systemctl restart ${unit}`, kill, upgrade: side.upgrade }[event];
      if (script === null) continue;

      await guest.run(`sleep ${SETTLE_SECS}; ${AT_CLIENT} dig @${SERVER} www.example.org`);
      // With XDP the command ends before the new program has taken the place of the old one.
      const options = `--rate ${rate} --patience-secs 2`;
      const count = await countQueries(guest, options, `${script}; sleep 1`);
      logLine(`  ${name}, ${event}: ${JSON.stringify(count)}`);
      counts[event].push(count);
    }
  }

  await guest.run(`systemctl stop ${unit}`);
  return { name, rate, ...counts };
}

if (skipGuests) throw new Error(skipGuests);
const rounds = Number(process.argv[2] ?? 5);
const [root, debian] = await Promise.all([buildRoot(["gdnsd", "knot"]), buildDebianPackage()]);

let shutDown = async (): Promise<void> => {};
const owner = {
  after: (end: unknown) => void (shutDown = end as typeof shutDown),
  diagnostic: logLine,
};
const sides: RestartFigures[] = [];
try {
  const guest = await bootGuest(owner, root, [...CLIENT_MOUNTS, `--bind-ro=${debian}:/srv/a.deb`]);
  await connectClient(guest);
  await guest.run(`systemctl stop knot gdnsd; dpkg --install /srv/a.deb
    systemctl stop azimuth; systemctl reset-failed`);
  for (const side of SIDES) sides.push(await measureSide(guest, side, rounds));
} finally {
  await shutDown();
}

process.stdout.write(tableText(tabulateRestarts(sides)));
storeResults("restarts", `node bench/restarts/restarts.ts ${rounds}`, { sides });
