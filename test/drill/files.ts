// SPDX-License-Identifier: Apache-2.0
/** The files that an operator writes for a world. Timers are short by configuration. */

import { join } from "node:path";
import { stringify } from "yaml";
import { writeCustomers } from "./customers.ts";
import { CALM, CALM_V6, MANAGED, VIDEO } from "./endpoints.ts";
import { writeLearner } from "./learner.ts";
import {
  addressOf,
  CLIENTS,
  type Config,
  FIXED,
  MACHINES,
  OWN_PERCENT,
  ROLE_ZONES,
} from "./model.ts";
import { ANYCAST, ANYCAST_PREFIXES, ETCD, OUTSIDE, PEERS } from "./network.ts";
import { SOURCE_PORT } from "./outside.ts";
import { PRIVATE } from "./primaries.ts";
import { REPORTED, writeReported } from "./reported.ts";
import type { Server } from "./server.ts";
import type { World } from "./world.ts";

export const TSIG_SECRET = Buffer.from("the key for updates of the drill").toString("base64");
export const ETCD_PASSWORD = "password-of-the-drill";
export const API_TOKEN = "0123456789abcdef".repeat(4);
export const STREAM_PORTS = { tcp: 53, tls: 853, https: 443, proxy: 5353 };
/** In the state folder of each new server: learning the drill's network would take an hour. */
export const REGULARS_FILE = {
  name: "regulars.json",
  text: '{"version":1,"networks":[{"network":"192.0.2.0/24","activeSecs":3600,"idleSecs":0}]}',
};
export const PRODUCED_CATALOG = "produced.example";

/** Signatures outlast the trouble with the clock, and are renewed every ten seconds. */
const BRISK_SIGNING = {
  validityDays: 2,
  renewDays: 10 / 86_400,
  zskDays: 30,
  dnskeyTtlSecs: 2,
  marginSecs: 0,
};

/** Names of zones that add to the size of a world. Each edit changes the hosted ones, enough for a pack. */
export function fillerZones(world: World, kind: "parked" | "fetched" | "hosted"): string[] {
  const length = world.shape.hasManyZones ? { parked: 80, fetched: 20, hosted: 260 }[kind] : 0;
  return Array.from({ length }, (_, i) => `${kind}${i}.example`);
}

/** By path from the folder of azimuth.yaml. */
export function zoneFiles(config: Config): Record<string, string> {
  const zone = (serial: number, record: string) =>
    `$TTL 60\n@ SOA ns.invalid. admin.invalid. ${serial} 3600 600 86400 60\n@ NS ns.invalid.\n${record}\n`;
  const more = config.isLarge ? `\n$GENERATE 1-400 more$ TXT ${config.version}` : "";
  return {
    "example.org.zone": zone(config.version, `version TXT "${config.version}"${more}`),
    "hosted.zone": zone(config.version, `version TXT "${config.version}"`),
    "calm.zone": zone(config.calmVersion, `version TXT "${config.calmVersion}"`),
    "dynamic.zone": zone(1, `source TXT "file"\nedited TXT "${config.edition ?? "first"}"`),
    "outside.zone": zone(1, `@ ALIAS alias.cdn.test.\nstatic A ${FIXED.static}`),
    "parked.zone": zone(1, 'source TXT "file"'),
    ...Object.fromEntries(ROLE_ZONES.map((name) => [`${name}.zone`, zone(1, 'source TXT "file"')])),
  };
}

/** All sections but `node`. */
export function sharedSections(world: World, config: Config): string {
  const place = (latitude: number, longitude: number) => ({ latitude, longitude });
  const network = (client: string, location: string) => ({ prefixes: [`${client}/16`], location });
  const remotes = Object.entries(PEERS).map(([id, address]) => [id, { addresses: [address] }]);
  const agent = { format: "json", port: 80, load: "load", capacity: "capacity", intervalMs: 1000 };
  const customers = writeCustomers(config);
  const reported = writeReported();
  const sections = {
    pops: {
      fra: place(50.1, 8.7),
      iad: place(39, -77.5),
      ams: place(52.3, 4.8),
      sjc: place(37.4, -121.9),
      lhr: place(51.5, -0.5),
      cdg: place(49, 2.5),
    },
    probes: { web: { kind: "http", intervalMs: 1000, timeoutMs: 1000, retries: 0, rise: 1 } },
    loads: world.shape.load ? { agent } : undefined,
    maps: {
      world: {
        networks: {
          europe: network(CLIENTS.fra, "fra"),
          america: network(CLIENTS.iad, "iad"),
          viewers: network("10.3.0.0", "lhr"),
          ...customers.networks,
        },
        default: "EU",
      },
    },
    pools: { ...pools(world, config), ...reported.pools },
    policies: {
      ...policies(world, config),
      ...customers.policies,
      ...writeLearner(config),
      ...reported.policies,
    },
    keys: { update: { secret: TSIG_SECRET } },
    remotes: Object.fromEntries(remotes),
    signing: world.shape.isSigned
      ? {
          brisk: BRISK_SIGNING,
          nested: { parentCheckSecs: 2, marginSecs: 0, dnskeyTtlSecs: 1 },
          takeover: { replaceSignatures: true },
        }
      : undefined,
    zones: zones(world, config),
    catalogs: world.shape.hasManyZones
      ? { [PRODUCED_CATALOG]: { allowTransfer: ["192.0.2.0/24"], exceptZones: [PRIVATE] } }
      : undefined,
  };
  for (const [name, entries] of Object.entries(outsideSections(world, config))) {
    sections[name] = { ...sections[name], ...entries };
  }
  return stringify(sections, { aliasDuplicateObjects: false });
}

/** What outside.example adds to the sections. */
function outsideSections({ shape }: World, { ownPercent = OWN_PERCENT }: Config): object {
  if (shape.outside === undefined) return {};
  const address = `http://${OUTSIDE}:${SOURCE_PORT}`;
  const source = {
    url: { address: `${address}/targets`, intervalSecs: 1, timeoutSecs: 2 },
    consul: { address, service: "web", waitSecs: 1, timeoutSecs: 2 },
  }[shape.outside];
  const endpoints = { cdn: { pop: "ams", host: "host.cdn.test" } };
  const timers = { ttlSecs: 2, ttlDegradedSecs: 2, slowStartSecs: 0 };
  const whole = (pool: string) => ({ pool, picker: "all", ...timers });
  const policies = {
    listed: whole("listed"),
    host: whole("host"),
    probed: whole("probed"),
    shared: { shares: { probed: ownPercent, hired: 100 - ownPercent }, ...timers },
  };
  const steer = Object.fromEntries(Object.keys(policies).map((id) => [id, id]));
  const dnssec = shape.isSigned ? "on" : undefined;
  return {
    sources: { inventory: { [shape.outside]: source, pop: "ams" } },
    probes: { monitor: { kind: "push", otherwise: "up" } },
    pools: {
      listed: { discover: ["inventory"] },
      probed: { discover: ["inventory"], probes: ["web", "monitor"] },
      host: { endpoints },
      hired: { endpoints, probes: ["web"] },
    },
    policies,
    zones: { "outside.example": { file: "outside.zone", steer, dnssec } },
  };
}

function pools({ shape }: World, config: Config): object {
  const www = MACHINES.map((machine) => [
    machine.id,
    {
      pop: machine.pop,
      v4: addressOf(machine, "A", config.addressing),
      v6: machine.hasV6 ? addressOf(machine, "AAAA", 0) : undefined,
      weight: config.hasStandby && machine.id === "fra2" ? 0 : 100,
    },
  ]);
  const calm = (pop: "ams" | "sjc") => ({ pop, v4: CALM[pop], v6: CALM_V6[pop] });
  const lhr = { lhr1: { pop: "lhr", v4: VIDEO.lhr1 }, lhr2: { pop: "lhr", v4: VIDEO.lhr2 } };
  const cdg = { cdg1: { pop: "cdg", v4: VIDEO.cdg1 } };
  const loaded = (endpoints: object) => ({ probes: ["web"], load: "agent", endpoints });
  return {
    www: { probes: ["web"], endpoints: Object.fromEntries(www) },
    calm: { probes: ["web"], endpoints: { ams1: calm("ams"), sjc1: calm("sjc") } },
    managed: {
      endpoints: {
        one: { pop: "ams", v4: MANAGED.one },
        two: { pop: "ams", v4: MANAGED.two, weight: 0 },
      },
    },
    own: shape.load ? loaded(shape.load.hasTwoPools ? lhr : { ...lhr, ...cdg }) : undefined,
    rented: shape.load?.hasTwoPools ? loaded(cdg) : undefined,
  };
}

function policies({ shape }: World, { ttl }: Config): object {
  const timers = (ttlSecs: number) => ({ ttlSecs, ttlDegradedSecs: ttlSecs, slowStartSecs: 0 });
  const video = shape.load && {
    pools: shape.load.hasTwoPools ? ["own", "rented"] : ["own"],
    preset: shape.load.preset,
    ...timers(2),
  };
  const scored = (strategy: string) =>
    shape.hasStrategies ? { pool: "calm", strategy, ...timers(2) } : undefined;
  return {
    www: { pool: "www", ...timers(ttl) },
    calm: { pool: "calm", ...timers(2) },
    managed: { pool: "managed", ...timers(2) },
    video: video || undefined,
    cheap: scored("cheap"),
    fragile: scored("fragile"),
  };
}

/** Builds the `zones` section of the configuration for a world. */
function zones(world: World, config: Config): object {
  const { shape } = world;
  const notify = ["secondary", "steady"];
  const allowUpdate = [{ key: "update" }];
  const allowTransfer = ["192.0.2.0/24"];
  const allowForward = [config.isForwardClosed === true ? "172.31.0.0/16" : "any"];
  const primaries = ["first", "second"];
  const [signed, brisk] = ["on", "brisk"].map((dnssec) => (shape.isSigned ? { dnssec } : {}));
  const steered = [
    "www",
    ...REPORTED,
    ...(shape.load ? ["video"] : []),
    ...(shape.hasStrategies ? ["cheap", "fragile"] : []),
    ...Object.keys({ ...writeCustomers(config).policies, ...writeLearner(config) }),
  ];
  const roleRows = ROLE_ZONES.map((zone) => {
    const rows = {
      absent: undefined,
      file: { file: `${zone}.zone`, allowUpdate },
      secondary: { primaries },
      forward: { forward: [PEERS.resolver], allowForward },
    };
    return [zone, rows[config.roles[zone]!]];
  });
  return Object.fromEntries([
    [
      "calm.example",
      {
        file: "calm.zone",
        notify: ["steady"],
        steer: { www: "calm", managed: "managed" },
        ...signed,
      },
    ],
    ["steady.example", { primaries: ["steady"] }],
    [
      "example.org",
      {
        file: "example.org.zone",
        steer: Object.fromEntries(steered.map((id) => [id, id])),
        ...brisk,
      },
    ],
    ["dynamic.example", { file: "dynamic.zone", allowUpdate, allowTransfer, notify, ...signed }],
    ["twin.example", { file: shape.sharesFile ? "dynamic.zone" : "parked.zone" }],
    ["received.example", { primaries, ...signed }],
    ["catalog.example", { primaries: ["steady"], catalog: true }],
    ...roleRows,
    ...fillerZones(world, "parked").map((zone) => [zone, { file: "parked.zone", notify }]),
    ...fillerZones(world, "hosted").map((zone) => [zone, { file: "hosted.zone" }]),
    ...fillerZones(world, "fetched").map((zone) => [zone, { primaries }]),
  ]);
}

/** In the state folder, whose disk has the troubles. */
export const databaseFile = ({ state }: Server): string => join(state, "country.mmdb");

/** Builds the `node` section of one server's configuration. */
export function nodeSection(world: World, server: Server): string {
  const { shape, folder } = world;
  const { name, host } = server;
  const identity = { certificate: join(folder, `${name}.pem`), key: join(folder, `${name}.key`) };
  const issued = (file: string): string => join(server.state, "identity", file);
  const files = shape.hasTokens
    ? { certificate: issued("server.pem"), key: issued("server.key"), ca: issued("ca.pem") }
    : { ...identity, ca: join(folder, "servers.pem") };
  const isAnnounced = shape.hasAnycast && server === world.servers[0];
  const addresses = [host.v4, ...(isAnnounced ? [ANYCAST.v4, `[${ANYCAST.v6}]`] : [])];
  const anycast = {
    through: "command",
    command: join(folder, "route.sh"),
    prefixes: ANYCAST_PREFIXES,
    ask: "calm.example",
    downSecs: 1,
    upSecs: 1,
  };
  const node = {
    name,
    listen: (shape.listensEverywhere ? ["*"] : addresses).map((address) => `${address}:53`),
    [server.hasTypo ? "wrokers" : "workers"]: 1,
    privateSubnetsFrom: ["192.0.2.0/24", "2001:db8::/32"],
    tls: {
      ...identity,
      listen: [`${host.v4}:${STREAM_PORTS.tls}`],
      listenHttps: [`${host.v4}:${STREAM_PORTS.https}`],
    },
    proxy: { listen: [`${host.v4}:${STREAM_PORTS.proxy}`], allow: ["0.0.0.0/0"] },
    resolvers: shape.outside && [OUTSIDE],
    state: server.state,
    requireForce: false,
    api: `${host.v4}:8443`,
    apiAccess: {
      ...identity,
      requestsPerSecond: 10_000,
      tokens: { drill: { role: "admin", file: join(folder, "token") } },
    },
    limits: { tcpConnectionsPerClient: 1000, tcpConnectionsPerPrefix: 1000 },
    strategies: shape.hasStrategies ? join(folder, "strategies") : undefined,
    signing:
      (shape.isSigned || shape.hasTokens) && server.kind === "member"
        ? { secretFile: join(folder, "signing-secret") }
        : undefined,
    databases: server.kind === "single" ? undefined : { country: { file: databaseFile(server) } },
    anycast: isAnnounced ? anycast : undefined,
    cluster: server.kind === "single" ? undefined : { ...files, ...membership(world, server) },
  };
  return stringify({ node });
}

function membership({ shape, servers, folder }: World, server: Server): object {
  const addressesOf = (kind: Server["kind"]) => {
    const named = servers.filter((one) => one.kind === kind);
    return Object.fromEntries(named.map(({ name, host }) => [name, `${host.v4}:5301`]));
  };
  const listen = `${server.host.v4}:5301`;
  if (server.kind === "relay") return { follow: addressesOf("member"), listen };
  if (server.kind === "follower") {
    return { follow: addressesOf("member"), relays: addressesOf("relay") };
  }
  if (shape.kind === "raft") return { servers: addressesOf("member"), profile: "wan" };
  const login = { user: "root", passwordFile: join(folder, "etcd-password") };
  return { listen, etcd: { endpoints: [`http://${ETCD}:2379`], ...login } };
}
