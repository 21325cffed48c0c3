// SPDX-License-Identifier: Apache-2.0
/**
 * UPDATEs (RFC 2136) of one record each: Azimuth, Knot and BIND, interleaved, by the size of the zone. Timed
 * are the reply and the first answer with the new record.
 *
 *     node bench/changes/updates.ts [rounds] [names ...]
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { findDaemon } from "../../test/support/peers/peers.ts";
import { freePort } from "../../test/support/ports.ts";
import {
  dynamicZone,
  KNOT_UPDATE_ACL,
  UPDATE_SECRET,
} from "../../test/support/zones/dynamic-zone.ts";
import { printRatios } from "../peers/figures.ts";
import {
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  tableText,
} from "../support/kit.ts";
import { compilePrograms, type Server, startAzimuth, startProcess } from "../support/server.ts";

const [rounds = "15", ...sizes] = process.argv.slice(2);
const ROUNDS = Number(rounds);
const SIZES = sizes.length === 0 ? [3, 10_000, 1_000_000] : sizes.map(Number);
const APEX = "large.example.";
const PROBE = `ns1.${APEX}`;
const WAIT_MS = 300_000;

type Timed = Readonly<Record<"repliedMs" | "servedMs", number>>;

function writeZone(folder: string, names: number): void {
  const rows = Array.from({ length: names }, (_, i) => {
    return `h${i} A 10.${(i >> 16) & 255}.${(i >> 8) & 255}.${i & 255}\n`;
  });
  const head = `$TTL 300\n$ORIGIN ${APEX}\n@ SOA ns1 host 1 7200 1800 1209600 300\n@ NS ns1\nns1 A 192.0.2.1\n`;
  mkdirSync(folder);
  writeFileSync(join(folder, "zone"), head + rows.join(""));
}

/** Writes what a server needs to take updates of the zone with the key; gives its command. */
const OTHERS: Readonly<Record<string, (folder: string, port: number) => readonly string[]>> = {
  knotd(folder, port) {
    const config = join(folder, "knot.conf");
    writeFileSync(
      config,
      `server:
  listen: 127.0.0.1@${port}
  rundir: ${folder}
database:
  storage: ${folder}
${KNOT_UPDATE_ACL}
zone:
  - domain: ${APEX}
    file: ${folder}/zone
    acl: update
    zonefile-sync: -1
`,
    );
    return ["-c", config];
  },
  named(folder, port) {
    const config = join(folder, "named.conf");
    writeFileSync(
      config,
      `options {
  directory "${folder}";
  pid-file "${folder}/named.pid";
  session-keyfile "${folder}/session.key";
  listen-on port ${port} { 127.0.0.1; };
  listen-on-v6 { none; };
  recursion no;
};
controls { };
key "k1" { algorithm hmac-sha256; secret "${UPDATE_SECRET}"; };
zone "${APEX}" { type primary; file "zone"; notify no; allow-update { key k1; }; };
`,
    );
    return ["-f", "-c", config];
  },
};

async function startAll(folder: string, programs: Record<string, string>, names: number) {
  const servers: Record<string, Server> = {};
  const resources = `keys: { k1: { algorithm: hmac-sha256, secret: ${UPDATE_SECRET} } }
zones: { ${APEX}: { file: zone, allowUpdate: [{ key: k1 }] } }
`;
  for (const [name, program] of Object.entries(programs)) {
    writeZone(join(folder, name), names);
    const options = { program, resources, probe: PROBE, waitMs: WAIT_MS };
    servers[name] = await startAzimuth({ folder: join(folder, name), ...options });
    // At a first start TCP comes a moment after UDP.
    const zone = zoneOf(servers[name]);
    for (let i = 0; i < 500 && (await zone.update()) === null; i += 1) await pause(20);
  }
  for (const [name, configure] of Object.entries(OTHERS)) {
    const daemon = findDaemon(name);
    if (daemon === null) {
      logLine(`${name} is not installed`);
      continue;
    }
    const port = await freePort();
    writeZone(join(folder, name), names);
    const command = [daemon, ...configure(join(folder, name), port)];
    servers[name] = await startProcess(port, PROBE, command, undefined, WAIT_MS);
  }
  return servers;
}

function zoneOf({ port }: Server) {
  return dynamicZone({ host: "127.0.0.1", port }, APEX.split(".")[0]!);
}

/** Adds one name after the other; each call is one update. */
function updates(server: Server): () => Promise<Timed> {
  const zone = zoneOf(server);
  let count = 0;
  return async () => {
    const owner = `new${count++}`;
    const begun = performance.now();
    const rcode = await zone.update(`${owner} 300 A 192.0.2.9`);
    const repliedMs = performance.now() - begun;
    if (rcode !== 0) throw new Error(`the update got RCODE ${rcode}`);
    while ((await zone.ask(owner)).length === 0);
    return { repliedMs, servedMs: performance.now() - begun };
  };
}

const rows = await inFolder(async (folder) => {
  const programs = compilePrograms(folder);
  const found: { names: number; server: string; first: Timed; rest: readonly Timed[] }[] = [];
  for (const names of SIZES) {
    const place = join(folder, String(names));
    mkdirSync(place);
    const servers = await startAll(place, programs, names);
    try {
      const sides = Object.entries(servers).map(([name, server]) => [name, updates(server)]);
      const got = await interleave<Timed>(Object.fromEntries(sides), ROUNDS + 1);
      printRatios(got, { repliedMs: "until the reply", servedMs: `until served, ${names} names` });
      for (const [server, [first, ...rest]] of Object.entries(got)) {
        found.push({ names, server, first: first!, rest });
      }
    } finally {
      for (const server of Object.values(servers)) await server.stop();
    }
  }
  return found;
});
process.stdout.write(
  `${tableText({
    title: `One UPDATE, milliseconds, medians of ${ROUNDS}, interleaved`,
    head: ["names", "server", "until the reply", "until served", "the first one until served"],
    rows: rows.map(({ names, server, first, rest }) => [
      names,
      server,
      round(median(rest.map(({ repliedMs }) => repliedMs)), 1),
      round(median(rest.map(({ servedMs }) => servedMs)), 1),
      round(first.servedMs, 1),
    ]),
  })}\n`,
);
storeResults("updates", `node bench/changes/updates.ts ${process.argv.slice(2).join(" ")}`, {
  rows,
});
