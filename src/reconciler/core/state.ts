// SPDX-License-Identifier: Apache-2.0
/**
 * The state of the reconciler between two events: which zones and maps are wanted, compiled and published.
 *
 * A version of a zone is first `compiling`, then `waiting`, then `inForce`. These can hold at once: serial 1 is in
 * force, serial 2 waits for its publication, and serial 3 is being compiled.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { BuiltMap } from "../../serving/table/build/build-map.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import type { PlacedPop } from "../../steering/geo/types.ts";
import type { MapFacts, SteeringCore } from "../../steering/planning/state.ts";
import type { DesiredState, GeoMap, Zone } from "../../steering/resource/types.ts";

/**
 * The result of the last compilation. A zone is `loading` before its first one. After an error it
 * is `stale` if an older version is served, else `failed`. `expired` is for a secondary that no
 * primary has confirmed in time.
 */
export type ZonePhase = "loading" | "loaded" | "stale" | "failed" | "expired";

/** One zone of the configuration. */
export interface ZoneRecord {
  readonly zone: Zone;
  readonly phase: ZonePhase;
  /** The serial and the number of owner names of the served version; 0 if there is none. */
  readonly serial: number;
  readonly owners: number;
  readonly faults: readonly Fault[];
  /** Compiled and not yet published. */
  readonly waiting: ReadyZone | null;
  /** A compilation was requested, and its result has not arrived. */
  readonly compiling: boolean;
  /** The zone is tied: its next version must be published together with new steering (whole-changes). */
  readonly isWithSteering: boolean;
  /** The table has a version of the zone, from this run or from an earlier one. */
  readonly inForce: boolean;
  /**
   * The zone must have a placeholder instead of data, because it is a secondary that has expired, or because it
   * is forwarded.
   */
  readonly expired: boolean;
  /** The table has a placeholder for the zone, so its names get SERVFAIL. */
  readonly held: boolean;
  /** When the zone was last compiled or found unchanged; null if it never was. */
  readonly loadedAt: number | null;
}

export interface MapRecord extends MapFacts {
  /** What the map was compiled from: the map's own fields, and the places of the POPs. */
  readonly source: readonly [GeoMap, readonly PlacedPop[]];
  /** Its octets are freed once the table has them (src/reconciler/jobs/publish.ts). */
  readonly built: BuiltMap | null;
  readonly faults: readonly Fault[];
  readonly compiling: boolean;
  /** The map is compiled from its rules alone, because its databases were refused or do not fit. */
  readonly bare: boolean;
  /**
   * A version of the map did not fit into the table, and no later one has been published
   * (shortage.ts).
   */
  readonly isSetAside: boolean;
}

/** Zones by apex. Each access creates a new record, so records cannot be compared by identity. */
export interface ZoneList {
  readonly size: number;
  has(apex: string): boolean;
  get(apex: string): ZoneRecord | undefined;
  keys(): IteratorObject<string>;
  values(): IteratorObject<ZoneRecord>;
}

/**
 * All configured zones, with a sublist for each state that is looked up often. Only zone-table.ts
 * changes it.
 */
export interface ZoneTable extends ZoneList {
  readonly compiling: ZoneList;
  /** Compiled and not yet published. */
  readonly waiting: ZoneList;
  /** The zones of `compiling` that new steering waits for. */
  readonly awaited: ZoneList;
  /** The zones of `waiting` that do not belong to new steering. */
  readonly independent: ZoneList;
  /** The zones of `waiting` that Azimuth has signed. */
  readonly signed: ZoneList;
  /** Secondaries whose first version is not in force yet, and that have no other fault. */
  readonly unreceived: ZoneList;
  /** All other zones with errors or warnings. */
  readonly faulty: ZoneList;
  /** Zones for which the table has neither data nor a placeholder. */
  readonly absent: ZoneList;
  /** Zones that are not served in their latest version, and forwarded zones. */
  readonly unsettled: ZoneList;
  /** Zones whose record was replaced since the last call of `takeTouched`. */
  readonly touched: ZoneList;
  /**
   * All zones but the public ones that a start has loaded in bulk (`finishZonesInBulk`), of which there
   * may be a million. Such a zone joins this list when it changes.
   */
  readonly individual: ZoneList;
}

/** A publication that was requested, and whose result has not arrived. */
export interface Publishing {
  /**
   * `steering`: with new maps and policies. `zones`: with removals and placeholders.
   * `ahead`: only `put`, since all else belongs to steering that still waits.
   */
  readonly kind: "steering" | "zones" | "ahead";
  /** The zones whose waiting version is published. */
  readonly put: readonly ZoneRecord[];
  /** Apexes of zones that get a placeholder. */
  readonly hold: readonly string[];
}

/** Changed by `step` of core.ts. The fields of `SteeringCore` change only by events of steering. */
export interface ControlCore extends SteeringCore {
  /** Counts the publications that changed the table, including one that is under way. */
  revision: number;
  /**
   * Configurations that become the desired state once all signed zones have signatures for them,
   * the latest first (src/features/discovery/signed.ts).
   */
  heldBack: readonly DesiredState[];
  /** Written by the functions of zone-table.ts alone. */
  readonly zones: ZoneTable;
  readonly maps: Map<string, MapRecord>;

  /** Maps, POPs, pools or policies differ from what was published. */
  steeringDirty: boolean;
  /**
   * The first `configured` event has been handled. Before that, `desired` may hold the steering of
   * a saved table.
   */
  isConfigured: boolean;
  /**
   * The steering of the first configuration has been published, or the saved table already had it.
   */
  hasStarted: boolean;

  /** Since the last publication a zone has lost its data, or was added without any. It needs a placeholder. */
  needsPlaceholders: boolean;
  /** The table may have data that is not wanted: of a former run, or of a zone that has expired. */
  mayHaveUnwantedData: boolean;
  /** Apexes that have left the configuration since the last publication. */
  readonly removed: Set<string>;
  /** Apexes whose `allowQuery` has changed since the last publication. */
  readonly changedAccess: Set<string>;
  /** Grows when an `allowQuery` changes, so that a restart does not trust the lists of the saved table. */
  accessChanges: number;

  /**
   * The deadline for the first probe results (outcomes-first), or null if nothing waits for them.
   */
  settleBy: number | null;
  /** The deadlines of the other waits (steering-waits.ts), by reason. */
  readonly waitsUntil: Map<string, number>;
  /** New steering is ready, but waits for one of these deadlines. It has not been tried yet. */
  isSteeringDelayed: boolean;

  /** The ids of the policies in the table. A zone may name them without new steering. */
  policiesInForce: Pick<ReadonlySet<string>, "has" | "keys" | "size">;
  /** By apex: the versions of policies that the signed zones in the table cover (signed-zones.ts). */
  readonly signedVersions: Map<string, SignedFacts["versions"]>;
  /** By apex: why a zone cannot be signed as it is wanted. */
  readonly signingFaults: Map<string, Fault>;

  /** Null if no publication is under way. */
  publishing: Publishing | null;
  /** When the last publication was requested; minus infinity before the first. */
  publishedAt: number;
  /** one-publication: a `turn-ended` event is on its way. */
  isPublishScheduled: boolean;
  /**
   * Zone versions that were left out of the retry after a refusal, as too large. New steering is
   * published without them if it can be.
   */
  readonly unfit: WeakSet<ReadyZone>;
  /**
   * The unpublished steering combines several changes: one came after a refusal, or they were made
   * before the start. A zone or map that does not fit may then be left out (shortage.ts).
   */
  hasSeveralChanges: boolean;
  /** Why the last publication was refused; empty if it was not. It is tried again after the next change. */
  refusal: readonly Fault[];
  /** Why the wanted steering was refused. This stays while zones alone are published. */
  steeringRefusal: readonly Fault[];
}

/**
 * The read-only part of the core that features see. serving.ts reports whether a change is served
 * yet.
 */
export interface CoreView
  extends Readonly<SteeringCore>,
    Readonly<
      Pick<
        ControlCore,
        | "revision"
        | "heldBack"
        | "zones"
        | "isConfigured"
        | "hasStarted"
        | "refusal"
        | "steeringRefusal"
        | "changedAccess"
        | "accessChanges"
      >
    > {
  readonly maps: ReadonlyMap<string, MapRecord>;
  readonly signedVersions: ReadonlyMap<string, SignedFacts["versions"]>;
  readonly signingFaults: ReadonlyMap<string, Fault>;
}

/** True for a secondary before its first transfer. It has no saved version, which is no error. */
export function isAwaitingFirstTransfer(
  core: CoreView,
  { apex, faults }: { readonly apex: string; readonly faults: readonly Fault[] },
): boolean {
  const zone = core.zones.get(apex)?.zone;
  return zone !== undefined && lacksSavedVersion(zone, faults);
}

/** Whether the zone is a secondary whose only fault, if it has any, is that its saved copy cannot be read. */
export function lacksSavedVersion({ transfer }: Zone, faults: readonly Fault[]): boolean {
  return transfer.primaries.length > 0 && faults.every(({ key }) => key === "FILE_UNREADABLE");
}
