// SPDX-License-Identifier: Apache-2.0
/**
 * How long small changes take until they are answered, while the server has much else to do. Side by
 * side, and again and again until that work has ended: an endpoint dies, another is drained, a source lists a new
 * one, and an UPDATE comes. The longest time of each kind counts.
 *
 *     node bench/changes/busy-changes.ts [rounds] [records] [zones] [other tree]
 *
 * With another checkout, that one is measured instead.
 */
import { once } from "node:events";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freePort } from "../../test/support/ports.ts";
import { dynamicZone, UPDATE_SECRET } from "../../test/support/zones/dynamic-zone.ts";
import { keptZones, smallApexes, smallZone } from "../peers/zone-folders.ts";
import { untilIdle } from "../support/idle.ts";
import { inFolder, logLine, median, round, storeResults, tableText } from "../support/kit.ts";
import { compileProgram, openAsker, type Server, startAzimuth } from "../support/server.ts";
import { clientOf, nextAddress, zoneText } from "./writers.ts";

const [ROUNDS = 3, RECORDS = 1_000_000, ZONES = 100_000] = process.argv.slice(2, 5).map(Number);
const TREE = process.argv[5];
const WAIT_MS = 600_000;
const POLL_MS = 5;
/** Between two changes of one kind, and for how long an idle server gets them. Milliseconds. */
const [GAP_MS, IDLE_MS] = [100, 3000];
const [FIRST, SECOND] = ["192.0.2.1", "192.0.2.2"];
const KINDS = ["failover", "drain", "discovered change", "UPDATE"] as const;

const pair = (more = ""): string =>
  `endpoints: { a: { pop: near, v4: ${FIRST}${more} }, b: { pop: far, v4: ${SECOND} } }`;

function resourcesOf([dying, living]: readonly number[], more: string): string {
  const probed = (port = 0): string => `probeAddress: 127.0.0.1, probe: { port: ${port} }`;
  return `keys: { k1: { algorithm: hmac-sha256, secret: ${UPDATE_SECRET} } }
pops: { near: { latitude: 50, longitude: 8 }, far: { latitude: 39, longitude: -77 } }
maps: { world: { default: EU, networks: { here: { prefixes: [127.0.0.0/8], location: near } } } }
probes: { web: { kind: tcp, port: 80, intervalMs: 200, timeoutMs: 100, retries: 0 } }
sources: { listed: { file: targets.json, pop: near } }
pools:
  probed: { probes: [web], ${pair(`, ${probed(dying)}`).replace(SECOND, `${SECOND}, ${probed(living)}`)} }
  drained: { ${pair()} }
  found: { discover: [listed] }
policies:
${["probed", "drained", "found"].map((id) => `  ${id}: { pool: ${id}, order: nearest, slowStartSecs: 0 }`).join("\n")}
zones:
  steered.example: { file: small.zone, steer: { probed: probed, drained: drained, found: found } }
  updated.example: { file: small.zone, allowUpdate: [{ key: k1 }] }
${more}
`;
}

async function listen(port: number): Promise<() => void> {
  const server = createServer((socket) => socket.on("error", () => {}).end()).unref();
  await once(server.listen(port, "127.0.0.1"), "listening");
  return () => void server.close();
}

function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}

const list = (folder: string, address: string): void =>
  replaceFile(join(folder, "targets.json"), JSON.stringify([{ targets: [address] }]));

async function untilAnswered({ port }: Server, name: string, address: string): Promise<void> {
  const asker = await openAsker(port);
  const deadline = performance.now() + WAIT_MS;
  while ((await asker.ask(name, 50)) !== address) {
    if (performance.now() > deadline) throw new Error(`${name} does not become ${address}`);
    await pause(POLL_MS);
  }
  asker.close();
}

async function untilAccepted(request: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + WAIT_MS;
  while (!(await request())) {
    if (performance.now() > deadline) throw new Error("a change is not accepted");
    await pause(20);
  }
}

const sendTo = (folder: string) => clientOf({ socketPath: join(folder, "state/control.sock") });
const order = (folder: string, action: string): Promise<void> =>
  untilAccepted(
    async () =>
      (await sendTo(folder)("POST", `/api/v1/forced/${action}?subject=drained/a`)) === 200,
  );

async function timeUntil(server: Server, name: string, address: string, act: () => unknown) {
  const begun = performance.now();
  const answered = untilAnswered(server, `${name}.example.`, address);
  const [ms] = await Promise.all([answered.then(() => performance.now() - begun), act()]);
  return ms;
}

/** The endpoint that dies. */
interface Mortal {
  kill(): void;
  revive(): Promise<void>;
}

/** In the order of KINDS. Each leaves all as it was, and gives its milliseconds. */
function changesOf(server: Server, folder: string, mortal: Mortal): (() => Promise<number>)[] {
  const time = timeUntil.bind(null, server);
  const zone = dynamicZone({ host: "127.0.0.1", port: server.port }, "updated");
  return [
    async () => {
      const ms = await time("probed.steered", SECOND, mortal.kill);
      await time("probed.steered", FIRST, mortal.revive);
      return ms;
    },
    async () =>
      Math.max(
        await time("drained.steered", SECOND, () => order(folder, "drain")),
        await time("drained.steered", FIRST, () => order(folder, "undrain")),
      ),
    () => {
      const address = nextAddress();
      return time("found.steered", address, () => list(folder, address));
    },
    () => {
      const address = nextAddress();
      const owner = `n${address.replaceAll(".", "-")}`;
      const update = async () => (await zone.update(`${owner} 60 A ${address}`)) === 0;
      return time(`${owner}.updated`, address, () => untilAccepted(update));
    },
  ];
}

async function longestDuring(work: Promise<unknown>, change: () => Promise<number>) {
  let [longest, isOver] = [0, false];
  const end = (): boolean => (isOver = true);
  work.then(end, end);
  do {
    longest = Math.max(longest, await change());
    await pause(GAP_MS);
  } while (!isOver);
  await work;
  return longest;
}

interface Case {
  /** More lines of the configuration, which ends in section `zones`. */
  readonly more: string;
  prepare?(folder: string): void;
  /** The heavy work. Without it the server is restarted, and gets one change of each kind. */
  work?(server: Server, folder: string, round: number): Promise<unknown>;
}

async function measure(folder: string, program: string, one: Case): Promise<number[]> {
  mkdirSync(folder);
  writeFileSync(join(folder, "small.zone"), zoneText(0));
  list(folder, nextAddress());
  one.prepare?.(folder);
  const ports = [await freePort(), await freePort()];
  const closeLiving = await listen(ports[1]!);
  const resources = resourcesOf(ports, one.more);
  const start = () =>
    startAzimuth({ folder, program, resources, probe: "ns1.updated.example.", waitMs: WAIT_MS });
  let server = await start();
  let close = await listen(ports[0]!);
  const mortal = {
    kill: () => close(),
    revive: async () => void (close = await listen(ports[0]!)),
  };
  const rounds: number[][] = [];
  try {
    for (let i = 0; i < ROUNDS; i += 1) {
      await untilAnswered(server, "probed.steered.example.", FIRST);
      await untilIdle(server.pid);
      if (one.work === undefined) server = await server.stop().then(start);
      const work = one.work?.(server, folder, i) ?? Promise.resolve();
      const changes = changesOf(server, folder, mortal);
      rounds.push(await Promise.all(changes.map((change) => longestDuring(work, change))));
    }
  } finally {
    close();
    closeLiving();
    await server.stop();
  }
  return KINDS.map((_, kind) => round(median(rounds.map((times) => times[kind]!))));
}

/** Each round has other addresses, so all of them are signed again. */
const writeLarge = (folder: string, round = -1): void =>
  replaceFile(join(folder, "large.zone"), zoneText(RECORDS).replaceAll(" 10.", ` ${12 + round}.`));

function casesOf(): Readonly<Record<string, Case>> {
  const many = `zoneFolders: [${keptZones(smallApexes(ZONES), (i) => smallZone(i)).path}]`;
  return {
    idle: { more: "", work: () => pause(IDLE_MS) },
    [`signing of ${RECORDS.toLocaleString("en")} records`]: {
      more: "  large.example: { file: large.zone, dnssec: on }",
      prepare: writeLarge,
      work(server, folder, i) {
        writeLarge(folder, i);
        return untilAnswered(server, "h1.large.example.", `${12 + i}.0.0.1`);
      },
    },
    [`reload of ${ZONES.toLocaleString("en")} zones`]: {
      more: `${many}\nzoneDefaults: { strict: false }`,
      // Another default has each of them compiled again.
      work(_, folder, i) {
        const file = join(folder, "azimuth.yaml");
        const text = readFileSync(file, "utf8").replace(/strict: \w+/, `strict: ${i % 2 === 0}`);
        replaceFile(file, text);
        return sendTo(folder)("POST", "/api/v1/reload");
      },
    },
    "restart with those zones": { more: many },
  };
}

await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"), TREE);
  const rows: (string | number)[][] = [];
  for (const [label, one] of Object.entries(casesOf())) {
    rows.push([label, ...(await measure(join(folder, `${rows.length}`), program, one))]);
    logLine(rows.at(-1)!.join(" "));
  }
  const table = { title: "Longest time until the answer, ms", head: ["during", ...KINDS], rows };
  console.log(tableText(table));
  storeResults("busy-changes", `node bench/changes/busy-changes.ts ${ROUNDS} ${RECORDS} ${ZONES}`, {
    tables: [table],
  });
});
