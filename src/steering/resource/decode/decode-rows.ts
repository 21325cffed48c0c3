// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes one pool or policy of the configuration, after the schema has checked its shape.
 * Short forms are expanded, and addresses and names get their canonical form.
 *
 * Errors that concern two keys of one resource are found here, because later it is no longer known
 * which keys were written.
 */

import { addressText } from "../../../base/common/address.ts";
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { parseAddress } from "../../geo/prefix.ts";
import { absoluteHost } from "../host.ts";
import { listSchemaKeys } from "../issues.ts";
import { parseMoment } from "../moment.ts";
import { type Path, type PlaceOf, valueAt } from "../place.ts";
import { decodeRecords } from "../records.ts";
import {
  type EndpointFields,
  type PolicyFields,
  type PoolFields,
  policyFields,
} from "../schema/schema.ts";
import { decodeSteps } from "../schema/schema-shares.ts";
import { hasMistypedKey } from "../suggest.ts";
import type {
  Endpoint,
  EndpointRecords,
  GeoMatch,
  Period,
  Policy,
  Pool,
  Weekly,
} from "../types.ts";
import { parseWeekly } from "../weekly.ts";
import { decodeEndpointProbe } from "./decode-probes.ts";

const DAY_MS = 86_400_000;

export interface RowContext {
  /** The document as written, to tell a written key from a default. */
  readonly raw: Readonly<Record<string, unknown>>;
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  /** The database file that `country: default` selects. */
  readonly defaultCountryFile: string;
  /** The absolute path of the folder for learned data. */
  readonly learnedFolder: string;
  /** Id of the only map; "" if there are none or several. */
  readonly soleMap: string;
  /** Findings are added here. */
  readonly faults: Fault[];
}

/** `popRecords` has the records that endpoints inherit from their POP, by POP id. */
export function decodePool(
  id: string,
  fields: PoolFields,
  popRecords: ReadonlyMap<string, readonly EndpointRecords[]>,
  context: Pick<RowContext, "placeOf" | "faults">,
): Pool {
  const { placeOf, faults } = context;
  const endpoints = Object.keys(fields.endpoints)
    .sort(compareByCodeUnits)
    .map((name) => {
      const row = fields.endpoints[name]!;
      const path = ["pools", id, "endpoints", name];
      const ownRecords = decodeRecords(row.records ?? {}, [...path, "records"], placeOf, faults);
      const endpoint = decodeEndpoint(
        name,
        row,
        mergePopRecords(ownRecords, popRecords.get(row.pop) ?? []),
      );
      return Object.assign(endpoint, decodeEndpointProbe(row, path, context));
    });

  const { endpoints: _endpoints, load = null, active, discover, ...plain } = fields;
  const pool = { id, ...plain, endpoints, load, ...decodeActivePeriod(active) };
  if (discover === undefined) return pool;

  // Endpoints that discovery adds later need the records of their POP too, so the pool keeps them.
  const recordsByPop = [...popRecords].flatMap(([pop, records]) =>
    records.length > 0 ? { pop, records } : [],
  );
  return {
    ...pool,
    discover: [...new Set([discover].flat())],
    ...(recordsByPop.length > 0 && { popRecords: recordsByPop }),
  };
}

/**
 * Decodes `active`, the period in which a resource is in service. Returns an empty object without
 * it.
 */
export function decodeActivePeriod(active: PoolFields["active"]): { readonly active?: Period } {
  if (active === undefined) return {};
  const { weekly, except = [], timeZone = "UTC" } = active;
  const parseMs = (text: string | undefined) =>
    text === undefined ? null : parseMoment(text, timeZone);
  const period = { fromMs: parseMs(active.from), untilMs: parseMs(active.until) };
  if (weekly === undefined) return { active: period };

  // The schema has already accepted these texts, so parsing cannot fail.
  const spans = [weekly].flat().flatMap((text) => parseWeekly(text) as Weekly["spans"]);
  // Days since 1970-01-01.
  const days = [except].flat().map((text) => parseMoment(text)! / DAY_MS);
  const exceptions = days.length === 0 ? {} : { except: days };
  return { active: { ...period, weekly: { timeZone, spans, ...exceptions } } };
}

/** An endpoint's own records, and those of its POP for the types of which it has none. */
function mergePopRecords(
  ownRecords: readonly EndpointRecords[],
  popRecords: readonly EndpointRecords[],
): readonly EndpointRecords[] {
  if (popRecords.length === 0) return ownRecords;
  const inherited = popRecords.filter(({ type }) =>
    ownRecords.every((records) => records.type !== type),
  );
  return [...ownRecords, ...inherited].sort((a, b) => compareByCodeUnits(a.type, b.type));
}

function decodeEndpoint(
  id: string,
  fields: EndpointFields,
  records: readonly EndpointRecords[],
): Endpoint {
  return {
    id,
    pop: fields.pop,
    v4: canonicalAddress(fields.v4),
    v6: canonicalAddress(fields.v6),
    target: fields.target === undefined ? null : canonicalName(fields.target),
    ...(fields.host === undefined ? {} : { host: absoluteHost(fields.host)! }),
    ...(records.length === 0 ? {} : { records }),
    weight: fields.weight,
    capacity: fields.capacity,
    ...(fields.capacities && { capacities: fields.capacities }),
    probeAddress: canonicalAddress(fields.probeAddress),
    probePort: fields.probePort,
    loadPort: fields.loadPort,
    ...decodeActivePeriod(fields.active),
    drain: fields.drain,
  };
}

/** The scorer and the allocator of each preset. */
const PRESETS = {
  nearest: { scorer: "distance", allocator: "water-fill" },
  fastest: { scorer: "rtt", allocator: "water-fill" },
  spread: { scorer: "geo-latency-inverse", allocator: "wrr" },
  "least-loaded": { scorer: "health-latency", allocator: "wrr-least-loaded" },
  wrr: { scorer: "health-latency", allocator: "wrr" },
  "top3-rotate": { scorer: "rtt", allocator: "top3-rotate" },
} as const satisfies Record<
  NonNullable<PolicyFields["preset"]>,
  Required<Pick<Policy, "scorer" | "allocator">>
>;

export function decodePolicy(id: string, fields: PolicyFields, context: RowContext): Policy {
  const path = ["policies", id];
  if (fields.map === undefined && context.soleMap === "") {
    const detail = `policies.${id}.map is missing; it may be left out only if there is exactly one map`;
    context.faults.push(fault("CONFIG_KEY_MISSING", context.placeOf(path, "key"), detail));
  }

  const { map: _map, match: _match, pool: _pool, pools: _pools, sticky, ...rest } = fields;
  const { preset, learn = "off", shares: _shares, overflow: _overflow, ...plain } = rest;
  // Later entries win: `learn: on` implies the preset `fastest`, a written preset overrides that,
  // and a written scorer or allocator overrides both.
  return {
    id,
    ...(learn === "on" && PRESETS.fastest),
    ...(learn !== "off" && { learn }),
    ...(preset === undefined ? {} : PRESETS[preset]),
    ...plain,
    map: fields.map ?? context.soleMap,
    match: decodeMatch(id, fields, context),
    stickyV4Bits: sticky.v4,
    stickyV6Bits: sticky.v6,
  };
}

const SHORT_KEYS = ["pool", "pools", "shares"] as const;
const MATCH_KEYS = ["match", ...SHORT_KEYS];

/**
 * Returns the rows sorted by location. `pool`, `pools` and `shares` are short forms of the row
 * `default`.
 */
function decodeMatch(id: string, fields: PolicyFields, context: RowContext): GeoMatch[] {
  const path = ["policies", id];
  const rows = Object.entries(fields.match ?? {}).map(([location, steps]) =>
    decodeSteps(location, steps),
  );
  // `Default`, or a mistyped key such as `Pool`, has a fault of its own, and is not also reported
  // as missing.
  const hasDefault = rows.some((row) => row.location.toLowerCase() === "default");
  const isMistyped = hasMistypedKey(
    valueAt(context.raw, path),
    MATCH_KEYS,
    listSchemaKeys(policyFields),
  );
  // The first two short forms that are written. At most one is allowed.
  const [key, secondKey] = SHORT_KEYS.filter((shortKey) => fields[shortKey] !== undefined);
  const { overflow = [] } = fields;

  if (fields.overflow !== undefined && fields.shares === undefined) {
    const detail =
      "`overflow` can be used only with `shares`; without shares, put the overflow pools at the end of the list of pools";
    addFault(context, "CONFIG_KEY_MISSING", [...path, "overflow"], detail);
  }

  if (secondKey !== undefined) {
    const detail = `give either ${key} or ${secondKey}, not both`;
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, secondKey], detail);
  } else if (key !== undefined && hasDefault) {
    const detail = `give either ${key} or match.default, not both`;
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, key], detail);
  } else if (key !== undefined) {
    rows.push(decodeSteps("default", [fields[key]!, overflow].flat()));
  } else if (!hasDefault && !isMistyped) {
    const place = context.placeOf(fields.match === undefined ? path : [...path, "match"], "key");
    const detail = `policy ${id} has no default in match`;
    context.faults.push(fault("CONFIG_POLICY_NO_DEFAULT", place, detail));
  }

  return rows.sort((a, b) => compareByCodeUnits(a.location, b.location));
}

/** RFC 5952 for IPv6, so that equal addresses are equal texts. */
function canonicalAddress(text: string | undefined): string | null {
  const address = text === undefined ? null : parseAddress(text);
  return address === null ? null : addressText(address.octets);
}

/** Returns the name in lower case and absolute, with its final dot, escaped as in a zone file. */
export function canonicalName(text: string): string {
  const name = nameFromText(text);
  return name === null ? text : nameToText(lowerName(name));
}

/** Compares by code units. Unlike the order of a locale, that is the same on every machine. */
export function compareByCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function addFault(context: RowContext, key: FaultKey, path: Path, detail: string): void {
  context.faults.push(fault(key, context.placeOf(path), detail));
}
