// SPDX-License-Identifier: Apache-2.0
/** Decides whether the server is ready, and which zones a start waits for. */

import { servingConfiguration } from "../../steering/planning/state.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { isBusy } from "./publication.ts";
import { type ControlCore, type CoreView, type ZoneRecord } from "./state.ts";
import { isUnknownPool } from "./steering-waits.ts";
import { findZoneLack } from "./zone-lack.ts";

/** The facts from outside the core that readiness depends on. */
export interface ReadinessFacts {
  /** The server has served no zone yet. A zone that is added later must not take its address out of service. */
  readonly isStarting: boolean;
  /** The server has started without a saved table. */
  readonly isFirstTable: boolean;
  /**
   * The saved table while it serves alone; null once there is a configuration. Its count includes
   * placeholders.
   */
  readonly savedTable: { readonly zoneCount: number; readonly hasZoneWithData: boolean } | null;
  /**
   * The state of the store. `kept`: it was not lost. `away`: it is lost, and the cluster will send
   * it. `back`: the cluster has sent it since the start.
   */
  readonly store: "kept" | "away" | "back";
  /** The zones that another server signs. */
  readonly received:
    | {
        /** `any` tells whether there is such a zone, and `has` whether this is one. */
        any(): boolean;
        has(apex: string): boolean;
        /** A signed version has arrived. */
        isSigned(apex: string): boolean;
        /** The signer has no keys for the zone, so it is served unsigned. */
        isUnsigned(apex: string): boolean;
      }
    | undefined;
  /** The server waits for the first revision from its cluster. */
  readonly awaitsRevision: boolean;
  /** Readiness may still wait for the first lookups of pools that have no address yet. */
  readonly mayAwaitLookups: boolean;
  /** Null if the server may not wait for the first transfers of secondary zones, or no longer. */
  readonly transfers: FirstTransfers | null;
  /** The server has a revision, but the zones and records of the API are still on their way. */
  awaitsFirstRows(): boolean;
  /** The signatures of the zone have expired. */
  hasExpired(apex: string): boolean;
}

export interface FirstTransfers {
  /** The zones of which every source has been tried in vain. */
  readonly failed: ReadonlySet<string>;
  /** Catalogs whose members are not known yet. */
  listUnreadCatalogs(): readonly string[];
}

export interface Readiness {
  /** A server is ready with `serving` and with `no-zones`. */
  readonly kind:
    | "serving"
    | "no-zones"
    | "no-revision"
    | "none-loaded"
    | "all-expired"
    | `awaits-${"store" | "signatures" | "keys" | "publication" | "rows" | "lookups" | "transfers"}`;
  /** The zones or pools concerned. */
  readonly count?: number;
}

/**
 * Reports the first reason why the server is not ready, in this order: no revision, a wait of the
 * start (`START_WAITS`), no zone with data, only expired signatures, first lookups, first
 * transfers.
 */
export function judgeReadiness(core: ControlCore, facts: ReadinessFacts): Readiness {
  const { savedTable, isStarting } = facts;
  const isServing = savedTable?.hasZoneWithData ?? core.zones.values().some((zone) => zone.inForce);
  if (!isServing && facts.awaitsRevision) return { kind: "no-revision" };

  const wait = isStarting ? findStartWait(core, facts) : null;
  if (wait !== null) return wait;

  if (!isServing) {
    const count = savedTable?.zoneCount ?? core.zones.size;
    return { kind: count > 0 ? "none-loaded" : "no-zones", count };
  }
  if (hasOnlyExpired(core, facts)) return { kind: "all-expired" };

  const mayAwaitPools = isStarting && facts.mayAwaitLookups;
  const unknownPoolCount = mayAwaitPools
    ? servingConfiguration(core).desired.pools.filter(isUnknownPool).length
    : 0;
  if (unknownPoolCount > 0) return { kind: "awaits-lookups", count: unknownPoolCount };

  const transferCount =
    isStarting && facts.transfers ? countAwaitedTransfers(core, facts.transfers) : 0;
  return transferCount > 0
    ? { kind: "awaits-transfers", count: transferCount }
    : { kind: "serving" };
}

/**
 * Counts the secondary zones whose first version is on its way, and the served catalogs whose
 * members are not known yet. Zones that have failed or expired do not count.
 */
function countAwaitedTransfers({ zones }: CoreView, transfers: FirstTransfers): number {
  const failed = [...transfers.failed].filter((apex) => zones.unreceived.has(apex));

  // The members of a catalog are added a moment after it is published.
  const catalogs = transfers.listUnreadCatalogs().filter((apex) => zones.get(apex)?.inForce);
  return zones.unreceived.size - failed.length + catalogs.length;
}

/**
 * Whether every served zone comes from a signer and has expired signatures. The server is then cut
 * off from its signers: resolvers reject all its answers, while other servers may be healthy.
 */
function hasOnlyExpired({ zones }: CoreView, { received, hasExpired }: ReadinessFacts): boolean {
  if (!received?.any()) return false;
  return zones
    .values()
    .every(({ zone: { apex }, inForce }) => !inForce || (received.has(apex) && hasExpired(apex)));
}

/**
 * The things that a starting server waits for, in the order of reporting. Each function counts the
 * zones that wait.
 */
const START_WAITS = [
  ["awaits-store", countWithoutStore],
  ["awaits-signatures", countWithoutSignatures],
  ["awaits-keys", countWithoutKeys],
  ["awaits-publication", countUnpublished],
] as const;

function findStartWait(core: ControlCore, facts: ReadinessFacts): Readiness | null {
  for (const [kind, countZones] of START_WAITS) {
    const count = countZones(core, facts);
    if (count > 0) return { kind, count };
  }
  return facts.isFirstTable && facts.awaitsFirstRows() ? { kind: "awaits-rows" } : null;
}

/**
 * Counts the primary zones that are not served because the store was lost. While it is away all
 * unserved ones count, and after its return only those that are about to be served. `unsettled` has
 * every zone that is not served in its latest version.
 */
function countWithoutStore({ zones }: CoreView, { store }: ReadinessFacts): number {
  if (store === "kept") return 0;

  // A job that began before the store was back fails later, and is repeated with the next tick.
  const isComing = (record: ZoneRecord): boolean =>
    record.compiling || record.waiting !== null || findZoneLack(record) === "store";
  return [...zones.unsettled.values()].filter(
    (record) => isPrimary(record.zone) && !record.inForce && (store === "away" || isComing(record)),
  ).length;
}

/** Zones whose signer has sent no signed version yet. A zone with an error of its own does not count. */
function countWithoutSignatures({ zones }: CoreView, { received }: ReadinessFacts): number {
  if (!received?.any()) return 0;

  const isAwaited = (record: ZoneRecord): boolean =>
    (record.compiling || findZoneLack(record) === "signatures") &&
    received.has(record.zone.apex) &&
    !received.isSigned(record.zone.apex);
  const records = new Set([...zones.compiling.values(), ...zones.unsettled.values()]);
  return [...records].filter(isAwaited).length;
}

/** Zones that a signer cannot serve until it has fetched their keys from the cluster. */
function countWithoutKeys({ zones }: CoreView): number {
  const isAwaited = (record: ZoneRecord): boolean =>
    !record.inForce && findZoneLack(record) === "keys";
  return [...zones.faulty.values()].filter(isAwaited).length;
}

/**
 * Counts the zones that are about to be served for the first time. A server is not ready just
 * because other zones were published ahead of them.
 */
function countUnpublished(core: ControlCore, { isFirstTable, received }: ReadinessFacts): number {
  // If the core is idle, a compiled zone was refused, and may wait for ever.
  const compiled = isBusy(core)
    ? [...core.zones.waiting.values()].filter(({ inForce }) => !inForce)
    : [];

  // Without a saved table, the start waits for every primary. With one, it waits only for a zone
  // whose signer has no keys for it, since this server then serves it unsigned.
  const delaysStart = (zone: ZoneRecord["zone"]): boolean =>
    isFirstTable ? isPrimary(zone) : !!received?.isUnsigned(zone.apex);
  const isAwaited = ({ zone, inForce, waiting }: ZoneRecord): boolean =>
    !inForce && !waiting && delaysStart(zone);
  return compiled.length + [...core.zones.compiling.values().filter(isAwaited)].length;
}
