// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the options of the `node` section that the kernels (the code that answers queries) need
 * into the settings in shared memory: cookies, rate limits, and the identity of the server.
 *
 * The main thread does this before the first reader starts, and the control thread whenever a
 * configuration comes into force. Both use the same random secret, so cookies stay valid after a
 * restart of the control thread.
 *
 * Invariants
 *   N1  Secrets are read here and written only into the settings, never into a message.
 *   N2  If a file with secrets cannot be read, the present secrets stay in force.
 */

import { createHash, randomBytes } from "node:crypto";
import { reasonOf } from "../../base/common/reason.ts";
import { createFilter, type SortedList } from "../../base/common/sorted-list.ts";
import { COOKIE_SECRET_SIZE, IDENTITY_SIZE_MAX } from "../../base/layout/limits.ts";
import {
  identityMarks,
  limitModes,
  requestActions,
  settingsFlags,
} from "../../base/layout/settings.ts";
import { version } from "../../base/system/version.ts";
import { lowerName, nameFromText } from "../../dns/protocol/names.ts";
import {
  type LimitValues,
  readCookieSecretsInForce,
  type SettingsValues,
  settingsOff,
  writeSettings,
} from "../../runtime/dataplane/settings.ts";
import type { OtlpSettings } from "../../runtime/telemetry/otlp.ts";
import type { EdnsConfig, NodeConfig } from "../../state/config/node.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { cookieSecrets } from "../reload/keyring.ts";

export interface NodeSettings {
  /**
   * Writes the settings of a configuration. Returns a warning if the cookie secrets cannot be read,
   * or else null. Without `zones`, it assumes that there are all kinds.
   */
  apply(node: Pick<NodeConfig, "edns" | "limits">, zones?: ZoneKinds): string | null;
}

/** Whether there are zones whose queries the table alone cannot answer. */
export interface ZoneKinds {
  readonly secondary: boolean;
  readonly forwarded: boolean;
  /** Private, and with clients that may transfer it. */
  readonly privateSent: boolean;
}

/**
 * Returns a function that finds the kinds of zones. It works incrementally, so use it for
 * successive configurations.
 */
export function createZoneKinds(): (zones: SortedList<Zone>) => ZoneKinds {
  const secondary = createFilter<Zone>(apexOf, ({ transfer }) => transfer.primaries.length > 0);
  const forwarded = createFilter<Zone>(apexOf, ({ forward }) => forward !== undefined);
  const privateSent = createFilter<Zone>(
    apexOf,
    ({ transfer }) => transfer.allowTransfer.length > 0 && findQueryRules(transfer) !== undefined,
  );
  return (zones) => ({
    secondary: secondary(zones).size > 0,
    forwarded: forwarded(zones).size > 0,
    privateSent: privateSent(zones).size > 0,
  });
}

/** Creates a random cookie secret, for a process whose configuration names none. */
export function createRandomCookieSecret(): Uint8Array {
  return new Uint8Array(randomBytes(COOKIE_SECRET_SIZE));
}

/**
 * `words` is the shared memory of the settings. `randomSecret` is the cookie secret while none is
 * configured.
 */
export function createNodeSettings(words: Int32Array, randomSecret: Uint8Array): NodeSettings {
  // Another thread may have written the secrets of a file that this one cannot read (N2).
  const written = readCookieSecretsInForce(words);
  let inForce: readonly Uint8Array[] = written.length > 0 ? written : [randomSecret];
  const keys = deriveHashKeys(randomSecret);
  return {
    apply(node, zones = { secondary: true, forwarded: true, privateSent: true }) {
      let refusal: string | null = null;
      try {
        inForce = readCookieSecrets(node.edns.cookies, randomSecret);
      } catch (error) {
        refusal = `the cookie secrets are unchanged: ${reasonOf(error)}`;
      }
      const secrets = node.edns.cookies.enabled ? inForce : [];
      writeSettings(words, buildSettings(node, zones, secrets, keys));
      return refusal;
    },
  };
}

/** Takes the secrets of the configuration, or else those of its file, or else the random one. */
function readCookieSecrets(
  cookies: EdnsConfig["cookies"],
  randomSecret: Uint8Array,
): readonly Uint8Array[] {
  const { secrets, secretFile } = cookies;
  if (secrets.length > 0) return secrets.map(octetsFromHex);
  return secretFile === "" ? [randomSecret] : cookieSecrets(cookies).map(octetsFromHex);
}

const octetsFromHex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "hex"));

function buildSettings(
  { edns, limits }: Pick<NodeConfig, "edns" | "limits">,
  zones: ZoneKinds,
  cookieSecrets: readonly Uint8Array[],
  keys: readonly [number, number],
): SettingsValues {
  // With SLOW_EXPIRE, queries with the EXPIRE option take the slow path, because the table lacks
  // the remaining lifetime of a secondary zone. With SLOW_PRIVATE_SOA, so do queries for the SOA of
  // a private zone, because the table does not list the secondaries that may ask for it.
  const { DEMAND_COOKIE, EXTENDED_ERRORS, SLOW_EXPIRE, SLOW_PRIVATE_SOA, FORWARD } = settingsFlags;
  const agent = edns.reportAgent === "" ? null : nameFromText(edns.reportAgent);
  return {
    ...settingsOff,
    flags:
      (edns.cookies.demand ? DEMAND_COOKIE : 0) |
      (edns.extendedErrors ? EXTENDED_ERRORS : 0) |
      (zones.secondary ? SLOW_EXPIRE : 0) |
      (zones.privateSent ? SLOW_PRIVATE_SOA : 0) |
      (zones.forwarded ? FORWARD : 0),
    /** The EDNS TCP keepalive option counts in units of 100 ms (RFC 7828 §3.1). */
    keepaliveUnits: limits.tcpIdleSecs * 10,
    cookieSecrets,
    nsid: encodeIdentity(edns.nsid),
    serverId: encodeIdentity(edns.serverId),
    version: encodeIdentity(edns.version),
    ...(agent === null ? {} : { agent: lowerName(agent) }),
    privateSubnetsFrom: edns.privateSubnetsFrom ?? [],
    limits: buildRateLimits(edns.rateLimit, keys),
  };
}

const MODES = { off: limitModes.OFF, "dry-run": limitModes.DRY, on: limitModes.ON } as const;
const ACTIONS = {
  truncate: requestActions.TRUNCATE,
  refuse: requestActions.REFUSE,
  servfail: requestActions.SERVFAIL,
} as const;

function buildRateLimits(
  { mode, requestMode, requestAction, streamMode, ...rest }: EdnsConfig["rateLimit"],
  keys: readonly [number, number],
): LimitValues {
  return {
    ...rest,
    keys,
    answerMode: MODES[mode],
    requestMode: MODES[requestMode],
    streamMode: MODES[streamMode],
    requestAction: ACTIONS[requestAction],
  };
}

/**
 * Derives the keys of the rate limiter's hash from the random secret of the process, so that a
 * reload keeps them.
 */
function deriveHashKeys(randomSecret: Uint8Array): readonly [number, number] {
  const digest = createHash("sha256").update("rate limits").update(randomSecret).digest();
  return [digest.readUInt32LE(0), digest.readUInt32LE(4)];
}

/**
 * The placeholders in an identity, and the octets that mark them. Each kernel fills them in. Text
 * never contains these octets.
 */
const MARKS = {
  "{worker}": String.fromCharCode(identityMarks.WORKER),
  "{revision}": String.fromCharCode(identityMarks.REVISION),
} as const;

/**
 * Encodes an identity, such as the NSID. It is truncated, because a host name may be longer than a
 * configured identity may be.
 */
function encodeIdentity(text: string): Uint8Array {
  const marked = text.replace(
    /\{(worker|revision)\}/g,
    (placeholder) => MARKS[placeholder as keyof typeof MARKS],
  );
  return new TextEncoder().encode(marked).slice(0, IDENTITY_SIZE_MAX);
}

export function buildOtlpSettings({
  otlp = null,
  name,
  logLevel,
}: Pick<NodeConfig, "otlp" | "name" | "logLevel">): OtlpSettings | null {
  return otlp && { ...otlp, logLevel, source: { instance: name, version } };
}
