// SPDX-License-Identifier: Apache-2.0
/** Makes endpoints of the targets of a source: their ids, and POP, weight and capacity from labels. */
import { hashText, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { WEIGHT_MAX } from "../../base/layout/limits.ts";
import { resourceOf } from "../resource/changes.ts";
import type { Endpoint, Pop } from "../resource/types.ts";
import type { DiscoverySource } from "../resource/types-sources.ts";
import { hasEndpoint, phaseOf } from "./phases.ts";
import type { Found, Target } from "./types.ts";

export interface Members {
  readonly endpoints: readonly Endpoint[];
  /** One line for each target that has no endpoint because of its labels. */
  readonly leftOut: readonly string[];
  /** Number of targets that have none because they are starting or gone. */
  readonly idle: number;
}

const ID_SIZE_MAX = 100;
const CAPACITY_MAX = 1e12;
const SHOWN_SIZE_MAX = 64;

/** `eu:cache-7`. No written id has a colon. An id that had to be changed gets a hash of the original. */
export function memberId(source: string, target: string): string {
  const safe = target.replace(/[^\w.:-]/g, "_").slice(0, ID_SIZE_MAX);
  if (safe === target) return `${plainId(source)}:${target}`;
  const hash = mixHash(hashText(NAME_HASH_ROOT, target)) >>> 0;
  return `${plainId(source)}:${safe}-${hash.toString(36)}`;
}

/** A target without the label of `identity` keeps its own id. */
export function endpointIdOf({ id, identity }: DiscoverySource, target: Target): string {
  const { v4, v6, host, labels = {} } = target;
  const own =
    identity === "address"
      ? (v4 ?? v6 ?? host?.slice(0, -1))
      : identity && entryOf(labels, identity);
  return memberId(id, own || target.id);
}

const made = new WeakMap<DiscoverySource, WeakMap<Target, Endpoint | string>>();

/** An unchanged target gives the same object. */
export function membersOf(source: DiscoverySource, found: Found, pops: readonly Pop[]): Members {
  const known = made.get(source) ?? new WeakMap<Target, Endpoint | string>();
  made.set(source, known);
  const popIds = new Set(pops.map(({ id }) => id));
  const endpoints: Endpoint[] = [];
  const leftOut: string[] = [];
  let idle = 0;
  for (const target of found.targets.values()) {
    if (!hasEndpoint(target)) {
      idle += 1;
      continue;
    }
    let member = known.get(target);
    if (member === undefined) known.set(target, (member = memberOf(source, target)));
    if (typeof member === "string") leftOut.push(`${memberId(source.id, target.id)}: ${member}`);
    else if (popIds.has(member.pop)) endpoints.push(member);
    else leftOut.push(`${member.id}: there is no POP ${shown(member.pop)}`);
  }
  return { endpoints, leftOut, idle };
}

export function hasMember(source: DiscoverySource, target: Target, pops: readonly Pop[]): boolean {
  const member = memberOf(source, target);
  return typeof member !== "string" && resourceOf(pops, member.pop) !== undefined;
}

/** A text if it has none. */
function memberOf(source: DiscoverySource, target: Target): Endpoint | string {
  const { labels, pops } = source;
  const label = (name: string): string | undefined =>
    entryOf(target.labels ?? {}, name) || undefined;
  const place = label(labels.pop);
  const pop = place === undefined ? source.pop : (entryOf(pops, place) ?? place);
  if (pop === null) return `it has no label ${labels.pop}, and the source has no pop`;
  const usual = Math.min(WEIGHT_MAX, source.weight * (target.weightFactor ?? 1));
  const weight = numberOf(label(labels.weight), usual);
  if (!Number.isInteger(weight) || weight > WEIGHT_MAX) {
    return `the weight ${shown(label(labels.weight)!)} is not an integer from 0 to ${WEIGHT_MAX}`;
  }
  const capacity = numberOf(label(labels.capacity), source.capacity);
  if (!(capacity <= CAPACITY_MAX)) {
    return `the capacity ${shown(label(labels.capacity)!)} is not a number from 0 to ${CAPACITY_MAX}`;
  }
  const phase = phaseOf(target);
  return {
    id: endpointIdOf(source, target),
    pop,
    v4: target.v4 ?? null,
    v6: target.v6 ?? null,
    target: null,
    ...(target.host !== undefined && { host: target.host }),
    from: { source: plainId(source.id), sinceMs: target.sinceMs ?? 0 },
    weight,
    capacity,
    probeAddress: null,
    probePort: source.probeTargetPort ? (target.port ?? 0) : 0,
    loadPort: 0,
    drain: phase !== "ready",
    ...(target.isHeld && { isHeld: true }),
    ...((phase === "leaving" || phase === "failing") && { phase }),
  };
}

const entryOf = (table: Readonly<Record<string, string>>, key: string): string | undefined =>
  Object.hasOwn(table, key) ? table[key] : undefined;

function numberOf(text: string | undefined, otherwise: number): number {
  if (text === undefined) return otherwise;
  return /^\d+(\.\d+)?(e\+?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
}

const shown = (text: string): string => JSON.stringify(printable(text, SHOWN_SIZE_MAX));

/** Text from outside, fit for a log or a terminal. */
export function printable(text: string, sizeMax: number): string {
  const cut = text.length > sizeMax ? `${text.slice(0, sizeMax - 3)}...` : text;
  return cut.replace(/[^ -~]/g, "?");
}
