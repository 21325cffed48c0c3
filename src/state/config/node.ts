// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the options of this node for the daemon: addresses are parsed, paths made absolute, and
 * defaults that depend on the machine (its name, its processors) filled in.
 *
 * The properties of the machine are an argument, so tests and containers do not depend on the host.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { WORKERS_MAX } from "../../base/layout/limits.ts";
import { type Prefix, parseNetwork } from "../../steering/geo/prefix.ts";
import type { ControlTarget } from "../../steering/health/types.ts";
import { check } from "../../steering/resource/issues.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import {
  parseServer,
  printServer,
  type ServerAddress,
} from "../../steering/resource/server-address.ts";
import { type ListenAddress, listenText, parseDnsListen } from "./listen.ts";
import { type AnycastConfig, decodeAnycast } from "./node/anycast.ts";
import { type ApiAccess, decodeApi, decodeApiAccess } from "./node/api.ts";
import { type ClusterConfig, decodeCluster } from "./node/cluster.ts";
import { type DatabaseConfig, decodeDatabases } from "./node/databases.ts";
import { OFF } from "./node/schema-edns.ts";
import { overloadFields } from "./node/schema-overload.ts";
import { type NodeSigning, XDP_TABLE_MIB } from "./node/section.ts";
import {
  type DnstapConfig,
  decodeDnstap,
  decodeOtlp,
  decodeWebhooks,
  type OtlpConfig,
  type WebhookConfig,
} from "./node/telemetry.ts";
import { type NodeFields, nodeFields } from "./schema.ts";

/** Plain data: passes between threads. */
export interface NodeConfig {
  readonly name: string;
  /** A POP or a location path; null if not set, and absent in files saved by older versions. */
  readonly location?: string | null;
  /** Each address once. */
  readonly listen: readonly ListenAddress[];
  /** UDP threads, at least one. */
  readonly workers: number;
  readonly kernel: NodeFields["kernel"];
  readonly pump: NodeFields["pump"];
  readonly udp: Readonly<NodeFields["udp"]>;
  /** TCP threads, at least one. */
  readonly streamWorkers: number;
  /** Missing if it is false, as in what a version without it has kept. */
  readonly keepPriorities?: true;
  readonly requireForce?: true;
  /** Absolute path. */
  readonly stateFolder: string;
  /** Null if the API is off. */
  readonly api: ListenAddress | null;
  /** Missing in what a version without it has kept. */
  readonly apiAccess?: ApiAccess;
  readonly tls: NodeTls;
  readonly proxy: NodeProxy;
  /** Octets. */
  readonly udpPayloadSizeMax: number;
  readonly logLevel: NodeFields["log"]["level"];
  /** Missing in what a version without them has kept. */
  readonly webhooks?: readonly WebhookConfig[];
  readonly dnstap?: DnstapConfig | null;
  readonly otlp?: OtlpConfig | null;
  readonly databases?: readonly DatabaseConfig[];
  readonly limits: Readonly<NodeFields["limits"]>;
  readonly watch: boolean;
  readonly historyMiB: number;
  /** Absolute path; null without strategies of the operator's own. */
  readonly strategiesFolder: string | null;
  /** Absolute path; not given: no command runs. */
  readonly commandsFolder?: string;
  readonly edns: EdnsConfig;
  /** Answers inside the system's kernel; without interfaces there are none. */
  readonly xdp: Readonly<NodeFields["xdp"]>;
  /** Missing in what a version without them has kept. */
  readonly controls?: readonly ControlTarget[];
  /** With ports; empty: those of the system. Missing in what a version without them has kept. */
  readonly resolvers?: readonly string[];
  /** Null without a cluster; missing in what a version without it has kept. */
  readonly cluster?: ClusterConfig | null;
  /** Null if no address is announced; missing in what a version without it has kept. */
  readonly anycast?: AnycastConfig | null;
  /** Missing in what a version without it has kept: use `overloadOf`. */
  readonly overload?: OverloadConfig;
  /** Missing in what a version without it has kept: use `signingOf`. */
  readonly signing?: NodeSigning;
}

export type OverloadConfig = Readonly<NodeFields["overload"]>;

export function overloadOf(node: Pick<NodeConfig, "overload">): OverloadConfig {
  return node.overload ?? overloadFields.parse({});
}

/** Settings of the kernels: the one part that a reload brings into force. */
export interface EdnsConfig {
  /** "" disables it, as with the next two. */
  readonly nsid: string;
  readonly serverId: string;
  readonly version: string;
  readonly cookies: {
    readonly enabled: boolean;
    readonly demand: boolean;
    /** Hexadecimal. Never logged, never shown. */
    readonly secrets: readonly string[];
    /** Absolute path, or "". */
    readonly secretFile: string;
  };
  readonly extendedErrors: boolean;
  /** Text of a name, or "". */
  readonly reportAgent: string;
  readonly rateLimit: Readonly<NodeFields["rateLimit"]>;
}

export interface NodeTls {
  /** Absolute paths; null without TLS. */
  readonly files: {
    readonly certificate: string;
    readonly key: string;
    readonly clientCa?: string;
  } | null;
  /** Both end with the addresses of `proxy`. */
  readonly listen: readonly ListenAddress[];
  readonly listenHttps: readonly ListenAddress[];
  readonly httpsPath: string;
}

export interface NodeProxy {
  readonly listen: readonly ListenAddress[];
  readonly allow: readonly Prefix[];
}

/** Facts about the machine. */
export interface Machine {
  readonly hostName: string;
  readonly cpuCount: number;
}

/** Reads the section `node`; null if its shape is broken. */
export function decodeNode(
  raw: unknown,
  machine: Machine,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
): { node: NodeConfig | null; faults: readonly Fault[] } {
  const shape = check(nodeFields, raw ?? {}, ["node"], placeOf);
  const fields = shape.value;
  if (fields === null) return { node: null, faults: shape.faults };

  const faults: Fault[] = [];
  const taken = new Set<string>();
  const listenAt = (texts: readonly string[], path: readonly (string | number)[]) =>
    decodeListen(texts, ["node", ...path], taken, placeOf, faults);
  const listen = listenAt(fields.listen, ["listen"]);
  // The stream workers read the table, too, and so do control and transfer, and the program at XDP.
  const threadsMax = WORKERS_MAX - 2 - (fields.xdp.interfaces.length === 0 ? 0 : 1);
  const workersMax = threadsMax - fields.streamWorkers;
  const workers = fields.workers === 0 ? Math.min(machine.cpuCount, workersMax) : fields.workers;
  if (workers > workersMax) {
    const detail = `${workers} UDP and ${fields.streamWorkers} TCP threads exceed the maximum of ${threadsMax} in total`;
    faults.push(fault("CONFIG_LIMIT", placeOf(["node", "workers"]), detail));
  }
  const name = fields.name ?? machine.hostName;
  const node: NodeConfig = {
    name,
    location: fields.location ?? null,
    listen,
    workers: Math.max(1, workers),
    kernel: fields.kernel,
    pump: fields.pump,
    udp: fields.udp,
    streamWorkers: fields.streamWorkers,
    ...(fields.keepPriorities && { keepPriorities: true }),
    ...(fields.requireForce && { requireForce: true }),
    stateFolder: resolvePath(fields.state),
    api: decodeApi(fields.api),
    apiAccess: decodeApiAccess(fields, resolvePath, placeOf, faults),
    tls: decodeTls(fields, listenAt, resolvePath, placeOf, faults),
    proxy: decodeProxy(fields.proxy, listenAt, placeOf, faults),
    udpPayloadSizeMax: fields.udpPayloadSizeMax,
    logLevel: fields.log.level,
    webhooks: decodeWebhooks(fields, resolvePath),
    dnstap: decodeDnstap(fields, resolvePath, placeOf, faults),
    otlp: decodeOtlp(fields, resolvePath),
    databases: decodeDatabases(fields, resolvePath, placeOf, faults),
    limits: limitsOf(fields, raw, placeOf, faults),
    watch: fields.watch,
    historyMiB: fields.historyMiB,
    strategiesFolder: fields.strategies === undefined ? null : resolvePath(fields.strategies),
    ...(fields.commands !== undefined && { commandsFolder: resolvePath(fields.commands) }),
    edns: ednsOf(fields, name, resolvePath),
    xdp: fields.xdp,
    overload: fields.overload,
    signing: nodeSigningOf(fields, resolvePath),
    // One that is listed twice would count twice.
    controls: decodeListen(fields.controls, ["node", "controls"], new Set(), placeOf, faults).map(
      ({ family, address, port }) => ({ family, address, port }),
    ),
    resolvers: fields.resolvers.map((text) => printServer(parseServer(text, 53) as ServerAddress)),
    cluster: decodeCluster(fields, name, resolvePath, placeOf, faults),
    anycast: decodeAnycast(fields, name, listen, resolvePath, placeOf, faults),
  };
  const { secrets, secretFile } = fields.cookies;
  if (secrets.length > 0 && secretFile !== undefined) {
    const detail = "give either secrets or secretFile, not both";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf(["node", "cookies", "secretFile"]), detail));
  }
  return { node, faults };
}

function nodeSigningOf(
  { signing: { secretFile, ...limits } }: NodeFields,
  resolvePath: (path: string) => string,
): NodeSigning {
  return { secretFile: secretFile === undefined ? "" : resolvePath(secretFile), ...limits };
}

function limitsOf(
  { limits, xdp }: NodeFields,
  raw: unknown,
  placeOf: PlaceOf,
  faults: Fault[],
): NodeFields["limits"] {
  if (xdp.interfaces.length === 0) return limits;
  const configured = (raw as { readonly limits?: { readonly tableMiB?: unknown } }).limits
    ?.tableMiB;
  if (configured === undefined) return { ...limits, tableMiB: XDP_TABLE_MIB.default };
  if (limits.tableMiB > XDP_TABLE_MIB.max) {
    const detail = `with node.xdp the maximum is ${XDP_TABLE_MIB.max} MiB`;
    faults.push(fault("CONFIG_LIMIT", placeOf(["node", "limits", "tableMiB"]), detail));
  }
  return limits;
}

function ednsOf(
  { identity, cookies, extendedErrors, reportAgent = "", rateLimit }: NodeFields,
  name: string,
  resolvePath: (path: string) => string,
): EdnsConfig {
  const unlessOff = (text: string): string => (text === OFF ? "" : text);
  const { secretFile } = cookies;
  return {
    nsid: unlessOff(identity.nsid ?? name),
    serverId: unlessOff(identity.serverId ?? name),
    version: unlessOff(identity.version),
    cookies: { ...cookies, secretFile: secretFile === undefined ? "" : resolvePath(secretFile) },
    extendedErrors,
    reportAgent,
    rateLimit,
  };
}

type ListenAt = (
  texts: readonly string[],
  path: readonly (string | number)[],
) => readonly ListenAddress[];

/** A listener needs both files. Their content is checked when they are opened. */
function decodeTls(
  { tls: fields, proxy }: NodeFields,
  listenAt: ListenAt,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): NodeTls {
  const { certificate, key, clientCa, httpsPath } = fields;
  const proxied = (key: "listenTls" | "listenHttps"): ListenAddress[] =>
    listenAt(proxy[key], ["proxy", key]).map((address) => ({ ...address, isProxied: true }));
  const listen = [...listenAt(fields.listen, ["tls", "listen"]), ...proxied("listenTls")];
  const listenHttps = [
    ...listenAt(fields.listenHttps, ["tls", "listenHttps"]),
    ...proxied("listenHttps"),
  ];
  const isUsed = listen.length + listenHttps.length > 0;
  if (certificate === undefined || key === undefined) {
    if (isUsed || (certificate ?? key ?? clientCa) !== undefined) {
      const missing = certificate === undefined ? "certificate" : "key";
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "tls"]), `${missing} is missing`));
    }
    return { files: null, listen, listenHttps, httpsPath };
  }
  const files = {
    certificate: resolvePath(certificate),
    key: resolvePath(key),
    ...(clientCa !== undefined && { clientCa: resolvePath(clientCa) }),
  };
  return { files, listen, listenHttps, httpsPath };
}

function decodeProxy(
  fields: NodeFields["proxy"],
  listenAt: ListenAt,
  placeOf: PlaceOf,
  faults: Fault[],
): NodeProxy {
  const allow = fields.allow.map(parseNetwork).filter((prefix) => typeof prefix !== "string");
  const isUsed = fields.listen.length + fields.listenTls.length + fields.listenHttps.length > 0;
  if (isUsed && allow.length === 0) {
    const detail =
      "allow is missing: it must list the proxies, because a sender of PROXY headers can claim any client address";
    faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "proxy"]), detail));
  }
  return { listen: listenAt(fields.listen, ["proxy", "listen"]), allow };
}

function decodeListen(
  written: readonly string[],
  path: readonly (string | number)[],
  taken: Set<string>,
  placeOf: PlaceOf,
  faults: Fault[],
): ListenAddress[] {
  const list: ListenAddress[] = [];
  written.forEach((text, i) => {
    // The schema has refused an interface in the lists that take none.
    const parsed = parseDnsListen(text);
    if (typeof parsed === "string") return;
    for (const listen of parsed) {
      const key = listenText(listen);
      // The system gives each of several zero ports another one.
      if (listen.port !== 0 && taken.has(key)) {
        const detail = `${key} is listed twice`;
        faults.push(fault("CONFIG_LISTEN", placeOf([...path, i]), detail));
        continue;
      }
      taken.add(key);
      list.push(listen);
    }
  });
  return list;
}
