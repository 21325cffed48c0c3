// SPDX-License-Identifier: Apache-2.0
/**
 * What a signed steered answer costs, and a signed denial of a random name, beside Knot and PowerDNS.
 *
 *     node bench/dnssec/signed-steering.ts [ROUNDS] [SECONDS] [NAMES]
 *
 * Every query has DO and a client subnet. All servers run at once and take turns, each with one UDP
 * thread, keys of P-256, and eight regions with an address each. A sample of each signed side's answers
 * is validated before the load.
 */
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { askSigned, keysOf, validate } from "../../test/support/dnssec/validate.ts";
import { freePort } from "../../test/support/ports.ts";
import { buildLoad, runLoad } from "../load/load.ts";
import { type QuestionSpec, writeQuestions } from "../load/questions.ts";
import { type Figures, mediansByRow, printRows } from "../peers/figures.ts";
import type { PeerServer, Site, Steering } from "../peers/kinds.ts";
import { pinForLoad } from "../peers/measure.ts";
import { endAllAtExit, type Running, startServer } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import { soaLine } from "../peers/workloads.ts";
import { untilIdle } from "../support/idle.ts";
import { inFolder, interleave, logLine, storeResults } from "../support/kit.ts";
import { createChance } from "../support/zones.ts";

const [ROUNDS = 5, SECONDS = 0.7, NAMES = 2000] = process.argv.slice(2).map(Number);
const APEX = "signed.example";
const REGIONS = 8;
const QUESTIONS = 300_000;
const SAMPLE = 20;
const START_WAIT_MS = 60_000;

const STEERING: Steering = {
  owners: Array.from({ length: NAMES }, (_, i) => `name${i}`),
  edges: Array.from({ length: REGIONS }, (_, i) => `198.18.${i}.1`),
  networks: Array.from({ length: REGIONS }, (_, edge) => ({
    prefix: `${20 + edge}.0.0.0/8`,
    edge,
  })),
  fallback: 0,
};

function edit(file: string, change: (text: string) => string): void {
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

const signAzimuth = (denial: string) => (site: Site) =>
  edit(join(site.folder, "azimuth.yaml"), (text) => {
    const sections = parse(text);
    sections.zones[APEX].dnssec = "bench";
    return stringify({ ...sections, signing: { bench: { denial } } });
  });

/** Its module signs when it is loaded, so the keys must be there before. */
function signKnotAhead({ folder }: Site): void {
  const config = join(folder, "knot.conf");
  edit(config, (text) =>
    text
      .replace("template:", "policy:\n  - id: own\n    manual: on\ntemplate:")
      .replace("    module:", "    dnssec-signing: on\n    dnssec-policy: own\n    module:"),
  );
  const key = ["generate", "algorithm=13", "ksk=yes", "zsk=yes"];
  execFileSync("keymgr", ["-c", config, APEX, ...key], { stdio: "ignore" });
}

function signKnotOnLine({ folder }: Site): void {
  const modules = "[mod-geoip/steer, mod-onlinesign]";
  edit(join(folder, "knot.conf"), (text) => text.replace("mod-geoip/steer", modules));
}

function signPowerDns({ folder }: Site): void {
  mkdirSync(join(folder, "keys"));
  appendFileSync(join(folder, "pdns.conf"), `geoip-dnssec-keydir=${folder}/keys\n`);
  execFileSync("pdnsutil", [`--config-dir=${folder}`, "secure-zone", APEX], { stdio: "ignore" });
}

interface Kind {
  readonly server: string;
  /** Changes the configuration; the zone is unsigned without it. */
  readonly sign?: (site: Site) => void;
}

const KINDS: Readonly<Record<string, Kind>> = {
  "azimuth-unsigned": { server: "azimuth-native" },
  azimuth: { server: "azimuth-native", sign: signAzimuth("nsec") },
  "azimuth-nsec3": { server: "azimuth-native", sign: signAzimuth("nsec3") },
  "knot-unsigned": { server: "knot" },
  knot: { server: "knot", sign: signKnotAhead },
  "knot-onlinesign": { server: "knot", sign: signKnotOnLine },
  pdns: { server: "pdns-geoip", sign: signPowerDns },
};

interface Side {
  readonly name: string;
  readonly running: Running;
  readonly port: number;
}

/** Null if the server gives the right answers, and they are valid. */
async function findFault(port: number, isSigned: boolean): Promise<string | null> {
  const server = { host: "127.0.0.1", port };
  const keys = isSigned ? await keysOf(server, APEX) : [];
  for (let i = 0; i < SAMPLE; i += 1) {
    const [edge, client] = [STEERING.edges[i % REGIONS], `${20 + (i % REGIONS)}.1.2.0`];
    const found = await askSigned(server, `${STEERING.owners[i % NAMES]}.${APEX}`, "A", client);
    const denied = await askSigned(server, `missing${i}.${APEX}`, "A", client);
    if (found?.answers.findLast(({ type }) => type === "A")?.data !== edge) return "wrong address";
    const wrong = isSigned ? (validate(found, keys) ?? validate(denied, keys)) : null;
    if (wrong !== null) return wrong;
  }
  return null;
}

async function start(name: string, server: PeerServer, parent: string): Promise<Side> {
  const folder = join(parent, name);
  const zoneFile = join(folder, "zone");
  mkdirSync(folder);
  writeFileSync(zoneFile, `$ORIGIN ${APEX}.\n$TTL 300\n${soaLine(1)}@ NS ns1\nns1 A 192.0.2.53\n`);
  const [port, controlPort] = [await freePort(), await freePort()];
  const place = { host: "127.0.0.1", port, controlPort, xdp: null };
  const site = { ...place, folder, apex: APEX, zoneFile, steering: STEERING };
  const prepared = server.configure(site);
  const { sign } = KINDS[name]!;
  sign?.(site);
  const running = startServer(prepared);
  for (const until = performance.now() + START_WAIT_MS; ; await pause(200)) {
    const fault = await findFault(port, sign !== undefined);
    if (fault === null) break;
    if (performance.now() > until) throw new Error(`${name}: ${fault}`);
  }
  await untilIdle(running.pid);
  return { name, running, port };
}

function* questions(isRandom: boolean): Generator<QuestionSpec> {
  const chance = createChance(isRandom ? 1 : 2);
  for (let i = 0; i < QUESTIONS; i += 1) {
    const label = isRandom ? chance().toString(36) : STEERING.owners[chance() % NAMES];
    const address = Uint8Array.of(20 + (chance() % REGIONS), chance() & 255, chance() & 255, 0);
    const ecs = { family: 1, address, prefix: 24 } as const;
    const asked = { name: `${label}.${APEX}.`, type: "A", ecs, payload: 1232, dnssecOk: true };
    // Signing on line denies a name with NOERROR.
    yield isRandom ? asked : { ...asked, rcode: 0, answers: 1 };
  }
}

const LABELS = {
  steered: "steered names, answers per second",
  steeredCpu: "steered names, CPU µs",
  random: "random names, answers per second",
  randomCpu: "random names, CPU µs",
};

async function loads({ name, running, port }: Side, folder: string): Promise<Figures> {
  const figures: Record<string, number> = {};
  for (const row of ["steered", "random"]) {
    const report = await runLoad({
      server: `127.0.0.1:${port}`,
      questions: join(folder, row),
      mode: "closed",
      seconds: SECONDS,
      warmupSeconds: SECONDS / 4,
      ...pinForLoad(running.pid),
    });
    if (report.wrong > 0) throw new Error(`${name}: ${report.wrong} answers were wrong`);
    Object.assign(figures, { [row]: report.rate, [`${row}Cpu`]: report.cpuMicrosPerQuery });
  }
  return figures;
}

async function measure(folder: string): Promise<void> {
  const reason = buildLoad();
  if (reason !== null) throw new Error(`no load generator: ${reason}`);
  writeQuestions(join(folder, "steered"), questions(false));
  writeQuestions(join(folder, "random"), questions(true));
  const wanted = new Set(Object.values(KINDS).map(({ server }) => server));
  const { servers } = chooseServers(folder, [...wanted]);
  const starts = Object.entries(KINDS).flatMap(([name, kind]) =>
    servers.filter((one) => one.name === kind.server).map((one) => start(name, one, folder)),
  );
  const sides = await Promise.all(starts);
  logLine(sides.map(({ name }) => name).join(", "));
  const turns = sides.map((side) => [side.name, () => loads(side, folder)]);
  const rounds = await interleave<Figures>(Object.fromEntries(turns), ROUNDS);
  await Promise.all(sides.map(({ running }) => running.stop()));
  const rows = mediansByRow(rounds);
  printRows(`${NAMES} steered names`, LABELS, rows);
  const command = ["node bench/dnssec/signed-steering.ts", ...process.argv.slice(2)].join(" ");
  storeResults("signed-steering", command, { names: NAMES, rows, rounds });
}

endAllAtExit();
await inFolder(measure);
