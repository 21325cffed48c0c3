// SPDX-License-Identifier: Apache-2.0
/**
 * The report in which each server of a cluster describes what it serves, with a digest for each
 * kind of data, and the comparison that finds the servers that differ from the majority.
 *
 * The digest of the table (src/serving/table/digest.ts) is not used. It would differ between
 * healthy servers, because it covers secondary zones and serials. It also lacks inputs that only
 * affect plans, such as weights and TTLs.
 *
 * Invariants
 *   W1  Only servers with the same revision and the same version are compared. Another version may
 *       lay out the same data differently, or have another built-in database.
 *   W2  A server without a digest is not compared: it is still compiling.
 *   W3  The majority of the cluster's members decides what is right. Followers decide only where no
 *       member can be compared with them.
 *   W4  Data that depends on the store is compared only at the same version of the store, so
 *       changes that are under way make no difference.
 */
import type { LocalForced } from "../../steering/planning/forced.ts";

/**
 * The kinds of data that decide an answer and must be equal on all servers. Health and load are not
 * among them.
 */
export const servedParts = ["zones", "steering", "maps", "drains"] as const;
export type ServedPart = (typeof servedParts)[number];
/**
 * The store is compared as it is on disk. `signals`, which are health and latencies, are compared
 * while they do not change.
 */
export const comparedParts = [...servedParts, "store", "signals"] as const;
export type ComparedPart = (typeof comparedParts)[number];

export interface ServedDigest extends Readonly<Record<ServedPart, string>> {
  /** The revision that the digests describe. */
  readonly revision: number;
  /** The version of the program. */
  readonly version: string;
  /** The version of the store that the digests describe; absent for an empty store. */
  readonly storeVersion?: number | undefined;
  /** The digest of failed endpoints and latencies; absent while they change. */
  readonly signals?: string | undefined;
}

/** The report of one member or follower about itself. */
export interface ServerReport {
  /** Null while it compiles, and without a revision. */
  readonly digest: ServedDigest | null;
  /** Problems of this machine that are not caused by a revision. */
  readonly warnings: readonly string[];
  /** Forced states that apply to this server alone; absent if there are none. */
  readonly localForced?: readonly LocalForced[] | undefined;
  /** For a follower: serials of its former store that the cluster has not passed yet. */
  readonly serials?: readonly ZoneSerial[] | undefined;
  /** Whether it has the keys of signed zones. */
  readonly signing?: "signer" | "receiver" | undefined;
  /** When the first of its signatures expires, in ISO 8601. Not given without signed zones. */
  readonly signedUntil?: string | undefined;
  /** It has failed to save a new key, so another signer is to make them. */
  readonly cannotAddKeys?: boolean | undefined;
  /** Before the first revision: the first zones of its own files. */
  readonly ownZones?: readonly string[] | undefined;
  /** What its first revision has removed from those files. */
  readonly ended?: readonly string[] | undefined;
  /** The version of the program. */
  readonly version?: string | undefined;
  /** The digest of the serials of its secondary zones; absent if it has none. */
  readonly serialsDigest?: string | undefined;
  /** For a voter: the first secondary zones in which it has found that a server lags. */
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

/**
 * The state of a server's copy of the store, which has the changes made at run time
 * (src/state/store).
 */
export interface StoreSyncStatus {
  readonly version: number;
  readonly digest: string;
  /** False while its store is not known to be that of the cluster. */
  readonly isShared: boolean;
}

/** How far a server agrees with the revisions and with the other servers. An unreachable one has none of it. */
export interface ServerSyncStatus {
  /** The revision that it does not serve, or serves only in part, for its `reasons`; 0 for none. */
  readonly refused?: number | undefined;
  /** For a follower: why it refuses the cluster's messages. If `isOlder` lasts, it has the state of another cluster. */
  readonly refusal?: { readonly reason: string; readonly isOlder: boolean } | undefined;
  readonly report?: ServerReport | undefined;
  /** What it serves differently from most of the others. */
  readonly differs?: readonly ComparedPart[] | undefined;
  readonly store?: StoreSyncStatus | undefined;
}

/** Returns a function that lists the parts in which a server differs. */
export function compareServers(
  members: readonly ServerSyncStatus[],
  followers: readonly ServerSyncStatus[],
): (server: ServerSyncStatus) => readonly ComparedPart[] {
  // The members come last, so that their digests replace those of the followers (W3).
  const usual = new Map([...findUsualDigests(followers), ...findUsualDigests(members)]);
  return (server) =>
    listDigests(server).flatMap(({ part, key, digest }) => (digest === usual.get(key) ? [] : part));
}

/**
 * Lists a server's digests. Each has a key, and only digests with the same key are compared (W1,
 * W4).
 */
function listDigests({ report, store }: ServerSyncStatus) {
  const digests: { part: ComparedPart; key: string; digest: string }[] = [];
  const served = report?.digest ?? null;
  for (const part of served === null ? [] : servedParts) {
    const { revision, version, storeVersion = 0, [part]: digest } = served!;
    // Drains do not depend on the store, so their key has no version of it.
    const key = `${revision} ${version} ${part} ${part === "drains" ? "" : storeVersion}`;
    digests.push({ part, key, digest });
  }

  if (served?.signals !== undefined) {
    const key = `${served.revision} ${served.version} signals`;
    digests.push({ part: "signals", key, digest: served.signals });
  }

  if (store?.isShared)
    digests.push({ part: "store", key: `${store.version}`, digest: store.digest });
  return digests;
}

/**
 * Finds the most frequent digest for each key. In a tie, the one that reached the count first wins.
 */
function findUsualDigests(servers: readonly ServerSyncStatus[]): ReadonlyMap<string, string> {
  const counts = new Map<string, number>();
  const usual = new Map<string, string>();
  for (const { key, digest } of servers.flatMap(listDigests)) {
    const countKey = `${key} ${digest}`;
    const count = (counts.get(countKey) ?? 0) + 1;
    if (count > (counts.get(`${key} ${usual.get(key)}`) ?? 0)) usual.set(key, digest);
    counts.set(countKey, count);
  }
  return usual;
}
