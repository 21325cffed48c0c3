// SPDX-License-Identifier: Apache-2.0
/** Converts the hash `service_types` of gdnsd, which defines its health checks, to probes. */

import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { omitProbeDefaults } from "../../../steering/translate/pools.ts";
import type { Draft, Place } from "../draft.ts";
import { ImportError, note } from "../draft.ts";
import { HARMLESS, type HeldNotes } from "./effects.ts";
import { type ConvertedType, convertExtfileType, convertExtmonType, type Pace } from "./outside.ts";
import {
  expectHash,
  expectInteger,
  expectText,
  expectTexts,
  type Hash,
  type Value,
} from "./text.ts";

/** The combined effect of one or more service types on an address. */
export interface Watch {
  /** Ids of probes that have to pass. */
  readonly probes: readonly string[];
  /** Whether the address is always down. */
  readonly down: boolean;
  /**
   * The time that gdnsd needs to notice a failure, which is its upper limit for the TTL. Infinity
   * without a probe.
   */
  readonly ttlSecs: number;
}

/** Looks up the service types that a resource names, and combines them. */
export type WatchOf = (names: readonly string[], at: Place) => Watch;

/** The upper limit of a probe's `rise` and of its `fall`. */
const RISE_MAX = 100;
const TIMEOUT_MAX_MS = 60_000;
const ALWAYS_UP: Watch = { probes: [], down: false, ttlSecs: Number.POSITIVE_INFINITY };
const ALWAYS_DOWN: Watch = { ...ALWAYS_UP, down: true };

/**
 * Creates the lookup of service types. A probe is added to the draft when a resource first uses it.
 * `noteUnused` reports the other service types.
 */
export function createServiceTypeLookup(
  held: HeldNotes,
  types: Hash,
  stateFolder: string,
): { readonly watchOf: WatchOf; readonly noteUnused: (draft: Draft) => void } {
  const builtinWatches = new Map<string, Watch>([
    ["up", ALWAYS_UP],
    ["down", ALWAYS_DOWN],
    // Earlier versions of gdnsd had these two.
    ["none", ALWAYS_UP],
    ["default", ALWAYS_UP],
  ]);
  const used = new Set<string>();

  const findWatch = (name: string, at: Place): Watch => {
    const type = types.entries.get(name);
    const builtin = type === undefined ? builtinWatches.get(name) : undefined;
    if (builtin !== undefined) return builtin;
    if (type === undefined) throw new ImportError(at, `service type ${name} does not exist`);

    used.add(name);
    const what = `service type ${name}`;
    // `once` converts the type at its first use, and repeats its notes at each later use.
    return held.once(what, () =>
      convertServiceType(held.draft, name, expectHash(type, what), stateFolder),
    );
  };

  return {
    watchOf: (names, at) => {
      const watches = names.map((name) => findWatch(name, at));
      return {
        probes: [...new Set(watches.flatMap(({ probes }) => probes))],
        down: watches.some(({ down }) => down),
        ttlSecs: Math.min(...watches.map(({ ttlSecs }) => ttlSecs), Number.POSITIVE_INFINITY),
      };
    },
    noteUnused: (draft) => {
      for (const [name, { at }] of types.entries) {
        if (!used.has(name))
          note(draft, at, `service type ${name} is left out: nothing uses it`, HARMLESS);
      }
    },
  };
}

const COMMON_KEYS = ["plugin", "up_thresh", "ok_thresh", "down_thresh", "interval", "timeout"];
const KEYS_BY_PLUGIN: Readonly<Record<string, readonly string[]>> = {
  tcp_connect: ["port"],
  http_status: ["port", "url_path", "vhost", "ok_codes"],
  extfile: ["file", "direct", "def_down", "def_ttl"],
  extmon: ["cmd", "direct"],
};

/**
 * Converts one service type, and adds its probe to the draft. The plugins null and static have a
 * fixed state, and need no probe.
 */
function convertServiceType(draft: Draft, name: string, type: Hash, stateFolder: string): Watch {
  const plugin = type.entries.get("plugin");
  if (plugin === undefined) throw new ImportError(type.at, `service type ${name} has no plugin`);

  const kind = expectText(plugin, "plugin");
  if (kind === "null") return ALWAYS_DOWN;
  if (kind === "static") {
    const state = type.entries.get("state");
    return state === undefined || /^up$/i.test(expectText(state, "state"))
      ? ALWAYS_UP
      : ALWAYS_DOWN;
  }

  const keys = Object.hasOwn(KEYS_BY_PLUGIN, kind) ? KEYS_BY_PLUGIN[kind] : undefined;
  if (keys === undefined) {
    throw new ImportError(plugin.at, `service type ${name}: there is no plugin ${kind}`);
  }
  for (const [key, { at }] of type.entries) {
    if (COMMON_KEYS.includes(key) || keys.includes(key)) continue;
    note(draft, at, `service type ${name}: ${key} is not mapped`, HARMLESS);
  }

  const id = chooseFreeId(name, draft.steering.probes);
  const service = { draft, name, type, pace: readPace(draft, name, type) };
  const convert = (): ConvertedType => {
    // extfile reads states from a file, and extmon runs a command (outside.ts).
    if (kind === "extfile") return convertExtfileType(service, stateFolder);
    if (kind === "extmon") return convertExtmonType(service);
    return { probe: { ...readProbeRequest(kind, name, type), ...service.pace } };
  };

  const { interval, fall } = readThresholds(type);
  // Unless the plugin gives a TTL, it is the time that `fall` failed checks take.
  const { probe, ttlSecs = interval * fall } = convert();
  draft.steering.probes.set(id, omitProbeDefaults(probe));
  return { probes: [id], down: false, ttlSecs };
}

/**
 * Reads `interval` in seconds, and the numbers of checks that bring an address up (`rise`) and take
 * it down (`fall`). The last arguments are gdnsd's defaults.
 */
function readThresholds({ entries }: Hash) {
  const count = (key: string, otherwise: number) =>
    expectInteger(entries.get(key), key, [1, 65_535], otherwise);
  return {
    interval: expectInteger(entries.get("interval"), "interval", [1, 255], 10),
    rise: count("up_thresh", 20),
    fall: count("down_thresh", 10),
  };
}

/** Reads the timing and the thresholds of a probe, cut to our limits. */
function readPace(draft: Draft, name: string, type: Hash): Pace {
  const { interval, rise, fall } = readThresholds(type);
  const timeout = expectInteger(type.entries.get("timeout"), "timeout", [1, 255], interval / 2);

  const okThreshold = type.entries.get("ok_thresh");
  if (okThreshold !== undefined) {
    const text = "ok_thresh is not mapped: only failures in a row take an endpoint out of service";
    note(draft, okThreshold.at, `service type ${name}: ${text}`);
  }

  for (const key of ["up_thresh", "down_thresh"]) {
    const value = type.entries.get(key);
    if (value === undefined || expectInteger(value, key, [1, 65_535], 0) <= RISE_MAX) continue;
    note(draft, value.at, `service type ${name}: ${key} is lowered to ${RISE_MAX}, the maximum`);
  }

  return {
    intervalMs: interval * 1000,
    timeoutMs: Math.min(timeout * 1000, TIMEOUT_MAX_MS),
    retries: 0,
    rise: Math.min(rise, RISE_MAX),
    fall: Math.min(fall, RISE_MAX),
  };
}

/** Returns the fields of a TCP or HTTP probe, without its timing. */
function readProbeRequest(kind: string, name: string, { at, entries }: Hash): object {
  const port = entries.get("port");
  if (kind === "tcp_connect") {
    if (port === undefined) throw new ImportError(at, `service type ${name} has no port`);
    return { kind: "tcp", port: portOf(port) };
  }

  const readText = (key: string): string | undefined => {
    const value = entries.get(key);
    return value === undefined ? undefined : expectText(value, key);
  };
  const codes = entries.get("ok_codes");
  const host = readText("vhost");
  return {
    kind: "http",
    port: port === undefined ? 80 : portOf(port),
    method: "GET",
    path: readText("url_path") ?? "/",
    ...(host === undefined ? {} : { host }),
    statuses: codes === undefined ? [200] : readStatuses(codes, name),
  };
}

const portOf = (value: Value): number => expectInteger(value, "port", [1, 65_535], 0);

function readStatuses(codes: Value, name: string): readonly number[] {
  const statuses = expectTexts(codes, "ok_codes").map(Number);
  if (statuses.length > 0 && statuses.every((status) => status >= 100 && status <= 599))
    return statuses;
  throw new ImportError(codes.at, `service type ${name}: ok_codes must be codes from 100 to 599`);
}
