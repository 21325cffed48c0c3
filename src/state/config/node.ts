// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the section `node` of `azimuth.yaml`, which holds the options of this server. Addresses
 * are parsed, paths are made absolute, and defaults that depend on the machine (its name, its
 * processors) are filled in.
 *
 * The properties of the machine are an argument, so tests and containers do not depend on the host.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { WORKERS_MAX } from "../../base/layout/limits.ts";
import { type Prefix, parseNetwork } from "../../steering/geo/prefix.ts";
import type { ControlTarget } from "../../steering/health/types.ts";
import { checkWithSchema } from "../../steering/resource/issues.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import {
  parseServer,
  printServer,
  type ServerAddress,
} from "../../steering/resource/server-address.ts";
import { makeNodeDefaults } from "./gen/node-defaults.ts";
import { type ListenAddress, listenText, parseDnsListen } from "./listen.ts";
import { type AnycastConfig, decodeAnycast } from "./node/anycast.ts";
import { type ApiAccess, decodeApi, decodeApiAccess } from "./node/api.ts";
import { type ClusterConfig, decodeCluster } from "./node/cluster.ts";
import { type DatabaseConfig, decodeDatabases } from "./node/databases.ts";
import { OFF } from "./node/schema-edns.ts";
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

/** Plain data, so that it can be sent between threads and saved in the state folder. */
export interface NodeConfig {
  readonly name: string;
  /** A POP or a location path; null if not set. */
  readonly location?: string | null;
  /** Without duplicates. */
  readonly listen: readonly ListenAddress[];
  /** UDP threads, at least one. */
  readonly workers: number;
  /** The implementation that computes answers. It is not the kernel of the system. */
  readonly kernel: NodeFields["kernel"];
  /** The implementation that receives and sends datagrams. */
  readonly pump: NodeFields["pump"];
  readonly udp: Readonly<NodeFields["udp"]>;
  /** TCP threads, at least one. */
  readonly streamWorkers: number;
  /** Absent if false. */
  readonly keepPriorities?: true;
  /** Changes that remove or hide something need `--force`. */
  readonly requireForce: boolean;
  /** Absolute path. */
  readonly stateFolder: string;
  /** Null if the API is off. */
  readonly api: ListenAddress | null;
  readonly apiAccess?: ApiAccess;
  readonly tls: NodeTls;
  readonly proxy: NodeProxy;
  /** In bytes. */
  readonly udpPayloadSizeMax: number;
  readonly logLevel: NodeFields["log"]["level"];
  readonly webhooks?: readonly WebhookConfig[];
  readonly dnstap?: DnstapConfig | null;
  readonly otlp?: OtlpConfig | null;
  readonly databases?: readonly DatabaseConfig[];
  readonly limits: Readonly<NodeFields["limits"]>;
  /** Whether changed files are loaded without `azimuth reload`. */
  readonly watch: boolean;
  /** Disk space for earlier tables; 0 for none. */
  readonly historyMiB: number;
  /** Absolute path of the folder with the operator's own strategies; null if there is none. */
  readonly strategiesFolder: string | null;
  /** Absolute path of the folder with the programs that may be run. If absent, none may run. */
  readonly commandsFolder?: string;
  readonly edns: EdnsConfig;
  /** Options for answering inside the Linux kernel. XDP is off if no interface is listed. */
  readonly xdp: Readonly<NodeFields["xdp"]>;
  /**
   * Addresses that the server always reaches while its own connection works. If they fail, it
   * ignores its own probe results.
   */
  readonly controls?: readonly ControlTarget[];
  /** Addresses with ports. If empty, the resolvers of the system are used. */
  readonly resolvers?: readonly string[];
  /** Null without a cluster. */
  readonly cluster?: ClusterConfig | null;
  /** Null if no address is announced. */
  readonly anycast?: AnycastConfig | null;
  readonly overload: OverloadConfig;
  readonly signing: NodeSigning;
}

export type OverloadConfig = Readonly<NodeFields["overload"]>;

/** Settings of the code that answers queries (the kernels). They take effect with a reload. */
export interface EdnsConfig {
  /** "" disables it. The same holds for `serverId` and `version`. */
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
  /** The agent domain for error reports, or "". */
  readonly reportAgent: string;
  /** Public resolvers that may send private client subnets. Missing for none. */
  readonly privateSubnetsFrom?: readonly string[];
  readonly rateLimit: Readonly<NodeFields["rateLimit"]>;
}

export interface NodeTls {
  /** Absolute paths; null without TLS. */
  readonly files: {
    readonly certificate: string;
    readonly key: string;
    readonly clientCa?: string;
  } | null;
  /** Both lists end with the addresses from `node.proxy`, which have `isProxied`. */
  readonly listen: readonly ListenAddress[];
  readonly listenHttps: readonly ListenAddress[];
  readonly httpsPath: string;
}

export interface NodeProxy {
  readonly listen: readonly ListenAddress[];
  readonly allow: readonly Prefix[];
}

export interface Machine {
  readonly hostName: string;
  readonly cpuCount: number;
}

/**
 * Decodes the section `node`. The result's `node` is null if the section does not match the schema.
 */
export function decodeNode(
  raw: unknown,
  machine: Machine,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
): { node: NodeConfig | null; faults: readonly Fault[] } {
  const shape = checkWithSchema(pickWrittenFields(raw ?? {}), raw ?? {}, ["node"], placeOf);
  if (shape.value === null) return { node: null, faults: shape.faults };
  const fields = { ...makeNodeDefaults(), ...shape.value };

  const faults: Fault[] = [];
  // All DNS listeners share this set, so an address cannot be in two of their lists.
  const usedAddresses = new Set<string>();
  const decodeAddresses = (texts: readonly string[], path: readonly (string | number)[]) =>
    decodeListen(texts, ["node", ...path], usedAddresses, placeOf, faults);
  const listen = decodeAddresses(fields.listen, ["listen"]);

  // The table has a limited number of readers. The control and transfer threads take one slot each,
  // as does the XDP program.
  const threadsMax = WORKERS_MAX - 2 - (fields.xdp.interfaces.length === 0 ? 0 : 1);
  const workersMax = threadsMax - fields.streamWorkers;
  // 0 stands for one thread on each processor.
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
    requireForce: fields.requireForce,
    stateFolder: resolvePath(fields.state),
    api: decodeApi(fields.api),
    apiAccess: decodeApiAccess(fields, resolvePath, placeOf, faults),
    tls: decodeTls(fields, decodeAddresses, resolvePath, placeOf, faults),
    proxy: decodeProxy(fields.proxy, decodeAddresses, placeOf, faults),
    udpPayloadSizeMax: fields.udpPayloadSizeMax,
    logLevel: fields.log.level,
    webhooks: decodeWebhooks(fields, resolvePath),
    dnstap: decodeDnstap(fields, resolvePath, placeOf, faults),
    otlp: decodeOtlp(fields, resolvePath),
    databases: decodeDatabases(fields, resolvePath, placeOf, faults),
    limits: decodeLimits(fields, raw, placeOf, faults),
    watch: fields.watch,
    historyMiB: fields.historyMiB,
    strategiesFolder: fields.strategies === undefined ? null : resolvePath(fields.strategies),
    ...(fields.commands !== undefined && { commandsFolder: resolvePath(fields.commands) }),
    edns: decodeEdns(fields, name, resolvePath),
    xdp: fields.xdp,
    overload: fields.overload,
    signing: decodeNodeSigning(fields, resolvePath),
    // Duplicates are rejected, because they would count twice.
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

function decodeNodeSigning(
  { signing: { secretFile, ...limits } }: NodeFields,
  resolvePath: (path: string) => string,
): NodeSigning {
  return { secretFile: secretFile === undefined ? "" : resolvePath(secretFile), ...limits };
}

/**
 * With XDP the table has a lower default and maximum size. `raw` shows whether the operator has set
 * the size.
 */
function decodeLimits(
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

function decodeEdns(
  {
    identity,
    cookies,
    extendedErrors,
    reportAgent = "",
    privateSubnetsFrom,
    rateLimit,
  }: NodeFields,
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
    ...(privateSubnetsFrom.length > 0 && { privateSubnetsFrom }),
    rateLimit,
  };
}

type AddressDecoder = (
  texts: readonly string[],
  path: readonly (string | number)[],
) => readonly ListenAddress[];

/**
 * A TLS listener needs both a certificate and a key. Their content is checked when they are opened.
 */
function decodeTls(
  { tls: fields, proxy }: NodeFields,
  decodeAddresses: AddressDecoder,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): NodeTls {
  const { certificate, key, clientCa, httpsPath } = fields;
  const decodeProxied = (key: "listenTls" | "listenHttps"): ListenAddress[] =>
    decodeAddresses(proxy[key], ["proxy", key]).map((address) => ({ ...address, isProxied: true }));
  const listen = [
    ...decodeAddresses(fields.listen, ["tls", "listen"]),
    ...decodeProxied("listenTls"),
  ];
  const listenHttps = [
    ...decodeAddresses(fields.listenHttps, ["tls", "listenHttps"]),
    ...decodeProxied("listenHttps"),
  ];

  const hasListeners = listen.length + listenHttps.length > 0;
  if (certificate === undefined || key === undefined) {
    // That is a fault only if some other option shows that TLS is wanted.
    if (hasListeners || (certificate ?? key ?? clientCa) !== undefined) {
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
  decodeAddresses: AddressDecoder,
  placeOf: PlaceOf,
  faults: Fault[],
): NodeProxy {
  const allow = fields.allow.map(parseNetwork).filter((prefix) => typeof prefix !== "string");
  const hasListeners =
    fields.listen.length + fields.listenTls.length + fields.listenHttps.length > 0;
  if (hasListeners && allow.length === 0) {
    const detail =
      "allow is missing: it must list the proxies, because a sender of PROXY headers can claim any client address";
    faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "proxy"]), detail));
  }

  return { listen: decodeAddresses(fields.listen, ["proxy", "listen"]), allow };
}

/**
 * Parses a list of addresses. One that is already in `usedAddresses` is a fault; the others are
 * added to it.
 */
function decodeListen(
  texts: readonly string[],
  path: readonly (string | number)[],
  usedAddresses: Set<string>,
  placeOf: PlaceOf,
  faults: Fault[],
): ListenAddress[] {
  const addresses: ListenAddress[] = [];
  texts.forEach((text, i) => {
    // The schema has already rejected interface names in the lists that do not allow them.
    const parsed = parseDnsListen(text);
    if (typeof parsed === "string") return;

    for (const listen of parsed) {
      const key = listenText(listen);
      // Port 0 may be repeated, because the system picks another free port each time.
      if (listen.port !== 0 && usedAddresses.has(key)) {
        const detail = `${key} is listed twice`;
        faults.push(fault("CONFIG_LISTEN", placeOf([...path, i]), detail));
        continue;
      }
      usedAddresses.add(key);
      addresses.push(listen);
    }
  });
  return addresses;
}

/**
 * Returns the schema of the options that are written. Building that of all others, only for their
 * defaults, would delay each start. An unknown key needs them all, for its suggestion.
 */
function pickWrittenFields(raw: unknown): typeof nodeFields {
  const keys = Object.keys(raw as object);
  if (!keys.every((key) => Object.hasOwn(nodeFields.shape, key))) return nodeFields;
  const mask = Object.fromEntries(keys.map((key) => [key, true]));
  return nodeFields.pick(mask as never) as typeof nodeFields;
}
