// SPDX-License-Identifier: Apache-2.0
/**
 * What a server really serves, and the comparison of that among servers.
 *
 * The digest of the table (src/serving/table/digest.ts) would differ between sound servers, because it covers
 * secondary zones and serials. It also lacks what only decides plans, such as weights and TTLs.
 *
 * Invariants
 *   W1  Only servers with the same revision and the same version are compared. Another version may
 *       lay out the same data differently, or have another built-in database.
 *   W2  A server without a digest is not compared: it is still compiling, or has an older version.
 *   W3  Most servers of the cluster decide what is right. Servers that follow it decide only where no
 *       server of the cluster can be compared with them.
 *   W4  What the store changes is compared only at the same version of it, so changes that are under way
 *       make no difference.
 */
import type { LocalForced } from "../../steering/planning/forced.ts";

/** What decides an answer and is the same on all servers. Health and load are not among these. */
export const servedParts = ["zones", "steering", "maps", "drains"] as const;
export type ServedPart = (typeof servedParts)[number];
/** The store is compared as it is on disk, and health and latencies while they rest. */
export const comparedParts = [...servedParts, "store", "signals"] as const;
export type ComparedPart = (typeof comparedParts)[number];

/** A digest of each part. */
export interface ServedDigest extends Readonly<Record<ServedPart, string>> {
  /** That of the configuration which the digests are of. */
  readonly revision: number;
  /** Of the program. */
  readonly version: string;
  /** Of the store that the digests are of; not given for an empty one. */
  readonly storeVersion?: number | undefined;
  /** Of failed endpoints and latencies; not given while they change. */
  readonly signals?: string | undefined;
}

/** What each server reports of itself, whether it belongs to the cluster or follows it. */
export interface ServerReport {
  /** Null while it compiles, and without a revision. */
  readonly digest: ServedDigest | null;
  /** What needs attention on this machine, and is no fault of a revision. */
  readonly warnings: readonly string[];
  /** Forced states that count on this server alone; not given without any. */
  readonly localForced?: readonly LocalForced[] | undefined;
  /** Of a follower: serials from before its upgrade that the cluster has not passed yet. */
  readonly serials?: readonly ZoneSerial[] | undefined;
  /** Whether it has the keys of signed zones. Not given by versions that cannot serve such zones. */
  readonly signing?: "signer" | "receiver" | undefined;
  /** When the first of its signatures expires, in ISO 8601. Not given without signed zones. */
  readonly signedUntil?: string | undefined;
  /** It has failed to save a new key, so another signer is to make them. */
  readonly cannotAddKeys?: boolean | undefined;
  /** Before the first revision: the first zones of its own files. */
  readonly ownZones?: readonly string[] | undefined;
  /** What its first revision has ended of those files. */
  readonly ended?: readonly string[] | undefined;
  /** Of the program. Before 0.4.0 only `digest` has it. */
  readonly version?: string | undefined;
  /** Of the serials of its secondary zones; not given without any. */
  readonly serialsDigest?: string | undefined;
  /** Of a voter: the first secondary zones in which it has found that a server stays behind. */
  readonly serialDifferences?: readonly SerialDifference[] | undefined;
}

export interface SerialDifference {
  readonly zone: string;
  /** Newest first. `servers` names the first few of the `count` that have a serial. */
  readonly serials: readonly {
    readonly serial: number;
    readonly servers: readonly string[];
    readonly count: number;
  }[];
}

/** As in `12 on ns1, ns2; 11 on ns3`. */
export function describeSerials({ serials }: SerialDifference): string {
  const parts = serials.map(({ serial, servers, count }) => {
    const more = count > servers.length ? ` and ${count - servers.length} more` : "";
    return `${serial} on ${servers.toSorted().join(", ")}${more}`;
  });
  return parts.join("; ");
}

export interface ZoneSerial {
  readonly zone: string;
  readonly serial: number;
}

export const NO_REPORT: ServerReport = { digest: null, warnings: [] };

/** What a server has of the changes that were made at run time (src/state/store). */
export interface StoreStanding {
  readonly version: number;
  readonly digest: string;
  /** False while its store is not known to be that of the cluster. */
  readonly isShared: boolean;
}

/** How a server stands to the revisions and to the other servers. Earlier versions give none of it. */
export interface Standing {
  /** The revision that it does not serve, or serves only in part, for its `reasons`; 0 for none. */
  readonly refused?: number | undefined;
  readonly report?: ServerReport | undefined;
  /** What it serves differently from most of the others. */
  readonly differs?: readonly ComparedPart[] | undefined;
  readonly store?: StoreStanding | undefined;
}

export const FEW_COPIES =
  "changes made at run time are not stored durably on a majority of the servers yet, because those of an earlier version keep them only until their Raft log is compacted. Upgrade the next server";

/** Of all servers of a cluster with its own log; undefined for one that cannot be reached. */
export function hasFewCopies(servers: readonly (Pick<Standing, "store"> | undefined)[]): boolean {
  const earlier = servers.filter((one) => one !== undefined && one.store === undefined);
  const hasChanges = servers.some((one) => (one?.store?.version ?? 0) > 0);
  return hasChanges && 2 * earlier.length >= servers.length;
}

/** Returns a function that lists the parts in which a server differs. */
export function compareServers(
  members: readonly Standing[],
  followers: readonly Standing[],
): (server: Standing) => readonly ComparedPart[] {
  // W3: a later entry replaces an earlier one.
  const usual = new Map([...usualDigests(followers), ...usualDigests(members)]);
  return (server) =>
    digestsOf(server).flatMap(({ part, key, digest }) => (digest === usual.get(key) ? [] : part));
}

/** Digests with the same key have to be equal (W1, W4). */
function digestsOf({ report, store }: Standing) {
  const all: { part: ComparedPart; key: string; digest: string }[] = [];
  const served = report?.digest ?? null;
  for (const part of served === null ? [] : servedParts) {
    const { revision, version, storeVersion = 0, [part]: digest } = served!;
    const key = `${revision} ${version} ${part} ${part === "drains" ? "" : storeVersion}`;
    all.push({ part, key, digest });
  }
  if (served?.signals !== undefined) {
    const key = `${served.revision} ${served.version} signals`;
    all.push({ part: "signals", key, digest: served.signals });
  }
  if (store?.isShared) all.push({ part: "store", key: `${store.version}`, digest: store.digest });
  return all;
}

/** The most frequent digest for each key; of equally frequent ones, that which got there first. */
function usualDigests(servers: readonly Standing[]): ReadonlyMap<string, string> {
  const counts = new Map<string, number>();
  const usual = new Map<string, string>();
  for (const { key, digest } of servers.flatMap(digestsOf)) {
    const own = `${key} ${digest}`;
    const count = (counts.get(own) ?? 0) + 1;
    if (count > (counts.get(`${key} ${usual.get(key)}`) ?? 0)) usual.set(key, digest);
    counts.set(own, count);
  }
  return usual;
}
