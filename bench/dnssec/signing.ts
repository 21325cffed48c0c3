// SPDX-License-Identifier: Apache-2.0
/**
 * Signing a zone of one address a name, with one P-256 key and NSEC: Azimuth, Knot and dnssec-signzone,
 * one after the other and each with all processors. A server is timed from its start to its first signed
 * answer, dnssec-signzone until its file is written. Then both servers get UPDATEs of one new name each.
 *
 *     node bench/dnssec/signing.ts [records] [azimuth | knotd | dnssec-signzone ...] [--rounds N]
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { askSigned, keysOf, validate } from "../../test/support/dnssec/validate.ts";
import { findDaemon } from "../../test/support/peers/peers.ts";
import { freePort } from "../../test/support/ports.ts";
import {
  dynamicZone,
  KNOT_UPDATE_ACL,
  UPDATE_SECRET,
} from "../../test/support/zones/dynamic-zone.ts";
import { spentMs, untilIdle } from "../support/idle.ts";
import {
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  tableText,
} from "../support/kit.ts";
import { compileProgram, type Server, startAzimuth, startProcess } from "../support/server.ts";
import { APEX, hostName, writeZone } from "../support/zones.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: "string", default: "3" } },
});
const [records = "50000", ...chosen] = positionals;
const ROUNDS = Number(values.rounds);
const RECORDS = Number(records);
const THREADS = availableParallelism();
const UPDATES = 41;
const PROBE = hostName(RECORDS - 1);
const WAIT_MS = 60_000 + RECORDS;

interface Signing {
  readonly wallSecs: number;
  readonly cpuSecs: number;
  readonly peakMiB: number;
}

/** The most resident memory so far; 0 of a process that has ended. */
function peakMiBOf(pid: number): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    return Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024;
  } catch {
    return 0;
  }
}

const isChosen = (name: string): boolean => chosen.length === 0 || chosen.includes(name);

function pathOf(name: string): string | null {
  if (!isChosen(name)) return null;
  const path = findDaemon(name);
  if (path === null) logLine(`${name} is not installed`);
  return path;
}

function folderWithZone(parent: string, name: string): string {
  const folder = join(parent, name);
  mkdirSync(folder);
  writeZone(join(folder, "zone"), RECORDS);
  return folder;
}

function startOwn(folder: string, program: string): Promise<Server> {
  const resources = `keys: { k1: { algorithm: hmac-sha256, secret: ${UPDATE_SECRET} } }
zones: { ${APEX}: { file: zone, dnssec: on, allowUpdate: [{ key: k1 }] } }
`;
  return startAzimuth({ folder, program, resources, probe: PROBE, waitMs: WAIT_MS });
}

async function startKnot(folder: string, knotd: string): Promise<Server> {
  const port = await freePort();
  const config = join(folder, "knot.conf");
  writeFileSync(
    config,
    `server:
  listen: 127.0.0.1@${port}
  rundir: ${folder}
log:
  - target: stderr
    any: warning
database:
  storage: ${folder}
${KNOT_UPDATE_ACL}
policy:
  - id: single
    single-type-signing: on
    signing-threads: ${THREADS}
zone:
  - domain: ${APEX}
    file: ${folder}/zone
    acl: update
    zonefile-sync: -1
    journal-max-usage: 4G
    adjust-threads: ${THREADS}
    dnssec-signing: on
    dnssec-policy: single
`,
  );
  return startProcess(port, PROBE, [knotd, "-c", config], undefined, WAIT_MS);
}

async function checkSigned({ port }: Server, name: string): Promise<void> {
  const address = { host: "127.0.0.1", port };
  const wrong = validate(await askSigned(address, name, "A"), await keysOf(address, APEX));
  if (wrong !== null) throw new Error(`the answer for ${name} is not valid: ${wrong}`);
}

/** Memory counts until the server has also saved the zone. */
async function measureServer(server: Server): Promise<Signing> {
  const cpuSecs = spentMs(server.pid) / 1000;
  await checkSigned(server, PROBE);
  await untilIdle(server.pid);
  return { wallSecs: server.firstAnswerMs / 1000, cpuSecs, peakMiB: peakMiBOf(server.pid) };
}

async function measureSignzone(folder: string, signzone: string): Promise<Signing> {
  const keygen = ["-q", "-K", folder, "-a", "ECDSAP256SHA256", "-f", "KSK", APEX];
  execFileSync(findDaemon("dnssec-keygen")!, keygen);
  const args = ["-q", "-S", "-z", "-P", "-n", `${THREADS}`, "-O", "raw", "-o", APEX, "zone"];
  const begun = performance.now();
  const child = spawn(signzone, args, { cwd: folder, stdio: ["ignore", "ignore", "inherit"] });
  let [cpuSecs, peakMiB] = [0, 0];
  const sampler = setInterval(() => {
    cpuSecs = Math.max(cpuSecs, spentMs(child.pid!) / 1000 || 0);
    peakMiB = Math.max(peakMiB, peakMiBOf(child.pid!));
  }, 20);
  const [code] = await once(child, "exit").finally(() => clearInterval(sampler));
  if (code !== 0) throw new Error(`dnssec-signzone ended with ${code}`);
  return { wallSecs: (performance.now() - begun) / 1000, cpuSecs, peakMiB };
}

/** Each call adds a name, and gives the milliseconds until it is answered. */
function updates(server: Server): () => Promise<number> {
  const zone = dynamicZone({ host: "127.0.0.1", port: server.port }, APEX.split(".")[0]!);
  let count = 0;
  return async () => {
    const owner = `${hostName((count++ * 7919) % RECORDS).split(".")[0]}-new${count}`;
    const begun = performance.now();
    const rcode = await zone.update(`${owner} 300 A 192.0.2.9`);
    if (rcode !== 0) throw new Error(`the update got RCODE ${rcode}`);
    while ((await zone.ask(owner)).length === 0);
    const servedMs = performance.now() - begun;
    await checkSigned(server, `${owner}.${APEX}`);
    await pause(20);
    return servedMs;
  };
}

async function measureRound(folder: string, program: string) {
  const [knotd, signzone] = ["knotd", "dnssec-signzone"].map(pathOf);
  const first: Record<string, Signing> = {};
  const servers: Record<string, Server> = {};
  const add = async (name: string, start: (own: string) => Promise<Server>): Promise<void> => {
    servers[name] = await start(folderWithZone(folder, name));
    first[name] = await measureServer(servers[name]);
  };
  try {
    if (signzone)
      first["dnssec-signzone"] = await measureSignzone(folderWithZone(folder, "bind"), signzone);
    if (isChosen("azimuth")) await add("azimuth", (own) => startOwn(own, program));
    if (knotd) await add("knotd", (own) => startKnot(own, knotd));
    const sides = Object.entries(servers).map(([name, server]) => [name, updates(server)]);
    return { first, updateMs: await interleave<number>(Object.fromEntries(sides), UPDATES) };
  } finally {
    for (const server of Object.values(servers)) await server.stop();
  }
}

const rounds: Awaited<ReturnType<typeof measureRound>>[] = [];
await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  while (rounds.length < ROUNDS) rounds.push(await inFolder((own) => measureRound(own, program)));
});

const rows = Object.keys(rounds[0]!.first).map((name) => {
  const findMedian = (key: keyof Signing) => median(rounds.map(({ first }) => first[name]![key]));
  const times = rounds.flatMap(({ updateMs }) => updateMs[name] ?? []);
  return {
    name,
    wallSecs: round(findMedian("wallSecs"), 1),
    cpuSecs: round(findMedian("cpuSecs"), 1),
    peakMiB: round(findMedian("peakMiB")),
    updateMs: times.length === 0 ? null : round(median(times), 1),
  };
});
process.stdout.write(
  `${tableText({
    title: `Signing ${RECORDS} records with ${THREADS} processors, and ${UPDATES} UPDATEs; medians of ${ROUNDS} rounds`,
    head: ["signer", "seconds", "processor seconds", "peak MiB", "UPDATE until served, ms"],
    rows: rows.map((row) => Object.values(row).map((value) => value ?? "")),
  })}\n`,
);
storeResults(
  "signing",
  `node bench/dnssec/signing.ts ${[RECORDS, ...chosen].join(" ")} --rounds ${ROUNDS}`,
  {
    records: RECORDS,
    threads: THREADS,
    rows,
    rounds,
  },
);
