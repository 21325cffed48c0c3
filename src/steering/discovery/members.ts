// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the targets that a discovery source lists into endpoints of a pool (its *members*). It
 * derives each id, and reads POP, weight and capacity from the target's labels.
 */
import { hashText, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { WEIGHT_MAX } from "../../base/layout/limits.ts";
import { findResource } from "../resource/changes.ts";
import type { Endpoint, Pop } from "../resource/types.ts";
import type { DiscoverySource } from "../resource/types-sources.ts";
import { hasEndpoint, phaseOf } from "./phases.ts";
import type { Found, Target } from "./types.ts";

export interface Members {
  readonly endpoints: readonly Endpoint[];
  /** One line for each target that has no endpoint because of its labels. */
  readonly leftOut: readonly string[];
  /** Number of targets that have no endpoint because they are starting or gone. */
  readonly idle: number;
}

const ID_SIZE_MAX = 100;
const CAPACITY_MAX = 1e12;
/** Most characters of a label that a message quotes. */
const SHOWN_SIZE_MAX = 64;

/**
 * Builds an id such as `eu:cache-7`; no configured id has a colon. If the target's id has to be
 * shortened or escaped, a hash of the original is appended.
 */
export function buildMemberId(source: string, target: string): string {
  const safe = target.replace(/[^\w.:-]/g, "_").slice(0, ID_SIZE_MAX);
  // `plainId` removes the revision suffix from an id such as `eu~12`.
  if (safe === target) return `${plainId(source)}:${target}`;
  const hash = mixHash(hashText(NAME_HASH_ROOT, target)) >>> 0;
  return `${plainId(source)}:${safe}-${hash.toString(36)}`;
}

/**
 * Builds the id of a target's endpoint. The source's option `identity` chooses what names it:
 * "address" takes its address, or its host name without the final dot; any other value is the name
 * of a label. If that gives nothing, the target's id is used.
 */
export function buildDiscoveredEndpointId(
  { id, identity }: DiscoverySource,
  target: Target,
): string {
  const { v4, v6, host, labels = {} } = target;
  const identityValue =
    identity === "address"
      ? (v4 ?? v6 ?? host?.slice(0, -1))
      : identity && readOwnProperty(labels, identity);
  return buildMemberId(id, identityValue || target.id);
}

/** The results of `buildMember`: an endpoint, or the reason why there is none. */
const memberCache = new WeakMap<DiscoverySource, WeakMap<Target, Endpoint | string>>();

/** Builds the endpoints of a source's list. An unchanged target gives the same object. */
export function buildSourceMembers(
  source: DiscoverySource,
  found: Found,
  pops: readonly Pop[],
): Members {
  const cache = memberCache.get(source) ?? new WeakMap<Target, Endpoint | string>();
  memberCache.set(source, cache);

  const popIds = new Set(pops.map(({ id }) => id));
  const endpoints: Endpoint[] = [];
  const leftOut: string[] = [];
  let idle = 0;
  for (const target of found.targets.values()) {
    if (!hasEndpoint(target)) {
      idle += 1;
      continue;
    }

    let member = cache.get(target);
    if (member === undefined) cache.set(target, (member = buildMember(source, target)));
    if (typeof member === "string")
      leftOut.push(`${buildMemberId(source.id, target.id)}: ${member}`);
    else if (popIds.has(member.pop)) endpoints.push(member);
    else leftOut.push(`${member.id}: there is no POP ${quoteLabel(member.pop)}`);
  }

  return { endpoints, leftOut, idle };
}

/** Whether the target's labels are valid and give a POP that exists. */
export function hasMember(source: DiscoverySource, target: Target, pops: readonly Pop[]): boolean {
  const member = buildMember(source, target);
  return typeof member !== "string" && findResource(pops, member.pop) !== undefined;
}

/** Returns the endpoint, or the reason why the target's labels give none. */
function buildMember(source: DiscoverySource, target: Target): Endpoint | string {
  // `labels` has the names of the labels to read. `pops` translates values of the POP label to ids
  // of POPs; a value that it lacks is taken as the id.
  const { labels, pops } = source;
  const readLabel = (name: string): string | undefined =>
    readOwnProperty(target.labels ?? {}, name) || undefined;

  const popLabel = readLabel(labels.pop);
  const pop = popLabel === undefined ? source.pop : (readOwnProperty(pops, popLabel) ?? popLabel);
  if (pop === null) return `it has no label ${labels.pop}, and the source has no pop`;

  const defaultWeight = Math.min(WEIGHT_MAX, source.weight * (target.weightFactor ?? 1));
  const weight = parseLabelNumber(readLabel(labels.weight), defaultWeight);
  if (!Number.isInteger(weight) || weight > WEIGHT_MAX) {
    return `the weight ${quoteLabel(readLabel(labels.weight)!)} is not an integer from 0 to ${WEIGHT_MAX}`;
  }

  const capacity = parseLabelNumber(readLabel(labels.capacity), source.capacity);
  // The negated comparison also refuses NaN.
  if (!(capacity <= CAPACITY_MAX)) {
    return `the capacity ${quoteLabel(readLabel(labels.capacity)!)} is not a number from 0 to ${CAPACITY_MAX}`;
  }

  // The phase is "ready", or else "leaving" or "failing", which drain the endpoint. A held target
  // is one that the source no longer lists, but that is kept for now. In the result, `target` is
  // the CNAME target, which a member never has.
  const phase = phaseOf(target);
  return {
    id: buildDiscoveredEndpointId(source, target),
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

const readOwnProperty = (
  table: Readonly<Record<string, string>>,
  key: string,
): string | undefined => (Object.hasOwn(table, key) ? table[key] : undefined);

/** Returns `fallback` for a missing label, and NaN for text that is not a number of at least 0. */
function parseLabelNumber(text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  return /^\d+(\.\d+)?(e\+?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
}

const quoteLabel = (text: string): string => JSON.stringify(toPrintableText(text, SHOWN_SIZE_MAX));

/** Shortens text from outside and replaces all but printable ASCII, for a log or a terminal. */
export function toPrintableText(text: string, sizeMax: number): string {
  const cut = text.length > sizeMax ? `${text.slice(0, sizeMax - 3)}...` : text;
  return cut.replace(/[^ -~]/g, "?");
}
