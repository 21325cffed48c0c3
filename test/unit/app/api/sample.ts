// SPDX-License-Identifier: Apache-2.0
/** A small view with one of everything, for the tests of the API and of the command line. */

import { request } from "node:http";
import type { ApiLog } from "../../../../src/app/api/carry-out.ts";
import type { ChallengeService } from "../../../../src/features/acme/service.ts";
import type { ClusterAccess } from "../../../../src/features/cluster/service.ts";
import type { Databases } from "../../../../src/features/databases/service.ts";
import type { DrainService } from "../../../../src/features/drain/service.ts";
import type { ExplainService } from "../../../../src/features/explain/service.ts";
import type { service as latencyService } from "../../../../src/features/latency/service.ts";
import type { Overview } from "../../../../src/features/overview/overview.ts";
import { createScopedOverview } from "../../../../src/features/overview/scoped.ts";
import type { ProbeService } from "../../../../src/features/probes/service.ts";
import type { SelectService } from "../../../../src/features/redirect/service.ts";
import type { StatusService } from "../../../../src/features/status/service.ts";
import type { UpgradeService } from "../../../../src/features/upgrade/service.ts";
import type { ZoneResource } from "../../../../src/features/zones/resource.ts";
import type { ZoneService } from "../../../../src/features/zones/service.ts";
import type { Service } from "../../../../src/reconciler/service-host/service.ts";
import type { ControlView, ServiceKey } from "../../../../src/runtime/http/view.ts";
import type { DatabaseReply, DatabaseStatus } from "../../../../src/state/documents/databases.ts";
import {
  type AnycastOrder,
  type AnycastReport,
  type ChallengeStatus,
  type ExplainDocument,
  type ForcedStatus,
  noUpgrade,
  type RecordSet,
  type ZoneStatus,
} from "../../../../src/state/documents/documents.ts";
import type { ClusterQuestion, RolloutDocument } from "../../../../src/state/revision/documents.ts";

/** The host of a server without a cluster, as far as the overview uses it. */
const SINGLE_SERVER = {
  data: { node: {} },
  services: { get: () => ({ trafficIn: async () => ({}) }) },
} as never;

export const zone: ZoneStatus = {
  zone: "example.org.",
  serial: 2026112203,
  owners: 12,
  answers: null,
  source: "file",
  origin: "file",
  secondary: null,
  member: null,
  catalog: null,
  file: "/etc/azimuth/zones/example.org",
  state: "loaded",
  faults: [],
  loadedAt: "2026-11-22T10:00:00.000Z",
  steered: [],
};

export const records: RecordSet = {
  name: "www.example.org.",
  type: "A",
  ttl: 60,
  data: ["192.0.2.1"],
};

const zoneResource: ZoneResource = {
  zone: "example.org.",
  origin: "api",
  role: "primary",
  isCatalog: false,
  serial: 7,
  settings: { allowTransfer: ["any", { key: "k", tls: false }] },
  primaries: [],
  attributes: { account: "ops" },
  tag: '"1"',
};

const zoneDone = {
  outcome: "done",
  resource: zoneResource,
  absent: ["ns3"],
  warnings: [],
} as const;

export const challenge: ChallengeStatus = {
  name: "_acme-challenge.www.example.org.",
  zone: "example.org.",
  value: "LHDhK3oGRvkiefQnx7OOczTY5Tic_xZ6HcMOc_gmtoM",
  until: "2026-11-22T11:00:00.000Z",
};

export const drained: ForcedStatus = {
  subject: "pop:fra",
  state: "draining",
  source: "verb",
  author: "ops",
  reason: "kernel update",
  since: "2026-11-22T10:00:00.000Z",
  until: "2026-11-22T12:00:00.000Z",
  emptyAt: null,
  configured: true,
  endpoints: 1,
};

export const story: ExplainDocument = {
  question: { name: "www.example.org.", type: "A" },
  client: "198.51.100.7",
  subnet: "192.0.2.0/24",
  zone: "example.org.",
  serial: 2026112203,
  epoch: 7,
  synthesized: false,
  steering: {
    policy: "www",
    map: "world",
    layer: "country",
    region: "de",
    networkBits: 22,
    scope: 22,
    planRow: 3,
    planState: "normal",
    picker: "rendezvous",
    ttlSecs: 30,
    allDownRule: false,
    sites: [
      {
        pool: "www",
        pop: "fra",
        rank: 0,
        distanceKm: 12,
        standby: false,
        otherRow: false,
        endpoints: 3,
        living: 3,
        status: "up",
        serves: true,
      },
    ],
    candidates: [
      {
        endpoint: "fra-1",
        pop: "fra",
        rank: 0,
        weight: 65535,
        kept: true,
        picked: true,
        why: "picked",
        notes: ["up: status 200"],
      },
      {
        endpoint: "iad-1",
        pop: "iad",
        rank: 1,
        weight: 100,
        kept: false,
        picked: false,
        why: "dropped: rank 1, rank 0 is served",
        notes: [],
      },
    ],
    dropped: [{ endpoint: "syd-1", why: "draining" }],
  },
  hints: [],
  replyText: ";; NOERROR\nwww.example.org.\t30\tIN\tA\t192.0.2.10\n",
  replyBase64: "AAA=",
};

const database: DatabaseStatus = {
  id: "city",
  file: "/d/city.mmdb",
  builtAt: "2026-12-18T00:00:00.000Z",
  state: "updated",
  detail: "1.2 % of the clients move",
  lookedAt: null,
  error: "",
  hasPrevious: true,
};

const changed = (id: string, result: "updated" | "restored"): DatabaseReply =>
  id === database.id ? { result, detail: "so it is", report: null } : { result: "unknown" };

const revision = { number: 7, atMs: 0, author: "ops", reason: "more", request: "", tree: "" };

/** A cluster of one server with one revision. */
export const rollout: RolloutDocument = {
  revision: 8,
  author: "ada",
  reason: "more weight",
  at: "2026-12-20T09:10:11.000Z",
  percent: 5,
  since: "2026-12-20T09:10:11.000Z",
  movedBy: "",
  why: "",
  stages: [5, 100],
  stageSecs: 600,
  next: { percent: 100, inSecs: 300 },
  obstacles: [],
  servers: [{ name: "ns1", percent: 5, guards: [{ guard: "load", holds: true, text: "62 %" }] }],
};

function fleetAnswer(question: ClusterQuestion): unknown {
  const about = { name: "ns1", leader: "ns1", term: 1, trouble: "", rollout: null };
  const answers = {
    fleet: { ...about, revision: 7, members: [] },
    history: [revision],
    rollout,
    move: rollout,
    files: { revision, files: [["azimuth.yaml", "0".repeat(64)]] },
    content: [],
    change: { kind: "accepted", revision },
    piece: { size: 3, offset: 0, data: new TextEncoder().encode("abc") },
    server: { kind: "done" },
    keep: { kind: "done" },
    forced: { kind: "done" },
  } as const satisfies Record<ClusterQuestion["kind"], unknown>;
  return answers[question.kind];
}

/** Two revisions with the same files. */
const compare = async (kind: string) =>
  kind === "diff" ? { count: 0, files: [], next: "" } : new Map();

/** The methods of the server and of all its services in one object, so that a test can replace any. */
export type SampleView = ControlView &
  Pick<StatusService, "live" | "status"> &
  Omit<ZoneService, keyof Service> &
  Omit<ProbeService, keyof Service> &
  Pick<DrainService, "forced" | "force"> &
  Pick<ExplainService, "explain" | "steeredNames"> &
  Pick<SelectService, "select"> &
  Omit<Overview, "sample"> &
  Pick<
    ReturnType<typeof latencyService.create>,
    "latencies" | "measured" | "reachability" | "gains" | "relearn" | "targets"
  > & {
    readonly metrics: StatusService["allMetrics"];
    readonly challenges: ChallengeService["list"];
    readonly addChallenge: ChallengeService["add"];
    readonly removeChallenge: ChallengeService["remove"];
    readonly databases: Databases["list"];
    readonly putDatabase: Databases["put"];
    readonly changeDatabase: Databases["change"];
    readonly reportAnycast: (report: AnycastReport) => AnycastOrder | null;
    readonly fleet: ClusterAccess["ask"];
    readonly preview: ClusterAccess["preview"];
    readonly previewFiles: ClusterAccess["previewFiles"];
    readonly upgrade: UpgradeService["last"];
    readonly beginUpgrade: UpgradeService["begin"];
  };

/** The services that the sample has, by name. Other features test their routes with samples of their own. */
export function servicesOf(all: SampleView): Readonly<Record<string, object>> {
  return {
    acme: { list: all.challenges, add: all.addChallenge, remove: all.removeChallenge },
    anycast: { report: all.reportAnycast },
    cluster: {
      ask: all.fleet,
      preview: all.preview,
      previewFiles: all.previewFiles,
      reviewPromotion: async () => ({ warnings: [], refusals: [] }),
      compare,
    },
    databases: { list: all.databases, put: all.putDatabase, change: all.changeDatabase },
    drain: all,
    explain: all,
    latency: all,
    measuring: {
      takeReport: (...report: Parameters<SampleView["measured"]>) => ({
        outcome: all.measured(...report),
        unknown: [],
      }),
    },
    overview: createScopedOverview(all as never, SINGLE_SERVER),
    overload: { busiestIn: (_: string, limit: number) => all.busiest(limit) },
    probes: {
      ...all,
      listEndpoints: () =>
        all.endpoints().map((one) => {
          return { id: one.endpoint, rank: 0, words: () => one.endpoint, document: () => one };
        }),
    },
    redirect: all,
    status: { ...all, allMetrics: all.metrics },
    upgrade: { last: all.upgrade, begin: all.beginUpgrade },
    zones: all,
  };
}

/** Returns a fake server view with one sample of everything, overridden by `changes`. */
export function view(changes: Partial<SampleView> = {}): SampleView {
  const all: SampleView = {
    get: <S>({ name }: ServiceKey<S>) => servicesOf(all)[name] as S,
    metrics: () => [
      { name: "up", help: "Up.", type: "gauge", samples: [{ labels: {}, value: 1 }] },
    ],
    live: () => ({ ok: true, reasons: [] }),
    ready: () => ({ ok: true, reasons: [] }),
    zoneAction: async (name, action) => {
      if (name !== zone.zone) return null;
      return action === "notify"
        ? { ok: false, reasons: ["the zone has no servers in `notify`"] }
        : { ok: true, reasons: [] };
    },
    records: (name) =>
      name === zone.zone ? { serial: zone.serial, sets: [records], next: null } : null,
    readImport: async () => async () => {
      const imported = { format: "zone file", notes: [] };
      return { serial: zone.serial, sets: [], warnings: [], imported };
    },
    changeRecords: async (name, { serial }) => {
      if (name !== zone.zone) return null;
      return serial === null || serial === zone.serial
        ? { outcome: "done", reason: "", serial: zone.serial + 1 }
        : { outcome: "conflict", reason: `the serial is ${zone.serial}`, serial: 0 };
    },
    searchRecords: async () =>
      (function* () {
        yield;
        return { serial: zone.serial, rows: [{ ...records, tag: "1f" }], next: null };
      })(),
    recordState: () => ({ serial: zone.serial, digest: "1f", defaultTtl: 3600, signed: false }),
    defaultTtl: () => 3600,
    refusesHarm: () => false,
    resource: () => zoneResource,
    createZone: async () => zoneDone,
    changeZone: async () => zoneDone,
    deleteZone: async () => zoneDone,
    challenges: () => [challenge],
    addChallenge: async ({ fqdn, value }) =>
      /\bexample\.org\.?$/.test(fqdn)
        ? { challenge: { ...challenge, value } }
        : { refusal: `no zone of this server has ${fqdn}`, outcome: "unknown" },
    removeChallenge: async () => ({ challenge }),
    databases: () => [database],
    putDatabase: async ({ id }) => changed(id, "updated"),
    changeDatabase: async ({ id }) => changed(id, "restored"),
    zoneFile: async (name) => (name === zone.zone ? [`${name} 60 IN A 192.0.2.1\n`] : null),
    status: () => ({
      name: "ns1",
      version: "0.1.0",
      pid: 42,
      startedAt: "2026-11-22T10:00:00.000Z",
      revision: 3,
      epoch: 7,
      digest: "c0ffee",
      source: "live",
      kernel: "ts",
      pump: "dgram",
      listen: ["127.0.0.1:5300", "[::1]:5300"],
      zones: 1,
      endpoints: { total: 2, up: 1, degraded: 0, down: 0, unknown: 1, draining: 0, forced: 1 },
      tableOctetsUsed: 3 * 1024 * 1024,
      tableOctetsMax: 64 * 1024 * 1024,
      socketDrops: 0,
      threads: [
        {
          name: "udp-0",
          state: "running",
          restarts: 0,
          observedEpoch: 7,
          queries: 1234,
          dropped: 5,
        },
        { name: "control", state: "running", restarts: 1, observedEpoch: null, queries: 0 },
      ],
      faults: [],
      forced: [],
    }),
    zones: (after = "") => (after < zone.zone ? [zone] : []),
    search: async () => ({ total: 0, troubled: 0, matched: 0, zones: [], next: "" }),
    steeredIn: () => [],
    transfers: async () => null,
    servedSerial: () => undefined,
    zoneStatus: (apex) => (apex === zone.zone ? zone : null),
    secondarySerials: async () => [],
    limitStatus: (status) => status,
    endpoints: () => [
      {
        endpoint: "fra-1",
        pool: "web",
        pop: "fra",
        status: "up",
        probed: "up",
        forced: null,
        addresses: [
          {
            address: "192.0.2.10",
            status: "up",
            since: "2026-11-22T10:00:01.000Z",
            rttMs: 12.345,
            reason: "200 OK",
            certificateExpiresAt: null,
          },
          {
            address: "2001:db8::10",
            status: "down",
            since: null,
            rttMs: null,
            reason: "timeout",
            certificateExpiresAt: null,
          },
        ],
      },
      {
        endpoint: "iad-1",
        pool: "web",
        pop: "iad",
        status: "unknown",
        probed: "unknown",
        forced: null,
        addresses: [],
      },
    ],
    pops: () => [
      {
        pop: "fra",
        latitude: 50.11,
        longitude: 8.68,
        country: "DE",
        fullRatio: 0.5,
        endpoints: { total: 1, up: 1, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 1 },
        answersPerSecond: 12.5,
      },
      {
        pop: "iad",
        latitude: 38.95,
        longitude: -77.45,
        country: "",
        fullRatio: null,
        endpoints: { total: 1, up: 0, degraded: 0, down: 0, unknown: 1, draining: 0, forced: 0 },
        answersPerSecond: null,
      },
    ],
    policies: () => [{ policy: "www", map: "world", regions: 2 }],
    destinations: (policy) =>
      policy !== "www"
        ? null
        : [
            {
              pops: [{ pop: "fra", part: 1, family: null }],
              why: "nearest",
              detail: "",
              count: 1,
              regions: [{ region: "EU/DE", latitude: 51, longitude: 9 }],
            },
          ],
    columns: () => ({
      ...{ fromSecs: 0, toSecs: 3600, stepSecs: 10, timesSecs: [3590], queriesPerSecond: [12.5] },
      ...{ p50Micros: [15], p99Micros: [80], otherPops: [], codes: [], types: [] },
      pops: [{ name: "fra", perSecond: [-1] }],
    }),
    busiest: () => ({
      ...{ windowSecs: 60, samples: 750, queriesPerSecond: 12.5, zones: [], networks: [] },
      names: [{ name: "www.example.org.", queriesPerSecond: 9, marginPerSecond: 0 }],
    }),
    history: () => [
      {
        at: "2026-11-22T10:00:10.000Z",
        queriesPerSecond: 12.5,
        p50Micros: 15,
        p99Micros: 80,
      },
    ],
    transitions: (limit) =>
      [1, 2, 3]
        .map((sequence) => ({
          sequence,
          at: `2026-11-22T10:00:0${sequence}.000Z`,
          atMs: Date.UTC(2026, 10, 22, 10, 0, sequence),
          kind: "endpoint",
          subject: "fra-1",
          from: sequence % 2 === 0 ? "up" : "down",
          to: sequence % 2 === 0 ? "down" : "up",
          reason: "3 outcomes in a row",
        }))
        .slice(-limit),
    onTransition: () => () => {},
    name: () => "ns1",
    follows: () => [],
    isInCluster: () => false,
    requiresForce: () => false,
    audit: async (limit) =>
      [
        {
          at: "2026-11-22T10:00:00.000Z",
          who: "ops (token deploy)",
          from: "192.0.2.7",
          operation: "drain",
          parameters: { subject: "fra" },
          status: 200,
          detail: "",
        },
        {
          at: "2026-11-22T10:00:01.000Z",
          who: "",
          from: "control socket",
          operation: "reload",
          parameters: {},
          status: 422,
          detail: "It was refused.",
        },
      ].slice(-limit),
    reportLoad: (endpoint) => endpoint === "web/fra1",
    latencies: () => [
      { map: "world", region: "EU/DE", pop: "fra", source: "browsers", ms: 12.5, networks: 31 },
    ],
    reportAnycast: () => ({
      ready: { ok: true, reasons: [] },
      forced: null,
      ask: "example.org.",
    }),
    gains: () => ({ policies: [], omitted: 0 }),
    relearn: async () => {
      const result = { map: "world", region: "EU/DE", pop: "fra", source: "agents", ms: 12 };
      return { forgotten: { count: 1, results: [result], pending: [] } };
    },
    targets: () => ["fra"],
    measured: (_, { latencies }) =>
      latencies.some(({ pop }) => pop === "fra") ? "taken" : "unknown",
    reachability() {
      const figures = { networks: 41, samples: 97, failureRatio: 0.83 };
      return [{ map: "world", region: "EU/DE", destination: "fra", ...figures, state: "left out" }];
    },
    select: (name, client) =>
      name.startsWith("plain")
        ? null
        : {
            name,
            client,
            ttlSecs: 300,
            epoch: 4,
            endpoints: name.startsWith("empty")
              ? []
              : [{ endpoint: "web/fra1", pop: "fra", v4: "192.0.2.1", v6: null, target: null }],
          },
    steeredNames: async () => [{ name: "www.example.org.", types: ["A"], policy: "www" }],
    explain: (query) =>
      query.name.startsWith("refused")
        ? { error: "no table is in force" }
        : { ...story, question: { name: query.name, type: query.type }, client: query.client },
    preview: async () => ({
      kind: "answer",
      value: { overridden: [], broken: [], missing: [], losses: [] },
    }),
    previewFiles: async () => ({
      kind: "answer",
      value: { overridden: [], broken: [], missing: [], losses: [] },
    }),
    fleet: async (question) => ({ kind: "answer", value: fleetAnswer(question) }),
    reload: async () => ({ ok: true, reasons: [] }),
    stop: () => {},
    upgrade: () => noUpgrade,
    beginUpgrade: () => null,
    forced: () => [drained],
    force: ({ subject, dryRun, action }) =>
      subject === "nowhere"
        ? { refusal: "there is no POP, pool or endpoint nowhere", reasons: [], unknown: true }
        : {
            result: {
              subject: "pop:fra",
              done: !dryRun,
              saved: true,
              warnings: [],
              lastLiving: [],
              byProbes: action === "undrain" || action === "auto",
              forced: action === "undrain" || action === "auto" ? null : drained,
              moves: [
                {
                  policy: "www",
                  regions: ["EU", "EU/DE"],
                  from: ["fra"],
                  to: ["iad"],
                  fromPools: ["web"],
                  toPools: ["web"],
                },
              ],
            },
          },
    ...changes,
  };
  return all;
}

/** A log that keeps its messages. */
export function logOf(): ApiLog & { readonly lines: string[] } {
  const lines: string[] = [];
  const line = (level: string) => (_: object, message: string) =>
    void lines.push(`${level} ${message}`);
  return { lines, info: line("info"), warn: line("warn"), error: line("error") };
}

export interface Got {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
  readonly json: () => Record<string, unknown>;
}

/** One request to `http://127.0.0.1:port` or to a socket's path, with any headers. */
export function ask(
  to: string,
  path: string,
  options: {
    readonly method?: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: string;
  } = {},
): Promise<Got> {
  const { promise, resolve, reject } = Promise.withResolvers<Got>();
  const url = to.startsWith("http") ? new URL(to) : null;
  const target =
    url === null
      ? { socketPath: to.replace(/^unix:/, "") }
      : { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) };
  const { method = "GET", headers = {} } = options;
  const outgoing = request({ ...target, path, method, headers, agent: false }, (incoming) => {
    let body = "";
    incoming.setEncoding("utf8");
    incoming.on("data", (part: string) => {
      body += part;
    });
    incoming.on("error", reject);
    incoming.on("end", () =>
      resolve({
        status: incoming.statusCode ?? 0,
        headers: incoming.headers,
        body,
        json: () => JSON.parse(body) as Record<string, unknown>,
      }),
    );
  });
  outgoing.on("error", reject);
  outgoing.end(options.body);
  return promise;
}
