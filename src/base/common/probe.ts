// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the kinds and the settings of probes, the health checks of endpoints. They are here
 * because src/steering/resource decodes them and src/steering/health uses them, and neither folder
 * imports the other.
 */
import { probeFacts } from "./gen/probe-facts.ts";
import { type KindFacts, type SentKind, sentKinds } from "./probe-kinds.ts";

export const probeKinds = [...sentKinds, "push", "file", "command"] as const;
export type ProbeKind = (typeof probeKinds)[number];

export type OutsideKind = Exclude<ProbeKind, SentKind>;

// If the compiler reports a missing kind here, run `npm run gen`.
const FACTS: Partial<Record<ProbeKind, KindFacts>> = probeFacts satisfies Record<
  SentKind,
  KindFacts
>;

/** Undefined for a kind whose verdict comes from outside. */
export function findKindFacts(kind: ProbeKind): KindFacts | undefined {
  return FACTS[kind];
}

/**
 * Lists the kinds that the server sends and that accept this configuration key. Keys that every
 * probe has are not covered.
 */
export function listKindsWith(key: string): readonly SentKind[] {
  return sentKinds.filter((kind) => FACTS[kind]!.keys.includes(key));
}

/** Whether the verdict comes from outside, so that the server itself sends nothing. */
export function isOutside(kind: ProbeKind): kind is OutsideKind {
  return kind === "push" || kind === "file" || kind === "command";
}

/**
 * A program is named without a folder, so that a cluster's revision cannot run arbitrary programs.
 */
export const PROGRAM_NAME = /^\w[\w.+-]{0,254}$/;

/** Whether the probe speaks TLS. */
export function hasTls(kind: ProbeKind): boolean {
  return FACTS[kind]?.usesTls === true;
}

/** Whether the probe sends requests with headers. */
export function hasHeaders(kind: ProbeKind): boolean {
  return FACTS[kind]?.requests !== undefined;
}

/**
 * How many rounds in a row must pass to mark a target up (`rise`), or fail to mark it down
 * (`fall`).
 */
export interface Thresholds {
  readonly rise: number;
  readonly fall: number;
}

/**
 * The settings of a probe. An optional setting is present only if the configuration gives it. The
 * settings that the plug-in of a kind defines are in the same object, and the plug-in declares
 * their types.
 */
export interface ProbeSettings extends Thresholds {
  readonly kind: ProbeKind;
  /** 0 for ICMP. */
  readonly port: number;
  /** HTTP only, as are path and statuses. */
  readonly method: "HEAD" | "GET";
  readonly path: string;
  /** Host header or authority, and with TLS the name of the certificate; "" for the address. */
  readonly host: string;
  /** TLS: the server name and the name of the certificate, instead of `host`. */
  readonly sni?: string;
  /** `host` and `sni` also apply to endpoints that have a name. */
  readonly forceHost?: boolean;
  /** By name in lower case, sorted. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly secrets?: readonly SecretHeader[];
  /**
   * The names of the endpoints that get `secrets`, without the final dot. `*.` stands for one or
   * more labels.
   */
  readonly trustedHosts?: readonly string[];
  /** Set for a single target: the probe has secrets, but this endpoint does not get them. */
  readonly withholdsSecrets?: true;
  /** Accepted status codes, inclusive ranges. Without any, 200 to 299 at the end of redirects. */
  readonly statuses: readonly (readonly [number, number])[];
  /** Text that the answer must contain; "" for any answer. */
  readonly expect: string;
  /** TCP, TLS and UDP: octets instead of `expect`, in lower-case hex. */
  readonly expectHex?: string;
  /** TCP, TLS and UDP: the request in lower-case hex, also if it was configured as text. */
  readonly sendHex?: string;
  /** gRPC: the service to check; "" for the server as a whole. */
  readonly service: string;
  /** TLS: whether the certificate is verified. */
  readonly verify: boolean;
  /** TLS: absolute path of the certificates that may sign it; "" for those of the system. */
  readonly ca: string;
  /** A connection is closed after so many requests; 1 opens a new one each time. */
  readonly requestsPerConnection: number;
  readonly intervalMs: number;
  /** One deadline for connect and answer of each attempt. */
  readonly timeoutMs: number;
  /** `timeoutMs` is not written, and only bounds the deadline (health/time-limit.ts). */
  readonly adaptsTimeout?: true;
  /** Further attempts in the same round after a failed one. */
  readonly retries: number;
  /**
   * The file of verdicts. `written` is its path as it stands in the configuration. Unlike `path`,
   * it is the same on all servers of a cluster.
   */
  readonly file?: { readonly path: string; readonly written: string };
  /** Kind `file` only: the greatest age at which the file's verdicts still count. */
  readonly maxAgeSecs?: number;
  /** The status while there is no verdict. The default is unknown. */
  readonly otherwise?: "unknown" | "up" | "down";
  /** The name of a program in `node.commands`, and its arguments. */
  readonly command?: readonly string[];
  /** Its results are reported, and have no effect on any answer. */
  readonly observe?: boolean;
  readonly invert?: boolean;
}

/** Returns the result of a check as it counts: its opposite for a probe with `invert`. */
export function applyInversion<T extends { readonly passed: boolean; readonly reason: string }>(
  { invert }: ProbeSettings,
  result: T,
): T {
  if (!invert) return result;
  const reason = result.passed ? "the check passes, and the probe has `invert`" : result.reason;
  return { ...result, passed: !result.passed, reason };
}

/** `timeoutMs` of a probe with `adaptsTimeout`: no attempt waits longer. */
export const ADAPTIVE_TIMEOUT_MS_MAX = 2500;

/** A header whose value is in a file. Only the prober reads the value. */
export interface SecretHeader {
  /** In lower case. */
  readonly header: string;
  /** Absolute path. */
  readonly file: string;
  /** The path as it is written. Unlike `file` it is the same on all servers of a cluster. */
  readonly written: string;
  /** The file has a bearer token, and not the whole value. */
  readonly isToken?: true;
}

/** Settings of one endpoint. They replace those of each probe that has them; headers are added. */
export type EndpointProbe = Partial<
  Pick<ProbeSettings, "host" | "sni" | "path" | "headers" | "statuses">
>;

/** Which probes a pool or an endpoint has. */
export interface ProbeChoice {
  /** Ids. Those of an endpoint replace those of its pool. */
  readonly probes?: readonly string[];
  /** How many of them must be up. The default is all. */
  readonly probesUpMin?: number;
}

/**
 * Returns the probes that apply to an endpoint. The pool's `probesUpMin` applies only if the
 * endpoint uses the pool's list.
 */
export function resolveProbeChoice(
  pool: ProbeChoice,
  endpoint: ProbeChoice,
): { readonly probes: readonly string[]; readonly probesUpMin: number | undefined } {
  const { probes, probesUpMin } = endpoint;
  if (probes !== undefined) return { probes, probesUpMin };
  return { probes: pool.probes ?? [], probesUpMin: probesUpMin ?? pool.probesUpMin };
}
