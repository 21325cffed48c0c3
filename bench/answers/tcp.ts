// SPDX-License-Identifier: Apache-2.0
/**
 * The processor time of a query over TCP, TLS and HTTPS, beside other servers. Each server has one worker
 * on one processor, and 32 clients with one query at a time have the other one.
 *
 * The clients of TCP are those of bench/load, and those of HTTPS are h2load. The clients of TLS are written
 * in JavaScript, because they have to resume sessions. They saturate no server.
 *
 *   node bench/answers/tcp.ts [rounds] [seconds] [row…]        saved in bench/results
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type ConnectionOptions, connect, createSecureContext } from "node:tls";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { newCertificate } from "../../test/support/certificates.ts";
import { freePort } from "../../test/support/ports.ts";
import { hasH2load, runH2load } from "../http/h2load.ts";
import { buildLoad, runLoad } from "../load/load.ts";
import { hostName } from "../load/questions.ts";
import type { PeerServer, SecurePlace } from "../peers/kinds.ts";
import { begin, configure, makeReady, probedAddress, type Ready } from "../peers/life.ts";
import { bindTo, treeCpuMs, treeOf } from "../peers/process.ts";
import { chooseServers, whyNot } from "../peers/servers/all.ts";
import { unbound } from "../peers/servers/unbound.ts";
import { QUICK } from "../peers/workloads.ts";
import {
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  tableText,
} from "../support/kit.ts";

const ROUNDS = Number(process.argv[2] ?? 5);
const SECONDS = Number(process.argv[3] ?? 0.4);
const CLIENTS = 32;
const HOST = "127.0.0.1";
const OURS = ["azimuth-native", "before"];
/** About the rate of the faster server. h2load is given a number of requests. */
const HTTPS_PER_SEC = 30_000;
/** Until then a server may still compile or save. Milliseconds. */
const SETTLE_MS = 2500;

interface Target {
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly secure: SecurePlace;
  readonly ready: Ready;
}

interface Row {
  readonly title: string;
  readonly peers: readonly string[];
  /** Microseconds of processor time for a query. */
  readonly measure: (target: Target) => Promise<number>;
}

const TCP_PEERS = ["gdnsd", "nsd", "knot"];
const ROWS: Readonly<Record<string, Row>> = {
  new: { title: "TCP, new connections", peers: TCP_PEERS, measure: (one) => overTcp(one, "new") },
  kept: { title: "TCP, kept", peers: TCP_PEERS, measure: (one) => overTcp(one, "kept") },
  tlsNew: { title: "TLS, new sessions", peers: ["nsd"], measure: (one) => overTls(one, "new") },
  tlsResumed: { title: "TLS, resumed", peers: ["nsd"], measure: (one) => overTls(one, "resumed") },
  tlsKept: { title: "TLS, kept", peers: ["nsd"], measure: (one) => overTls(one, "kept") },
  ...(hasH2load() && { https: { title: "HTTPS, kept", peers: ["unbound"], measure: overHttps } }),
};

const queries = Array.from({ length: 1000 }, (_, i) =>
  Buffer.from(composeQuery({ name: hostName(i), type: "A", id: 0 })),
);
const frames = queries.map((query) => Buffer.concat([Buffer.of(0, query.length), query]));
const pem = newCertificate();
/** The key exchange that all servers have. */
const secureContext = createSecureContext({ ca: pem.certificate, ecdhCurve: "X25519" });
let opened = 0;

async function overTcp({ name, pid, port, ready }: Target, tcp: "new" | "kept"): Promise<number> {
  const report = await runLoad({
    ...{ server: `${HOST}:${port}`, questions: ready.questionsFile, pids: treeOf(pid) },
    ...{ mode: "closed", tcp, outstanding: CLIENTS, cpu: 1, timeoutMs: 2000 },
    ...{ seconds: SECONDS, warmupSeconds: SECONDS / 5 },
  });
  if (report.wrong + report.lost > 0) throw new Error(`${name}: answers were wrong or lost`);
  return report.cpuMicrosPerQuery!;
}

/** Asks while `goesOn`, and gives the last ticket. Rejects unless each answer is whole and has a record. */
function converse(options: ConnectionOptions, goesOn: () => boolean): Promise<Buffer | undefined> {
  opened += 1;
  // From many networks, as resolvers are.
  const from = { localAddress: `127.1.${opened % 250}.${1 + (opened % 199)}` };
  return new Promise((resolve, reject) => {
    let asked = opened;
    let ticket: Buffer | undefined;
    let answer: Buffer = Buffer.alloc(0);
    const ask = (): void => void socket.write(frames[++asked % frames.length]!);
    const socket = connect({ ...options, ...from, host: HOST, secureContext }, () => {
      if (options.session && !socket.isSessionReused()) reject(new Error("a ticket was refused"));
      ask();
    });
    socket.setNoDelay(true);
    socket.on("session", (session) => {
      ticket = session;
    });
    socket.on("data", (chunk: Buffer) => {
      answer = answer.length === 0 ? chunk : Buffer.concat([answer, chunk]);
      if (answer.length < 2 || answer.length < 2 + answer.readUInt16BE(0)) return;
      if (answer.readUInt16BE(8) !== 1) reject(new Error("an answer has no record"));
      answer = Buffer.alloc(0);
      if (goesOn()) return ask();
      resolve(ticket);
      socket.destroy();
    });
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the server has closed")));
  });
}

async function overTls({ pid, secure }: Target, way: "new" | "resumed" | "kept"): Promise<number> {
  const port = secure.tlsPort;
  const ticket = way === "resumed" ? await converse({ port }, () => false) : undefined;
  if (way === "resumed" && ticket === undefined) throw new Error("the server sends no ticket");
  let answers = 0;
  let isOver = false;
  const goesOn = (): boolean => {
    answers += 1;
    return way === "kept" && !isOver;
  };
  const client = async (): Promise<void> => {
    while (!isOver) await converse({ port, ...(ticket && { session: ticket }) }, goesOn);
  };
  const clients = Promise.all(Array.from({ length: CLIENTS }, client));
  // Kept connections have had their handshakes by then.
  if (way === "kept") await Promise.race([pause(SECONDS * 300), clients]);
  const [beforeMs, before] = [treeCpuMs(pid), answers];
  await Promise.race([pause(SECONDS * 1000), clients]);
  isOver = true;
  await clients;
  return (1000 * (treeCpuMs(pid) - beforeMs)) / (answers - before);
}

/** The handshakes are included. */
async function overHttps({ name, pid, secure, ready }: Target): Promise<number> {
  const start = `https://${HOST}:${secure.httpsPort}/dns-query?dns=`;
  const beforeMs = treeCpuMs(pid);
  const { answers, failed } = await runH2load({
    urls: queries.map((query) => start + query.toString("base64url")),
    ...{ file: `${ready.questionsFile}.urls`, protocol: "h2", connections: CLIENTS, cpu: 1 },
    requests: Math.ceil(SECONDS * HTTPS_PER_SEC),
  });
  if (failed > 0) throw new Error(`${name}: ${failed} requests failed`);
  return (1000 * (treeCpuMs(pid) - beforeMs)) / answers;
}

/** Calls `use` while all servers run. Those that are not asked take no processor time to speak of. */
async function withServers<T>(
  servers: readonly PeerServer[],
  folder: string,
  use: (targets: readonly Target[]) => Promise<T>,
): Promise<T> {
  const ready = makeReady(folder, "W1", QUICK);
  const files = { certificate: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  writeFileSync(files.certificate, pem.certificate);
  writeFileSync(files.key, pem.key);
  const targets: Target[] = [];
  const stops: (() => Promise<void>)[] = [];
  try {
    for (const server of servers) {
      const own = join(folder, "servers", server.name);
      mkdirSync(own, { recursive: true });
      const secure = { ...files, tlsPort: await freePort(), httpsPort: await freePort() };
      const place = { host: HOST, port: await freePort(), xdp: null, secure };
      const instance = await configure(server, ready, own, place);
      const { running, asker } = await begin(instance, probedAddress(instance));
      stops.push(running.stop);
      asker.close();
      targets.push({ name: server.name, pid: running.pid, port: place.port, secure, ready });
    }
    await pause(SETTLE_MS);
    // This binds the servers too, which are its children.
    bindTo(process.pid, "1");
    for (const { pid } of targets) bindTo(pid, "0");
    return await use(targets);
  } finally {
    await Promise.all(stops.map((stop) => stop()));
  }
}

const keys = process.argv.length > 4 ? process.argv.slice(4) : Object.keys(ROWS);
const peers = new Set(keys.flatMap((key) => ROWS[key]!.peers));
buildLoad();
await inFolder(async (folder) => {
  const hasUnbound = peers.delete(unbound.name) && whyNot(unbound) === null;
  const chosen = chooseServers(folder, [...OURS, ...peers]).servers;
  const servers = hasUnbound ? [...chosen, unbound] : chosen;
  const rounds: Record<string, Readonly<Record<string, readonly number[]>>> = {};
  await withServers(servers, folder, async (targets) => {
    for (const key of keys) {
      const { title, peers: others, measure } = ROWS[key]!;
      logLine(title);
      const sides = targets
        .filter(({ name }) => OURS.includes(name) || others.includes(name))
        .map((target) => [target.name, () => measure(target)] as const);
      rounds[key] = await interleave(Object.fromEntries(sides), ROUNDS);
    }
  });
  const medians = (key: string): Record<string, number> =>
    Object.fromEntries(
      Object.entries(rounds[key]!).map(([name, all]) => [name, round(median(all), 2)]),
    );
  const rows = Object.fromEntries(keys.map((key) => [key, medians(key)]));
  const names = servers.map(({ name }) => name);
  const cells = keys.map((key) => [
    ROWS[key]!.title,
    ...names.map((name) => rows[key]![name] ?? "–"),
  ]);
  console.log(
    tableText({ title: "Processor time of a query, µs", head: ["", ...names], rows: cells }),
  );
  storeResults("tcp", ["node bench/answers/tcp.ts", ...process.argv.slice(2)].join(" "), {
    rows,
    rounds,
  });
});
