// SPDX-License-Identifier: Apache-2.0
/**
 * The name server of the loop (test/support/steering/load-loop.ts) as a real process, in real time. Its POPs are
 * HTTP servers on loopback, and the resolvers ask over UDP with their client subnets.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type Server as HttpServer } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { withoutNode } from "../../src/state/config/shared.ts";
import { makeSubscriber } from "../../test/support/cluster/follow.ts";
import { changeFiles, createCluster, isWhole } from "../../test/support/cluster.ts";
import { parse } from "../../test/support/daemon-client.ts";
import { freePort } from "../../test/support/ports.ts";
import {
  addressOf,
  type LoopCase,
  type LoopServer,
  loopFiles,
  type Machines,
  popsOf,
  type Resolver,
} from "../../test/support/steering/load-loop.ts";
import { type Server, startProcess } from "../support/server.ts";

/** How much later than the first reports the first probes are answered, if they are to be late. */
const LATE_MS = 700;
/** Queries that are under way at once: more would overflow the buffer of a socket. */
const LANES = 100;
const ANSWER_MS = 2000;

/** `root`: the folder of the version under test. `close` ends the POPs. `lateSecs`: how far the resolvers were behind the clock. */
export async function openLoopServer(
  one: LoopCase,
  folder: string,
  machines: Machines,
  root: string,
): Promise<LoopServer & { close(): void; lateSecs(): number }> {
  const [port, popPort] = [await freePort(), await freePort()];
  const node = { listen: [`127.0.0.1:${port}`], workers: 1, api: "off", log: { level: "error" } };
  for (const [name, content] of Object.entries(loopFiles(one, popPort, node))) {
    writeFileSync(join(folder, name), content);
  }
  const pops = await openPops(one, machines, popPort);
  const config = join(folder, "azimuth.yaml");
  const command = [process.execPath, join(root, "bin/azimuth.mjs"), "serve", "--config", config];
  const client = openClient(port);
  let server: Server | null = null;
  /** When second 0 was; the loop stands still while the server starts. */
  let zeroMs = 0;
  let reached = 0;
  let lateMs = 0;
  const start = async (): Promise<void> => {
    server = await startProcess(port, "www0.example.org", command, undefined, 120_000);
    zeroMs = performance.now() - reached * 1000;
  };
  await start();
  return {
    start,
    lateSecs: () => Math.floor(lateMs / 1000),
    async stop() {
      await server?.stop();
      server = null;
    },
    reach(secs) {
      reached = secs;
      lateMs = Math.max(lateMs, performance.now() - zeroMs - secs * 1000);
      return pause(Math.max(0, zeroMs + secs * 1000 - performance.now()));
    },
    ask: (resolver) => askFor(one, client, resolver),
    close() {
      client.close();
      for (const pop of pops) pop.close().closeAllConnections();
    },
  };
}

const VOTERS = ["ns1", "ns2", "ns3"];
const FOLLOWERS = ["edge1", "edge2", "edge3"];
const MAJORITY_SECS = 20;

/** The same with a cluster, whose followers answer all queries. It cannot be started again. */
export async function openLoopCluster(
  one: LoopCase,
  folder: string,
  machines: Machines,
  root: string,
  losesMajority: boolean,
): ReturnType<typeof openLoopServer> {
  const popPort = await freePort();
  const pops = await openPops(one, machines, popPort);
  const program = join(root, "bin/azimuth.mjs");
  const options = { folder: join(folder, "servers"), names: VOTERS, program };
  const cluster = await createCluster({ ...options, profile: "wan" }, FOLLOWERS);
  for (const name of FOLLOWERS) makeSubscriber(cluster, name, { follow: VOTERS });
  for (const name of [...VOTERS, ...FOLLOWERS]) cluster.start(name);
  await cluster.until("ns1", isWhole);
  const files = loopFiles(one, popPort);
  const shared = withoutNode(files["azimuth.yaml"]);
  await changeFiles(cluster, "ns1", 0, { ...files, "azimuth.yaml": shared });
  for (const name of FOLLOWERS) await cluster.until(name, (all) => all.following?.inForce === 1);
  const clients = FOLLOWERS.map((name) => openClient(cluster.port(name)));
  const zeroMs = performance.now();
  let lateMs = 0;
  return {
    start: () => Promise.reject(new Error("a cluster is not restarted")),
    stop: cluster.endAll,
    lateSecs: () => Math.floor(lateMs / 1000),
    async reach(secs) {
      if (losesMajority && secs === MAJORITY_SECS)
        await Promise.all(VOTERS.slice(1).map((name) => cluster.end(name)));
      lateMs = Math.max(lateMs, performance.now() - zeroMs - secs * 1000);
      await pause(Math.max(0, zeroMs + secs * 1000 - performance.now()));
    },
    ask: (resolver) => askFor(one, clients[(resolver.key >>> 0) % clients.length]!, resolver),
    close() {
      for (const client of clients) client.close();
      for (const pop of pops) pop.close().closeAllConnections();
    },
  };
}

async function askFor(
  one: LoopCase,
  client: ReturnType<typeof openClient>,
  { policy, subnet }: Resolver,
): ReturnType<LoopServer["ask"]> {
  const query = { name: `${policy}.example.org`, type: "A", ecs: subnet };
  const reply = await client.ask((id) => composeQuery({ ...query, id }));
  const record = reply === null ? undefined : parse(reply).answers[0];
  const pop = popsOf(one).findIndex((_, i) => addressOf(i) === record?.rdata.join("."));
  return record === undefined || pop < 0 ? null : { pop, ttlSecs: record.ttl };
}

/** One socket for all resolvers of a run, so that many runs can share a processor. */
function openClient(port: number) {
  const socket = createSocket("udp4").on("error", () => {});
  const waiting = new Map<number, (reply: Uint8Array | null) => void>();
  socket.on("message", (reply) => waiting.get(reply.readUInt16BE())?.(reply));
  const lanes: Promise<unknown>[] = Array.from({ length: LANES }, () => Promise.resolve());
  let lastId = 0;
  const exchange = async (id: number, query: Uint8Array): Promise<Uint8Array | null> => {
    const { promise, resolve } = Promise.withResolvers<Uint8Array | null>();
    const timer = setTimeout(resolve, ANSWER_MS, null);
    waiting.set(id, resolve);
    socket.send(query, port, "127.0.0.1");
    const reply = await promise;
    clearTimeout(timer);
    waiting.delete(id);
    return reply;
  };
  return {
    close: () => void socket.close(),
    ask(compose: (id: number) => Uint8Array): Promise<Uint8Array | null> {
      lastId = (lastId + 1) % 65_536;
      const id = lastId;
      const reply = lanes[id % LANES]!.then(() => exchange(id, compose(id)));
      lanes[id % LANES] = reply;
      return reply;
    },
  };
}

/** A POP that is lost answers with errors. */
function openPops(one: LoopCase, machines: Machines, port: number): Promise<HttpServer[]> {
  const { promise: reported, resolve: onReport } = Promise.withResolvers<void>();
  const mayPass = one.probesLate === true ? reported.then(() => pause(LATE_MS)) : null;
  return Promise.all(
    popsOf(one).map(async (_, pop) => {
      const server = createServer(({ url }, response) => {
        if (pop === machines.lost) response.writeHead(503).end();
        else if (url === "/load") {
          onReport();
          response.end(JSON.stringify({ load: machines.loads[pop] }));
        } else void Promise.resolve(mayPass).then(() => response.end());
      });
      await once(server.listen(port, addressOf(pop)), "listening");
      return server;
    }),
  );
}
