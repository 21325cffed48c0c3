// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the verdict on an endpoint: its status in each address family, and as a whole. Each of
 * its probe targets has a key, and a track with its status under that key.
 *
 * In a family: any probe down makes it down, else any unknown makes it unknown, else it is up.
 * Down beats unknown because one proof of failure suffices, and unknown beats up because an
 * endpoint is up only if all its probes are. If k probes suffice, it is up with k that are up, and
 * down when k cannot be reached even if all unknown ones pass.
 *
 * A CNAME target is up if one of its addresses is, since its owner chooses among them for each client.
 *
 * Steering looks at each family by itself, so that a problem with IPv6 moves no IPv4 client.
 * `status` combines the families for people and metrics: with one family down an endpoint is
 * `degraded`. An unknown family does not count beside one that is up, since a name server without
 * IPv6 knows nothing of any IPv6 address. It is steered like the other one (src/steering/planning/families.ts).
 */

import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointTargets } from "./targets.ts";
import { isSuspect, type Track } from "./track.ts";
import { areTracksAlike } from "./track-changes.ts";
import type { HealthStatus } from "./types.ts";

export type JudgedStatus = "unknown" | "up" | "down";

/** An operator's override of the probes. src/steering/planning/forced-verdicts.ts applies it. */
export interface ForcedState {
  readonly scope: "endpoint" | "pool" | "pop" | "server";
  /** `pool/endpoint`, or the id of the pool or POP; `server` for this server and its anycast prefixes. */
  readonly id: string;
  /** The status of each of these endpoints, in all its address families. */
  readonly state: "draining" | "down" | "up";
  /**
   * Where it comes from. `verb`: a command or the API. `configuration`: `drain: true`. `agent`: the
   * machine itself wants no new clients. `discovery`: its discovery source drains it.
   */
  readonly source: "verb" | "configuration" | "agent" | "discovery";
  /** The user that ran the command; "" for other sources. */
  readonly author: string;
  /** Free text; "" if none was given. */
  readonly reason: string;
  /** UNIX time in milliseconds; null in the configuration. */
  readonly since: number | null;
  /** UNIX time in milliseconds; null: without end. */
  readonly until: number | null;
  /** Set for a gradual drain. Without it, clients leave at once. */
  readonly leaving?: Leaving;
  /** Set if all servers of the cluster have it. Otherwise it applies to this server alone. */
  readonly shared?: true;
}

/** A gradual drain: when it starts, and how long it takes until the last client has another endpoint. */
export interface Leaving {
  /** Milliseconds; UNIX time in a forced state, else the clock of this process. */
  readonly from: number;
  readonly ms: number;
}

/**
 * How an endpoint fails for one place: a group of regions for which certain servers decide
 * (speakers.ts).
 */
export interface PlaceDown {
  /**
   * The families (a mask of `endpointFlags`) in which it is down there, though it serves other
   * places.
   */
  readonly families: number;
  /** The servers that report the failure; empty if it follows from the status of the whole cluster. */
  readonly servers: readonly string[];
}

const BROWSERS = "browsers:";

/**
 * Reports of browsers can take an endpoint out for one region too. This is the name of the place
 * for that.
 */
export const browsersPlace = (region: string): string => BROWSERS + region;

/** The region of a place made by `browsersPlace`. Null for a place that servers report for. */
export const browsersRegion = (place: string): string | null =>
  place.startsWith(BROWSERS) ? place.slice(BROWSERS.length) : null;

export interface EndpointVerdict {
  readonly status: HealthStatus;
  /** Null if the endpoint has no address of the family. Draining: forced, or waiting (delay.ts). */
  readonly v4: JudgedStatus | "draining" | null;
  readonly v6: JudgedStatus | "draining" | null;
  /**
   * When the last of its targets came up after having been down; null if none ever did. A recovery
   * of IPv6 alone sets this, but not `returnedAt`.
   */
  readonly recoveredAt: number | null;
  /** When it began to serve again after having served in no family; null if it never did. */
  readonly returnedAt: number | null;
  /** A probe has failed, but not often enough to mark its target down. */
  readonly suspect: boolean;
  /** The latest time at which one of its healthy targets came up; undefined if it is not probed. */
  readonly upSince?: number;
  /** When its schedule takes it out of service; undefined if never. */
  readonly endsAt?: number;
  /** Set during a gradual drain. `v4` and `v6` keep the status of the probes until it ends. */
  readonly leaving?: Leaving;
  /** Clients return over this time, instead of the slow start of the policy. */
  readonly returnMs?: number;
  /** Families (endpointFlags) in which it still has clients, though it is down (delay.ts L1) or leaving. */
  readonly lingers?: number;
  /** Families (endpointFlags) that are unknown because this server cannot probe them. */
  readonly unprobed?: number;
  /** By place: how it is down there. Undefined if its status is the same for all regions. */
  readonly downFor?: Readonly<Record<string, PlaceDown>>;
  /** Its discovery source is adding or removing it, so its absence is no failure. */
  readonly phase?: "starting" | "leaving";
  /**
   * It was added to its pool and has never been up, so `minUpRatio` does not count it as failed.
   */
  readonly isNew?: true;
  /** The reason of the first target that is not up; "" if the endpoint is up. */
  readonly reason: string;
  /** The forced state that decides instead of the probes; null if they do. */
  readonly forced: ForcedState | null;
}

/** The verdict on an endpoint without probes. */
export const VERDICT_UNPROBED: EndpointVerdict = {
  status: "up",
  v4: null,
  v6: null,
  recoveredAt: null,
  returnedAt: null,
  suspect: false,
  reason: "",
  forced: null,
};

/** A cached verdict, with the keys and tracks that it was made from. */
interface Judgement {
  readonly keys: readonly string[];
  readonly tracks: readonly (Track | undefined)[];
  readonly verdict: EndpointVerdict;
}

/**
 * Judges one endpoint by the tracks of its targets. A missing track counts as unknown. Returns the previous
 * object while the tracks are unchanged, because every change of the configuration judges all endpoints.
 */
export const judgeEndpoint = createEndpointJudge();

/** Creates a function like `judgeEndpoint` with a cache of its own. */
export function createEndpointJudge(): typeof judgeAnew {
  const lastJudgements = new WeakMap<EndpointTargets, Judgement>();
  return (targets, tracks) => judgeIfChanged(lastJudgements, targets, tracks);
}

function judgeIfChanged(
  lastJudgements: WeakMap<EndpointTargets, Judgement>,
  targets: EndpointTargets,
  tracks: ReadonlyMap<string, Track>,
): EndpointVerdict {
  const last = lastJudgements.get(targets);
  if (last?.keys.every((key, i) => areTracksAlike(tracks.get(key), last.tracks[i])))
    return last.verdict;

  const keys = last?.keys ?? [...(targets.v4 ?? []), ...(targets.v6 ?? []), ...targets.whole];
  const verdict = judgeAnew(targets, tracks);
  lastJudgements.set(targets, { keys, tracks: keys.map((key) => tracks.get(key)), verdict });
  return verdict;
}

function judgeAnew(targets: EndpointTargets, tracks: ReadonlyMap<string, Track>): EndpointVerdict {
  // `whole` has the targets that judge all families, and `upMin` is how many probes must be up.
  // `addresses` belong to a CNAME target. `unresolved` is set if a host name has no address.
  const { whole, upMin, addresses, unresolved } = targets;
  if (unresolved !== undefined && unresolved.status !== "up")
    return { ...VERDICT_UNPROBED, ...unresolved };

  const judgeFamily = (familyKeys: readonly string[] | null): AddressHealth | null =>
    familyKeys === null ? null : judgeAddress([...familyKeys, ...whole], upMin, tracks);
  const [v4Health, v6Health] = [judgeFamily(targets.v4), judgeFamily(targets.v6)];
  const healths = [v4Health, v6Health].filter((health) => health !== null);
  // Neither family: a CNAME target.
  if (healths.length === 0) {
    healths.push(
      addresses ? judgeName(addresses, upMin, tracks) : judgeAddress(whole, upMin, tracks),
    );
  }

  const decisiveKeys = healths.flatMap((health) => health.decisive);
  const returnedAt = findReturnTime(healths, whole, tracks);
  const recoveredAt = findLastRecovery(decisiveKeys, tracks);
  const times = { recoveredAt, returnedAt, upSince: findUpSince(decisiveKeys, tracks) };
  const suspect = hasSuspectTrack(decisiveKeys, tracks);

  const status = combineFamilies(healths.map((health) => health.status));
  // An unknown family is not reported while the other one is up.
  const reason = status === "up" ? "" : findFirstReason(targets, decisiveKeys, tracks);
  const [v4, v6] = [v4Health?.status ?? null, v6Health?.status ?? null];
  // The families that are unknown because this server cannot probe them, as a bit mask.
  const unprobed =
    (isUnprobed(v4Health, tracks) ? endpointFlags.V4 : 0) |
    (isUnprobed(v6Health, tracks) ? endpointFlags.V6 : 0);
  return { status, v4, v6, ...times, suspect, reason, forced: null, ...(unprobed && { unprobed }) };
}

/**
 * When the endpoint began to serve again. Null if it served in one family throughout, and needs no
 * slow start.
 */
function findReturnTime(
  healths: readonly AddressHealth[],
  whole: readonly string[],
  tracks: ReadonlyMap<string, Track>,
): number | null {
  const up = healths.filter((health) => health.status === "up");
  const recoveries = up.map((health) => findLastRecovery(health.decisive, tracks));
  // Of the families that are up, the one that recovered first counts. One that never failed gives
  // null.
  return recoveries.length === 0 ? findLastRecovery(whole, tracks) : recoveries.reduce(earlierTime);
}

/** When the last of the healthy targets came up; minus infinity if none is up. */
function findUpSince(keys: readonly string[], tracks: ReadonlyMap<string, Track>): number {
  let upSince = Number.NEGATIVE_INFINITY;
  for (const key of keys) {
    const track = tracks.get(key);
    if (track?.status === "up") upSince = Math.max(upSince, track.since);
  }
  return upSince;
}

function hasSuspectTrack(keys: readonly string[], tracks: ReadonlyMap<string, Track>): boolean {
  return keys.some((key) => {
    const track = tracks.get(key);
    return track !== undefined && isSuspect(track);
  });
}

/** The reason of the first target that is not up and has one; "" if there is none. */
function findFirstReason(
  { addresses }: EndpointTargets,
  keys: readonly string[],
  tracks: ReadonlyMap<string, Track>,
): string {
  if (addresses?.length === 0) return "its name has no address that can be probed";
  for (const key of keys) {
    const track = tracks.get(key);
    if (track !== undefined && track.status !== "up" && track.reason !== "") return track.reason;
  }
  return "";
}

/** Whether a family is unknown because the prober could not send one of its probes. */
function isUnprobed(health: AddressHealth | null, tracks: ReadonlyMap<string, Track>): boolean {
  if (health?.status !== "unknown") return false;
  return health.decisive.some((key) => {
    const track = tracks.get(key);
    return track?.status === "unknown" && track.abstained;
  });
}

/** The health of one address of an endpoint, or of its CNAME target. */
interface AddressHealth {
  readonly status: JudgedStatus;
  /** Keys of the targets that determine the status. If 2 of 3 probes suffice, the third moves no clients. */
  readonly decisive: readonly string[];
}

/**
 * Judges one address by its probes, of which `upMin` must be up; by default all. If more are up
 * than needed, only the steadiest (`bySteadiness`) are decisive.
 */
function judgeAddress(
  keys: readonly string[],
  upMin: number | undefined,
  tracks: ReadonlyMap<string, Track>,
): AddressHealth {
  const needed = Math.min(upMin ?? keys.length, keys.length);
  let up = 0;
  let down = 0;
  for (const key of keys) {
    const status = tracks.get(key)?.status;
    if (status === "up") up += 1;
    else if (status === "down") down += 1;
  }

  // Too few are up. It is down if even all unknown ones could not make up for that.
  if (up < needed) {
    return { status: keys.length - down < needed ? "down" : "unknown", decisive: keys };
  }
  if (needed === keys.length) return { status: "up", decisive: keys };

  const passing = keys.filter((key) => tracks.get(key)?.status === "up");
  passing.sort((a, b) => bySteadiness([a], [b], tracks));
  return { status: "up", decisive: passing.slice(0, needed) };
}

/**
 * Judges a CNAME target by its addresses. It is down if none is up and all of one family are down:
 * a server without IPv6 would otherwise wait for ever for the results of the other family.
 */
function judgeName(
  addresses: NonNullable<EndpointTargets["addresses"]>,
  upMin: number | undefined,
  tracks: ReadonlyMap<string, Track>,
): AddressHealth {
  const healths = addresses.map(({ family, keys }) => ({
    family,
    ...judgeAddress(keys, upMin, tracks),
  }));
  const up = healths.filter(({ status }) => status === "up");
  if (up.length > 0) return up.sort((a, b) => bySteadiness(a.decisive, b.decisive, tracks))[0]!;

  const families = [...Map.groupBy(healths, ({ family }) => family).values()];
  const lost = families.find((familyHealths) =>
    familyHealths.every(({ status }) => status === "down"),
  );
  const decisive = (lost ?? healths).flatMap((health) => health.decisive);
  return { status: lost === undefined ? "unknown" : "down", decisive };
}

/**
 * Compares two sets of targets. The one whose last recovery is earlier comes first, and one that
 * never failed before all. In a tie, the one with fewer targets whose last round failed comes
 * first.
 */
function bySteadiness(
  a: readonly string[],
  b: readonly string[],
  tracks: ReadonlyMap<string, Track>,
): number {
  const [first, second] = [findLastRecovery(a, tracks), findLastRecovery(b, tracks)];
  if (first !== second) return earlierTime(first, second) === first ? -1 : 1;
  const suspects = (keys: readonly string[]) => keys.filter((key) => isSuspect(tracks.get(key)!));
  return suspects(a).length - suspects(b).length;
}

/** When the last of these targets recovered; null if none ever did. */
function findLastRecovery(
  keys: readonly string[],
  tracks: ReadonlyMap<string, Track>,
): number | null {
  return keys.reduce<number | null>((last, key) => {
    const at = tracks.get(key)?.recoveredAt ?? null;
    return at === null ? last : Math.max(last ?? at, at);
  }, null);
}

/** The earlier of two times, where null means "since the start". */
export function earlierTime(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.min(a, b);
}

/** All down is down, some down is degraded; else any up is up. */
export function combineFamilies(judged: readonly JudgedStatus[]): HealthStatus {
  const down = judged.filter((status) => status === "down").length;
  if (down > 0) return down === judged.length ? "down" : "degraded";
  return judged.includes("up") ? "up" : "unknown";
}
