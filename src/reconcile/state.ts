// SPDX-License-Identifier: Apache-2.0
/** What is wanted of zones and maps, what is compiled, and what is published. */

import type { Fault } from "../base/faults.ts";
import type { PlacedPop } from "../geo/types.ts";
import type { MapFacts, SteeringCore } from "../planning/state.ts";
import type { DesiredState, GeoMap, Zone } from "../resource/types.ts";
import type { BuiltMap } from "../table/build/build-map.ts";
import type { ReadyZone } from "../table/packed-zone.ts";
import type { SignedFacts } from "../table/signed-facts.ts";

export type ZonePhase = "loading" | "loaded" | "stale" | "failed" | "expired";

/** One zone of the configuration. */
export interface ZoneRecord {
  readonly zone: Zone;
  readonly phase: ZonePhase;
  /** Serial and owner names of the version that serves; 0 if none does. */
  readonly serial: number;
  readonly owners: number;
  readonly faults: readonly Fault[];
  /** Compiled and not yet published. */
  readonly waiting: ReadyZone | null;
  /** Asked for and not yet reported. */
  readonly compiling: boolean;
  /** What is compiled or waits is published together with new steering (whole-changes). */
  readonly isWithSteering: boolean;
  /** A version of it is in the table: compiled by this core, or by one before it. */
  readonly inForce: boolean;
  /**
   * A placeholder is in the table, or is to be: no primary has confirmed what we have for too long, or
   * the zone is forwarded.
   */
  readonly expired: boolean;
  /** A placeholder is in the table: it has never been good, and its names get SERVFAIL. */
  readonly held: boolean;
  readonly loadedAt: number | null;
}

export interface MapRecord extends MapFacts {
  /** What it was compiled from: the map's own fields, and the places of the POPs. */
  readonly source: readonly [GeoMap, readonly PlacedPop[]];
  /** Its octets are freed once the table has them (src/job-loop/publish.ts). */
  readonly built: BuiltMap | null;
  readonly faults: readonly Fault[];
  readonly compiling: boolean;
  /** It is compiled from its rules alone, because its databases were refused. */
  readonly bare: boolean;
}

/** Zones by apex. A record is made when it is asked for, so two of one zone are not the same object. */
export interface ZoneList {
  readonly size: number;
  has(apex: string): boolean;
  get(apex: string): ZoneRecord | undefined;
  keys(): IteratorObject<string>;
  values(): IteratorObject<ZoneRecord>;
}

/** Only putZone and dropZone of zone-table.ts change it. */
export interface ZoneTable extends ZoneList {
  readonly compiling: ZoneList;
  /** Compiled and not yet published. */
  readonly waiting: ZoneList;
  /** Those of `compiling` that new steering waits for. */
  readonly awaited: ZoneList;
  /** Those of `waiting` that do not belong to new steering. */
  readonly independent: ZoneList;
  /** Those of `waiting` that Azimuth has signed. */
  readonly signed: ZoneList;
  /** With errors or warnings. */
  readonly faulty: ZoneList;
  /** Neither data nor a placeholder of them is in the table. */
  readonly absent: ZoneList;
  /** All but those that are loaded and served in their last version. Forwarded zones are here too. */
  readonly unsettled: ZoneList;
  /** Those with a new record since `takeTouched`. */
  readonly touched: ZoneList;
}

export interface Publishing {
  /**
   * `steering`: with new maps and policies. `zones`: with removals and placeholders.
   * `ahead`: only `put`, since all else belongs to steering that still waits.
   */
  readonly kind: "steering" | "zones" | "ahead";
  readonly put: readonly ZoneRecord[];
  /** Apexes of zones that get a placeholder. */
  readonly hold: readonly string[];
}

/** Mutable, with one owner: the step function. What it extends changes only by events of steering. */
export interface ControlCore extends SteeringCore {
  /** Counts publications that changed something: the revision in force, or asked for. */
  revision: number;
  /** States that would be wanted if signed zones covered them, the latest first (src/features/discovery/signed.ts). */
  heldBack: readonly DesiredState[];
  /** Written by the functions of zone-table.ts alone. */
  readonly zones: ZoneTable;
  readonly maps: Map<string, MapRecord>;
  /** Maps, POPs, pools or policies differ from what was published. */
  steeringDirty: boolean;
  /** A configuration has been taken. Before that `desired` may have the rules of a saved table. */
  isConfigured: boolean;
  /** The first configuration has been published with its steering, or the saved table has that. */
  hasStarted: boolean;
  /** Since the last publication zones lost their data, or came without. */
  zonesDirty: boolean;
  /** The table may have data that is not wanted: of a former run, or of a zone that has expired. */
  mayHaveUnwanted: boolean;
  /** Apexes that have left the configuration since the last publication. */
  readonly removed: Set<string>;
  /** Until then plans wait for the first outcomes, because a good table serves; null: no wait. */
  settleBy: number | null;
  /** sources-first: the end of the wait; null without one. */
  sourcesBy: number | null;
  /** The same for the verdicts on endpoints that replace others (src/planning/handover.ts). */
  handoverBy: number | null;
  /** New steering is ready, and waits for sources, first outcomes or a handover. It has not been tried yet. */
  isSteeringDelayed: boolean;
  /** Policies that a zone may name without new steering. */
  policiesInForce: ReadonlySet<string>;
  /** By apex: the versions of policies that the signed zones in the table cover (signed-zones.ts). */
  readonly signedVersions: Map<string, SignedFacts["versions"]>;
  /** By apex: why a zone cannot be signed as it is wanted. */
  readonly signingFaults: Map<string, Fault>;
  /** What was asked to be published and is not reported yet; null if nothing is under way. */
  publishing: Publishing | null;
  /** When something was last asked to be published; minus infinity if nothing ever was. */
  publishedAt: number;
  isPublishScheduled: boolean;
  /** Versions that the table has refused, and that are not among the fewer ones tried next. */
  readonly unfit: WeakSet<ReadyZone>;
  /** What the last publication was refused for; it is tried again when something has changed. */
  refusal: readonly Fault[];
  /** The part of it that is about steering: it stays while zones alone are published. */
  steeringRefusal: readonly Fault[];
}

/** What features see. It changes only by events; serving.ts says how far a change has come. */
export interface CoreView
  extends Readonly<SteeringCore>,
    Readonly<
      Pick<
        ControlCore,
        "revision" | "heldBack" | "zones" | "isConfigured" | "hasStarted" | "refusal"
      >
    > {
  readonly maps: ReadonlyMap<string, MapRecord>;
  readonly signedVersions: ReadonlyMap<string, SignedFacts["versions"]>;
  readonly signingFaults: ReadonlyMap<string, Fault>;
}

/** A secondary whose first transfer has not come yet: nothing is wrong with it. */
export function isAwaited(
  core: CoreView,
  { apex, faults }: { readonly apex: string; readonly faults: readonly Fault[] },
): boolean {
  const zone = core.zones.get(apex)?.zone;
  const isSecondary = zone !== undefined && zone.transfer.primaries.length > 0;
  return isSecondary && faults.every((one) => one.key === "FILE_UNREADABLE");
}
