// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the node's settings into shared memory, from which the threads that answer queries read
 * them (src/serving/answer/settings.ts). A sequence lock keeps them from seeing half a change.
 *
 * Invariants
 *   S1  One writer at a time: the main thread before any reader is started, then the control thread.
 *   S2  The sequence is odd from before the first changed word until after the last one. It goes up
 *       with every change and is never set back.
 */
import { assert } from "../../base/common/assert.ts";
import * as at from "../../base/layout/gen/settings.ts";
import {
  COOKIE_SECRET_SIZE,
  COOKIE_SECRETS_MAX,
  IDENTITY_SIZE_MAX,
  LIMIT_ALLOW_MAX,
  LIMIT_WINDOW_MICROS_MAX,
  NAME_SIZE_MAX,
} from "../../base/layout/limits.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";

/** The settings of a node that its kernels need. Empty octets turn an option off. */
export interface SettingsValues {
  /** Bits of `settingsFlags`. */
  readonly flags: number;
  /** The idle timeout for the EDNS option tcp-keepalive, in units of 100 ms (RFC 7828). */
  readonly keepaliveUnits: number;
  /** Each has COOKIE_SECRET_SIZE octets. New cookies are made with the first. */
  readonly cookieSecrets: readonly Uint8Array[];
  readonly nsid: Uint8Array;
  readonly serverId: Uint8Array;
  readonly version: Uint8Array;
  /** The agent domain for error reports (RFC 9567), in wire format and lower case. */
  readonly agent: Uint8Array;
  /** The public resolvers that may send private client subnets, as prefixes in text form. */
  readonly privateSubnetsFrom: readonly string[];
  readonly limits: LimitValues;
}

const SEQUENCE_WORD = at.SETTINGS_SEQUENCE >> 2;
const STALE_WORD = at.SETTINGS_STALE_SINCE_SECS >> 2;

/**
 * Rate limits of three kinds: on answers (response rate limiting), on requests by client address
 * and network, and on the processor time that a client's connections use (`stream`). Each mode is
 * one of `limitModes`, where 0 is off. The action is one of `requestActions`.
 */
export interface LimitValues {
  readonly answerMode: number;
  readonly answersPerSecond: number;
  /** The size of a burst. */
  readonly answersAtOnce: number;
  /** To one network; 0 for no limit. No mode applies to it. */
  readonly largeAnswersPerSecond: number;
  /** 0..255: each nth answer over the limit is truncated; 0 drops all. */
  readonly slip: number;
  readonly requestMode: number;
  readonly requestAction: number;
  /** Per second, as is `requestsPerNetwork`. */
  readonly requestsPerAddress: number;
  readonly requestsPerNetwork: number;
  readonly streamMode: number;
  readonly streamMicrosPerSecond: number;
  /** The size of a burst, in microseconds of processor time. */
  readonly streamMicrosAtOnce: number;
  /**
   * The networks that are exempt from limits, as prefixes in text form. At most LIMIT_ALLOW_MAX.
   */
  readonly allow: readonly string[];
  /** Two random words of this process, the keys of the limiter's hash. */
  readonly keys: readonly [number, number];
}

/** No limits. */
export const limitsOff: LimitValues = {
  answerMode: 0,
  answersPerSecond: 50,
  answersAtOnce: 125,
  largeAnswersPerSecond: 0,
  slip: 1,
  requestMode: 0,
  requestAction: 0,
  requestsPerAddress: 5,
  requestsPerNetwork: 50,
  streamMode: 0,
  streamMicrosPerSecond: 5000,
  streamMicrosAtOnce: 50_000,
  allow: [],
  keys: [0, 0],
};

const NONE = new Uint8Array(0);

/** Everything off. */
export const settingsOff: SettingsValues = {
  flags: 0,
  keepaliveUnits: 0,
  cookieSecrets: [],
  nsid: NONE,
  serverId: NONE,
  version: NONE,
  agent: NONE,
  privateSubnetsFrom: [],
  limits: limitsOff,
};

/** Puts `values` in force. Each kernel applies them from its next batch on. */
export function writeSettings(words: Int32Array, values: SettingsValues): void {
  const block = encodeSettings(values);
  changeSettings(words, () => {
    // Word 0 is the sequence, which `changeSettings` writes.
    for (let i = 1; i < block.length; i += 1) {
      if (i !== STALE_WORD) Atomics.store(words, i, block[i]!);
    }
  });
}

/** Returns copies of the cookie secrets in force. Only the writer may call it, since it takes no lock. */
export function readCookieSecretsInForce(words: Int32Array): Uint8Array[] {
  const octets = new Uint8Array(words.buffer, words.byteOffset, at.SETTINGS_SIZE);
  return Array.from({ length: octets[at.SETTINGS_COOKIE_SECRET_COUNT]! }, (_, i) => {
    const start = at.SETTINGS_COOKIE_SECRETS + i * COOKIE_SECRET_SIZE;
    return octets.slice(start, start + COOKIE_SECRET_SIZE);
  });
}

/**
 * Records since when the table is stale, or 0 if it is current. `writeSettings` leaves this word
 * alone.
 */
export function writeStale(words: Int32Array, staleSinceSecs: number): void {
  if (words[STALE_WORD] === (staleSinceSecs | 0)) return;
  changeSettings(words, () => Atomics.store(words, STALE_WORD, staleSinceSecs | 0));
}

/** Runs `write` under the sequence lock, so that no kernel sees half of the change. */
export function changeSettings(words: Int32Array, write: () => void): void {
  // The sequence is already odd if a writer died. Its partial change is overwritten.
  const oddSequence = words[SEQUENCE_WORD]! | 1;
  Atomics.store(words, SEQUENCE_WORD, oddSequence);
  write();
  Atomics.store(words, SEQUENCE_WORD, (oddSequence + 1) | 0);
}

function encodeSettings(values: SettingsValues): Int32Array {
  const { cookieSecrets, nsid, serverId, version, agent } = values;
  assert(cookieSecrets.length <= COOKIE_SECRETS_MAX, "cookie secrets have places");

  const octets = new Uint8Array(at.SETTINGS_SIZE);
  const view = new DataView(octets.buffer);
  view.setUint32(at.SETTINGS_FLAGS, values.flags, true);
  view.setUint16(at.SETTINGS_KEEPALIVE_UNITS, values.keepaliveUnits, true);
  view.setUint8(at.SETTINGS_COOKIE_SECRET_COUNT, cookieSecrets.length);

  cookieSecrets.forEach((secret, i) => {
    assert(secret.length === COOKIE_SECRET_SIZE, "a cookie secret is a SipHash key");
    octets.set(secret, at.SETTINGS_COOKIE_SECRETS + i * COOKIE_SECRET_SIZE);
  });

  const putOctets = (value: Uint8Array, sizeAt: number, offset: number, max: number): void => {
    assert(value.length <= max, "a setting fits its place");
    octets[sizeAt] = value.length;
    octets.set(value, offset);
  };
  putOctets(nsid, at.SETTINGS_NSID_SIZE, at.SETTINGS_NSID, IDENTITY_SIZE_MAX);
  putOctets(serverId, at.SETTINGS_SERVER_ID_SIZE, at.SETTINGS_SERVER_ID, IDENTITY_SIZE_MAX);
  putOctets(version, at.SETTINGS_VERSION_SIZE, at.SETTINGS_VERSION, IDENTITY_SIZE_MAX);
  putOctets(agent, at.SETTINGS_AGENT_SIZE, at.SETTINGS_AGENT, NAME_SIZE_MAX);

  putNetworks(octets, at.SETTINGS_RESOLVER_COUNT, at.SETTINGS_RESOLVERS, values.privateSubnetsFrom);
  putLimits(octets, view, values.limits);
  return new Int32Array(octets.buffer);
}

function putLimits(octets: Uint8Array, view: DataView, limits: LimitValues): void {
  // Limits that are off stay zero (layout/settings.ts T1).
  const largeRate = limits.largeAnswersPerSecond;
  if ((limits.answerMode | limits.requestMode | limits.streamMode | largeRate) === 0) return;

  // A kernel takes a rate as the interval between two events, and a burst as a window of time. For
  // example, 50 per second with 125 at once is an interval of 20 ms and a window of 2.5 s.
  const rateToIntervalMicros = (rate: number): number => Math.max(1, Math.round(1e6 / rate));
  const interval = rateToIntervalMicros(limits.answersPerSecond);
  const window = Math.min(limits.answersAtOnce * interval, LIMIT_WINDOW_MICROS_MAX);
  view.setUint32(at.SETTINGS_LIMIT_KEY0, limits.keys[0] >>> 0, true);
  view.setUint32(at.SETTINGS_LIMIT_KEY1, limits.keys[1] >>> 0, true);
  view.setUint32(at.SETTINGS_ANSWER_INTERVAL_MICROS, interval, true);
  view.setUint32(at.SETTINGS_ANSWER_WINDOW_MICROS, window, true);
  if (largeRate !== 0)
    view.setUint32(at.SETTINGS_LARGE_INTERVAL_MICROS, rateToIntervalMicros(largeRate), true);
  view.setUint32(
    at.SETTINGS_ADDRESS_INTERVAL_MICROS,
    rateToIntervalMicros(limits.requestsPerAddress),
    true,
  );
  view.setUint32(
    at.SETTINGS_NETWORK_INTERVAL_MICROS,
    rateToIntervalMicros(limits.requestsPerNetwork),
    true,
  );
  // Allow a second's worth at once, because resolvers send in bursts.
  view.setUint32(at.SETTINGS_REQUEST_WINDOW_MICROS, 1_000_000, true);

  const rate = limits.streamMicrosPerSecond;
  // The time in which a client earns a whole burst of processor time.
  const streamWindow = Math.round((limits.streamMicrosAtOnce * 1e6) / rate);
  view.setUint32(at.SETTINGS_STREAM_MICROS_PER_SECOND, rate, true);
  view.setUint32(
    at.SETTINGS_STREAM_WINDOW_MICROS,
    Math.min(streamWindow, LIMIT_WINDOW_MICROS_MAX),
    true,
  );

  octets[at.SETTINGS_STREAM_MODE] = limits.streamMode;
  octets[at.SETTINGS_ANSWER_MODE] = limits.answerMode;
  octets[at.SETTINGS_SLIP] = limits.slip;
  octets[at.SETTINGS_REQUEST_MODE] = limits.requestMode;
  octets[at.SETTINGS_REQUEST_ACTION] = limits.requestAction;
  putNetworks(octets, at.SETTINGS_ALLOW_COUNT, at.SETTINGS_ALLOW, limits.allow);
}

function putNetworks(
  octets: Uint8Array,
  countAt: number,
  rowsAt: number,
  networks: readonly string[],
): void {
  assert(networks.length <= LIMIT_ALLOW_MAX, "the networks of a list have places");
  octets[countAt] = networks.length;
  networks.forEach((text, i) => {
    const prefix = parsePrefix(text);
    assert(typeof prefix !== "string", "a network of the configuration was checked");
    const row = rowsAt + i * at.ALLOW_ROW_SIZE;
    octets.set(prefix.octets, row + at.ALLOW_ROW_ADDRESS);
    octets[row + at.ALLOW_ROW_FAMILY] = prefix.family;
    octets[row + at.ALLOW_ROW_BITS] = prefix.length;
  });
}
