// SPDX-License-Identifier: Apache-2.0
/** A world: the servers, the mocks around them, and the model of what they must serve. */
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Endpoints, startEndpoints } from "./endpoints.ts";
import { type Etcd, startEtcd } from "./etcd.ts";
import { API_TOKEN, ETCD_PASSWORD, nodeSection, sharedSections, zoneFiles } from "./files.ts";
import { writeIdentities } from "./identities.ts";
import { prepareKilling } from "./killer.ts";
import { createModel, latest, type Model } from "./model.ts";
import { addAnycast, createNetwork, PEERS } from "./network.ts";
import { type Mock, startResolver, startSource } from "./outside.ts";
import { type Peer, startPeer } from "./peer.ts";
import type { Shape } from "./plan.ts";
import { publishCatalog, publishPrimaries, publishSteady, stockPeers } from "./primaries.ts";
import { createServer, type Server } from "./server.ts";
import { replaceFile, shiftedClock } from "./system.ts";

export interface Program {
  readonly launcher: string;
  readonly version: string;
  /** It leaves its sockets with systemd, which needs the addon. */
  readonly canStoreSockets: boolean;
}

export interface World {
  readonly shape: Shape;
  readonly folder: string;
  /** The program under test, and the same with another version number. */
  readonly programs: readonly Program[];
  readonly model: Model;
  readonly servers: Server[];
  readonly peers: Record<keyof typeof PEERS, Peer>;
  readonly endpoints: Endpoints;
  readonly outside: { readonly source: Mock; readonly resolver: Mock } | undefined;
  etcd: Etcd | null;
  /** What troubles have broken since the last calm, such as "ns1 disk". Each is broken only once. */
  readonly broken: Set<string>;
  /** What ends the troubles. The last one runs first. */
  readonly endings: (() => Promise<void> | void)[];
  /** What an operator does after the troubles, to finish commands that have failed. */
  readonly repairs: (() => Promise<void>)[];
  /** Changes of the present step that were not acknowledged. */
  readonly failures: string[];
  /** Files of a single server that have a typo at present. */
  readonly typos: Set<string>;
  /** What the drill last wrote, by path. The product may have changed the file since. */
  readonly written: Map<string, string>;
  note(line: string): void;
}

/** Prepares everything, but starts no server. */
export async function createWorld(
  settings: Pick<World, "shape" | "folder" | "programs" | "note">,
): Promise<World> {
  const { shape, folder } = settings;
  createNetwork();
  const model = createModel(shape.ttl);
  const peers = Object.entries(PEERS).map(([id, address]) => [id, startPeer(address)]);
  const world: World = {
    ...settings,
    model,
    servers: [],
    peers: Object.fromEntries(peers),
    endpoints: startEndpoints(model, shape.load?.demand ?? 0),
    outside: shape.outside && {
      source: startSource(model.outside),
      resolver: startResolver(model.outside),
    },
    etcd: shape.kind === "etcd" ? await startEtcd(folder) : null,
    broken: new Set(),
    endings: [],
    repairs: [],
    failures: [],
    typos: new Set(),
    written: new Map(),
  };
  const cluster = { ns1: "member", ns2: "member", ns3: "member", relay: "relay", edge: "follower" };
  for (const [name, kind] of Object.entries(
    shape.kind === "single" ? { ns1: "single" } : cluster,
  )) {
    world.servers.push(createServer(world, name, kind));
  }
  if (shape.hasAnycast) addAnycast(world.servers[0]!.host);
  prepareKilling(folder);
  writeCredentials(world);
  const script = `#!/bin/sh\necho "$@" >>${join(folder, "routes")}\n`;
  writeFileSync(join(folder, "route.sh"), script, { mode: 0o755 });
  writeFileSync(join(folder, "routes"), "");
  writeStrategies(world, 0);
  writePrices(world);
  for (const server of world.servers) writeFiles(world, server);
  for (const publish of [stockPeers, publishSteady, publishPrimaries, publishCatalog]) {
    publish(world);
  }
  return world;
}

export const running = (world: World): Server[] =>
  world.servers.filter(({ status }) => status === "running");

/** Running servers that accept changes. */
export const deciders = (world: World): Server[] =>
  running(world).filter(({ kind }) => kind === "single" || kind === "member");

/** Writes those files in the folder of a server that have changed. */
export function writeFiles(world: World, server: Server): void {
  const config = latest(world.model);
  const node = nodeSection(world, server);
  const files =
    server.kind === "single"
      ? { ...zoneFiles(config), "azimuth.yaml": node + sharedSections(world, config) }
      : { "azimuth.yaml": node };
  for (const [name, clean] of Object.entries(files)) {
    const path = join(server.folder, name);
    const spoiled = name.endsWith(".zone")
      ? `${clean}mail A 192.0.2\n`
      : clean.replace("ttlSecs", "ttlSesc");
    const text = world.typos.has(name) ? spoiled : clean;
    if (world.written.get(path) !== text) replaceFile(path, text);
    world.written.set(path, text);
  }
}

/** `cheap` follows a list of prices. `fragile` fails while a file says so. */
export function writeStrategies({ folder }: World, edition: number): void {
  mkdirSync(join(folder, "strategies"), { recursive: true });
  const write = (name: string, score: string) => {
    const head = `// Edition ${edition}\nimport { existsSync, readFileSync } from "node:fs";\n`;
    const text = `${head}export default { name: "${name}", score(pop) { ${score} } };\n`;
    replaceFile(join(folder, "strategies", `${name}.js`), text);
  };
  write("cheap", `return readFileSync("${folder}/cheapest", "utf8") === pop.pop ? 2 : 1;`);
  write("fragile", `if (existsSync("${folder}/outage")) throw new Error("no data"); return 1;`);
}

export function writePrices({ folder, model }: World): void {
  replaceFile(join(folder, "cheapest"), model.cheapPop);
}

function writeCredentials(world: World): void {
  const { folder, servers } = world;
  writeFileSync(join(folder, "token"), API_TOKEN, { mode: 0o600 });
  writeFileSync(join(folder, "signing-secret"), "5e".repeat(32), { mode: 0o600 });
  writeFileSync(join(folder, "etcd-password"), ETCD_PASSWORD, { mode: 0o600 });
  for (const { name } of servers) certify(world, name);
  if (world.shape.hasTokens) writeIdentities(world);
}

/** Makes the certificate of a server, which all others trust. */
export function certify({ folder }: World, name: string): void {
  // Valid since yesterday, for a server whose clock is behind.
  const env = { ...process.env, ...shiftedClock("-1d") };
  const line = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=${name} -addext subjectAltName=DNS:${name} -keyout ${name}.key -out ${name}.pem`;
  execFileSync("openssl", line.split(" "), { cwd: folder, env, stdio: "ignore" });
  appendFileSync(join(folder, "servers.pem"), readFileSync(join(folder, `${name}.pem`)));
}
