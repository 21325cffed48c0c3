// SPDX-License-Identifier: Apache-2.0
/**
 * Decides what one family of an ALIAS is answered with, from the end of its chain and from what the
 * resolver has said of a name elsewhere.
 *
 * Invariants
 *   A1  The target's NXDOMAIN is never passed on: it would deny the whole name.
 *   A2  A region of which nothing is known gets the addresses of the default region.
 */
import type { Alias, AliasRegions } from "../../base/common/alias-id.ts";
import { hashText, mixHash } from "../../base/common/hash.ts";
import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import type { Filtered } from "../../steering/discovery/addresses.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import type { ChainEnd } from "./follow.ts";

/** How long the last addresses of a failing target are served. RFC 8767 §5 suggests one to three days. */
export const STALE_MS_MAX = 3 * 86_400_000;

const REFUSED =
  "addresses that allowAddresses does not allow are left out; the status of the server names them";

export interface RegionAnswer {
  readonly location: string;
  readonly subnet?: string;
  /** Sorted; at most ANSWERS_MAX. */
  readonly addresses: readonly string[];
}

/** Plain data. */
export interface Resolved {
  readonly kind: ChainEnd["kind"];
  /** `waiting` and `failed` are answered with SERVFAIL, `stale` with the last addresses. */
  readonly state: "ok" | "stale" | "waiting" | "failed";
  /** Where the chain ends. */
  readonly name: string;
  readonly ttlSecs: number;
  /** The default region first. None for SERVFAIL, and for a steered target. */
  readonly answers: readonly RegionAnswer[];
  /** Of the regions. */
  readonly map?: string;
  /** Of a steered target. */
  readonly policy?: string;
  /** For the operator. */
  readonly notes: readonly string[];
  /** UNIX time in milliseconds at which the last addresses are given up. */
  readonly staleUntilMs?: number;
}

export interface Outside {
  readonly find: (lookup: Lookup) => Filtered | null;
  /** Why a lookup fails, also one that has never had an answer; null if it does not. */
  readonly failureOf: (lookup: Lookup) => string | null;
  /** By row of `regions`; null while the map is not in force. */
  readonly subnetsOf: (by: AliasRegions) => readonly (string | null)[] | null;
  readonly nowMs: number;
}

export function resolveAlias(type: Alias["type"], end: ChainEnd, outside: Outside): Resolved {
  const { kind, name, ttlSecs } = end;
  const base = { kind, name, ttlSecs, state: "ok", answers: [], notes: [] } as const;
  if (end.kind === "broken") return { ...base, state: "failed", notes: [end.reason] };
  if (end.kind === "steered") return { ...base, policy: end.policy };
  if (end.kind === "static") {
    const notes = end.isMissing ? [`${name} does not exist`] : [];
    return { ...base, answers: [answerOf("default", end.addresses, notes)], notes };
  }
  const usual = ask({ name, type, location: "default" }, outside);
  const resolved = { ...base, ...usual, ttlSecs: Math.min(ttlSecs, usual.ttlSecs) };
  return end.by === undefined ? resolved : withRegions(resolved, type, end.by, outside);
}

interface Question {
  readonly name: string;
  readonly type: Alias["type"];
  readonly location: string;
  readonly subnet?: string;
}

type Asked = Omit<Resolved, "kind" | "name"> & { readonly ignoresSubnet?: true };

function ask({ name, type, location, subnet }: Question, outside: Outside): Asked {
  const lookup = { kind: "host", name, ...(subnet !== undefined && { subnet }) } as const;
  const [found, reason] = [outside.find(lookup), outside.failureOf(lookup)];
  const failure = `${name} cannot be resolved${reason === null ? "" : `: ${reason}`}`;
  const lost: Asked = { ttlSecs: Infinity, answers: [], state: "failed", notes: [failure] };
  if (found === null) return reason === null ? { ...lost, state: "waiting", notes: [] } : lost;
  const { ttlSecs, failingSinceMs: since, failingFamily, ignoresSubnet, refusals = [] } = found;
  const [key, family] = type === "A" ? (["v4", 4] as const) : (["v6", 6] as const);
  const all = [...found.targets.values()].flatMap((one) => one[key] ?? []);
  // Whoever may write an ALIAS reads its notes, and must not learn the addresses of inner names.
  const isRefused = refusals.some((text) => text.includes(":") === (family === 6));
  const notes = isRefused ? [REFUSED] : [];
  if (found.missing) notes.push(`${name} does not exist`);
  const answers = [{ ...answerOf(location, all, notes), ...(subnet !== undefined && { subnet }) }];
  const known = {
    ttlSecs: ttlSecs ?? Infinity,
    answers,
    notes,
    ...(ignoresSubnet && { ignoresSubnet }),
  };
  if (since === undefined || (failingFamily ?? family) !== family) return { ...known, state: "ok" };
  const staleUntilMs = since + STALE_MS_MAX;
  // That this family has no address may never have been answered, if the other one was.
  const isUnknown = failingFamily !== undefined && all.length === 0;
  if (isUnknown || outside.nowMs >= staleUntilMs) return lost;
  return { ...known, state: "stale", notes: [failure, ...notes], staleUntilMs };
}

function withRegions(
  usual: Resolved,
  type: Alias["type"],
  by: AliasRegions,
  outside: Outside,
): Resolved {
  const needsMap = by.regions.some(({ subnet }) => subnet === undefined);
  const subnets = needsMap ? outside.subnetsOf(by) : null;
  const notes = [...usual.notes];
  const all: Asked[] = [usual];
  for (const [i, { location, subnet: given }] of by.regions.entries()) {
    const subnet = given ?? subnets?.[i];
    if (subnet === null)
      notes.push(`map ${by.map} has no public network in ${location}; give a subnet`);
    if (subnet === null || subnet === undefined) continue;
    const asked = ask({ name: usual.name, type, location, subnet }, outside);
    // Scope 0 is valid for all networks (RFC 7871 §7.2.1). Only the first region goes on asking.
    if (asked.ignoresSubnet && all.length === 1) {
      notes.push("the answer has scope 0: the target or the resolver ignores client subnets");
      break;
    }
    notes.push(...asked.notes.map((note) => `${location}: ${note}`));
    all.push(asked);
  }
  if (usual.answers.length === 0) return { ...usual, notes };
  const ends = all.flatMap(({ staleUntilMs }) => staleUntilMs ?? []);
  const isStale = all.some(({ state }) => state === "stale" || state === "failed");
  return {
    ...usual,
    state: isStale ? "stale" : "ok",
    ttlSecs: Math.min(...all.map(({ ttlSecs }) => ttlSecs)),
    answers: all.flatMap(({ answers }) => answers),
    ...(all.length > 1 && { map: by.map }),
    notes,
    ...(ends.length > 0 && { staleUntilMs: Math.min(...ends) }),
  };
}

/** Of too many addresses a hash chooses, so that few change when the set does. */
function answerOf(location: string, all: readonly string[], notes: string[]): RegionAnswer {
  if (all.length <= ANSWERS_MAX) return { location, addresses: all.toSorted() };
  notes.push(`${ANSWERS_MAX} of its ${all.length} addresses are served`);
  const rank = (address: string): number => mixHash(hashText(0, address));
  const chosen = all.toSorted().sort((a, b) => rank(a) - rank(b));
  return { location, addresses: chosen.slice(0, ANSWERS_MAX).sort() };
}
