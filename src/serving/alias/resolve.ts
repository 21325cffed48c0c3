// SPDX-License-Identifier: Apache-2.0
/**
 * Decides the answer of an ALIAS for one address family (A or AAAA). It starts from the end of the
 * chain (follow.ts). If that is a name outside this server, it uses the stored results of resolver
 * lookups, and serves stale addresses for a while when they fail.
 *
 * Invariants
 *   A1  The target's NXDOMAIN is never passed on: it would deny the whole name.
 *   A2  A region without a lookup result gets the addresses of the default region.
 */
import type { Alias, AliasRegions } from "../../base/common/alias-id.ts";
import { hashText, mixHash } from "../../base/common/hash.ts";
import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import type { Filtered } from "../../steering/discovery/addresses.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import type { ChainEnd } from "./follow.ts";

/** How long the last addresses of a failing target are served. RFC 8767 §5 suggests one to three days. */
export const STALE_MS_MAX = 3 * 86_400_000;

/** The note for a target with refused addresses. */
const REFUSED =
  "addresses that allowAddresses does not allow are left out; the status of the server names them";

export interface RegionAnswer {
  /** The region, as the ALIAS names it, or "default". */
  readonly location: string;
  /** The client subnet that was sent with the lookup. */
  readonly subnet?: string;
  /** Sorted; at most ANSWERS_MAX. */
  readonly addresses: readonly string[];
}

/** The outcome for one ALIAS and family. Plain data. */
export interface Resolved {
  readonly kind: ChainEnd["kind"];
  /** `waiting` and `failed` are answered with SERVFAIL, `stale` with the last addresses. */
  readonly state: "ok" | "stale" | "waiting" | "failed";
  /** Where the chain ends. */
  readonly name: string;
  readonly ttlSecs: number;
  /** The default region first. None for SERVFAIL, and for a steered target. */
  readonly answers: readonly RegionAnswer[];
  /** The id of the map that defines the regions of `answers`. */
  readonly map?: string;
  /** The id of the policy of a steered target. */
  readonly policy?: string;
  /** Remarks for the operator. */
  readonly notes: readonly string[];
  /** UNIX time in milliseconds at which the last addresses are given up. */
  readonly staleUntilMs?: number;
}

/**
 * Access to the resolver's results for names outside this server, to the maps, and to the clock.
 */
export interface Outside {
  /**
   * The stored result, without the addresses that `allowAddresses` refuses; null if there is none.
   */
  readonly find: (lookup: Lookup) => Filtered | null;
  /** Why a lookup fails, also one that has never had an answer; null if it does not. */
  readonly failureOf: (lookup: Lookup) => string | null;
  /** The client subnet for each row of `by.regions`; null while the map is not published. */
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
    return { ...base, answers: [buildRegionAnswer("default", end.addresses, notes)], notes };
  }

  // The target is remote: a resolver looks it up.
  const defaultRegion = readLookupOutcome({ name, type, location: "default" }, outside);
  const resolved = { ...base, ...defaultRegion, ttlSecs: Math.min(ttlSecs, defaultRegion.ttlSecs) };
  return end.by === undefined ? resolved : addRegionAnswers(resolved, type, end.by, outside);
}

interface Question {
  readonly name: string;
  readonly type: Alias["type"];
  readonly location: string;
  readonly subnet?: string;
}

/**
 * `ignoresSubnet`: the answer had the ECS scope 0, and so holds for all clients. A `ttlSecs` of
 * Infinity sets no limit.
 */
type LookupOutcome = Omit<Resolved, "kind" | "name"> & { readonly ignoresSubnet?: true };

/**
 * Turns the stored result of one lookup into an answer and its state: ok, stale, waiting or failed.
 */
function readLookupOutcome(
  { name, type, location, subnet }: Question,
  outside: Outside,
): LookupOutcome {
  const lookup = { kind: "host", name, ...(subnet !== undefined && { subnet }) } as const;
  const [result, reason] = [outside.find(lookup), outside.failureOf(lookup)];
  const failure = `${name} cannot be resolved${reason === null ? "" : `: ${reason}`}`;
  const failed: LookupOutcome = {
    ttlSecs: Infinity,
    answers: [],
    state: "failed",
    notes: [failure],
  };
  // Without a stored result, the lookup is either still running or has failed.
  if (result === null) return reason === null ? { ...failed, state: "waiting", notes: [] } : failed;

  const {
    ttlSecs,
    failingSinceMs: failingSince,
    failingFamily,
    ignoresSubnet,
    refusals = [],
  } = result;
  const [key, family] = type === "A" ? (["v4", 4] as const) : (["v6", 6] as const);
  const addresses = [...result.targets.values()].flatMap((target) => target[key] ?? []);

  // A refusal is a text with the address, so a colon marks IPv6. The note names no address: users
  // who may write an ALIAS read it, and must not learn the addresses of internal names.
  const isRefused = refusals.some((text) => text.includes(":") === (family === 6));
  const notes = isRefused ? [REFUSED] : [];
  if (result.missing) notes.push(`${name} does not exist`);
  const answers = [
    { ...buildRegionAnswer(location, addresses, notes), ...(subnet !== undefined && { subnet }) },
  ];
  const answer = {
    ttlSecs: ttlSecs ?? Infinity,
    answers,
    notes,
    ...(ignoresSubnet && { ignoresSubnet }),
  };

  // The answer is current if the lookup does not fail, or fails only for the other family. Without
  // `failingFamily`, a failure concerns both.
  if (failingSince === undefined || (failingFamily ?? family) !== family)
    return { ...answer, state: "ok" };
  const staleUntilMs = failingSince + STALE_MS_MAX;
  // The last addresses are served as stale until `staleUntilMs`. But if only this family fails and
  // has no stored addresses, it may never have been answered, so the empty list proves nothing.
  const isUnknown = failingFamily !== undefined && addresses.length === 0;
  if (isUnknown || outside.nowMs >= staleUntilMs) return failed;
  return { ...answer, state: "stale", notes: [failure, ...notes], staleUntilMs };
}

/** Adds an answer for each region, from the lookup with that region's client subnet. */
function addRegionAnswers(
  defaultRegion: Resolved,
  type: Alias["type"],
  by: AliasRegions,
  outside: Outside,
): Resolved {
  const needsMap = by.regions.some(({ subnet }) => subnet === undefined);
  const subnets = needsMap ? outside.subnetsOf(by) : null;
  const notes = [...defaultRegion.notes];
  const outcomes: LookupOutcome[] = [defaultRegion];

  for (const [i, { location, subnet: configuredSubnet }] of by.regions.entries()) {
    // Null: the map has no public network in the region. Undefined: the map is not published yet.
    const subnet = configuredSubnet ?? subnets?.[i];
    if (subnet === null)
      notes.push(`map ${by.map} has no public network in ${location}; give a subnet`);
    if (subnet === null || subnet === undefined) continue;

    const outcome = readLookupOutcome(
      { name: defaultRegion.name, type, location, subnet },
      outside,
    );
    // Scope 0 is valid for all networks (RFC 7871 §7.2.1). If the first regional answer has it, the
    // default answer serves all regions, and the others are not looked up.
    if (outcome.ignoresSubnet && outcomes.length === 1) {
      notes.push("the answer has scope 0: the target or the resolver ignores client subnets");
      break;
    }
    notes.push(...outcome.notes.map((note) => `${location}: ${note}`));
    outcomes.push(outcome);
  }

  // Without a default answer the whole ALIAS waits or fails. A failed region only makes it stale,
  // because its clients get the default addresses (A2).
  if (defaultRegion.answers.length === 0) return { ...defaultRegion, notes };
  const staleDeadlines = outcomes.flatMap(({ staleUntilMs }) => staleUntilMs ?? []);
  const isStale = outcomes.some(({ state }) => state === "stale" || state === "failed");
  return {
    ...defaultRegion,
    state: isStale ? "stale" : "ok",
    ttlSecs: Math.min(...outcomes.map(({ ttlSecs }) => ttlSecs)),
    answers: outcomes.flatMap(({ answers }) => answers),
    ...(outcomes.length > 1 && { map: by.map }),
    notes,
    ...(staleDeadlines.length > 0 && { staleUntilMs: Math.min(...staleDeadlines) }),
  };
}

/**
 * Builds the answer of one region. If there are too many addresses, it adds a remark to `notes`,
 * and a hash chooses among them, so that few change when the set does.
 */
function buildRegionAnswer(
  location: string,
  addresses: readonly string[],
  notes: string[],
): RegionAnswer {
  if (addresses.length <= ANSWERS_MAX) return { location, addresses: addresses.toSorted() };

  notes.push(`${ANSWERS_MAX} of its ${addresses.length} addresses are served`);
  const rank = (address: string): number => mixHash(hashText(0, address));
  const chosen = addresses.toSorted().sort((a, b) => rank(a) - rank(b));
  return { location, addresses: chosen.slice(0, ANSWERS_MAX).sort() };
}
