// SPDX-License-Identifier: Apache-2.0
/**
 * The events that `step` in core.ts handles. Every event carries the time, because the core has no
 * clock.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { BuiltMap } from "../../serving/table/build/build-map.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { UnfitMap } from "../../serving/table/room.ts";
import type { Latency } from "../../steering/geo/latency.ts";
import type { Region } from "../../steering/geo/types.ts";
import type { Restored, SteeringEvent } from "../../steering/planning/event.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

export interface ServedZone {
  readonly serial: number;
  readonly owners: number;
}

/** A new configuration, complete and checked. */
export interface Configured extends Restored {
  readonly kind: "configured";
  readonly now: number;
  readonly state: DesiredState;
  /** A usable table is already in force, after a restart of the thread or from the saved table. */
  readonly tableInForce: boolean;
  /** The zones in that table, by apex. Such a zone is served even if its file has errors. */
  readonly zonesInForce?: Pick<ReadonlyMap<string, ServedZone>, "get">;
  /** All zones in that table, with its placeholders. */
  readonly apexesInForce?: Pick<ReadonlySet<string>, "size" | "has">;
  /** Finds the zones of `state` whose `allowQuery` differs from that in the table. */
  readonly findOtherAccess?: () => Iterable<string>;
  /** Ids of the policies in that table: zones may name them before the new steering is published. */
  readonly policiesInForce?: Iterable<string>;
  /** By endpoint: the time at which its schedule takes it out of service. */
  readonly ends?: ReadonlyMap<string, number>;
  /** Revision of that table: the next one follows it. */
  readonly revisionInForce?: number;
}

/** A zone was compiled, or could not be (`built` null: faults give the reason). */
export interface ZoneCompiled {
  readonly kind: "zone-compiled";
  readonly now: number;
  readonly apex: string;
  readonly built: ReadyZone | null;
  readonly faults: readonly Fault[];
  /**
   * The version is the served one plus record updates. The file was not read, so its faults still
   * apply.
   */
  readonly updated?: boolean;
  /** The version was made with settings that have changed since, so another result will follow. */
  readonly isSuperseded?: boolean;
  /**
   * The saved table has the same records and steered names, so the zone does not count as changed.
   */
  readonly isAsSaved?: boolean;
}

/**
 * These zones of a start need no job. Either the served versions were built from their current
 * files, or they come from a pack.
 */
export interface ZonesKnown {
  readonly kind: "zones-known";
  readonly now: number;
  readonly zones: readonly {
    readonly apex: string;
    /** The number of owner names in the served version. */
    readonly owners: number;
    readonly faults: readonly Fault[];
  }[];
}

/**
 * Like `ZonesKnown`, for many zones without faults. The arrays are columns with one row for each
 * zone. These are not the rows of the store.
 */
export interface RowsKnown {
  readonly kind: "rows-known";
  readonly now: number;
  readonly zones: readonly Zone[];
  readonly owners: readonly number[];
  /** Their first versions, if the table lacks them. */
  readonly built?: readonly ReadyZone[] | undefined;
}

export interface MapCompiled {
  readonly kind: "map-compiled";
  readonly now: number;
  readonly id: string;
  /** Null if the map could not be compiled. `faults` has the reason. */
  readonly built: BuiltMap | null;
  readonly regions: readonly Region[];
  /** Measured round-trip times between regions and POPs. */
  readonly latencies?: readonly Latency[];
  readonly faults: readonly Fault[];
}

/** Files of these zones or maps changed on disk. */
export interface FilesChanged {
  readonly kind: "files-changed";
  readonly now: number;
  readonly zones: readonly string[];
  readonly maps: readonly string[];
}

/** A secondary zone has expired, or has become valid again (RFC 1035 §3.3.13). */
export interface ZoneExpired {
  readonly kind: "zone-expired";
  readonly now: number;
  readonly apex: string;
  readonly expired: boolean;
}

/** The publisher has carried out a `publish` effect, or has refused it with `faults`. */
export interface PublicationDone {
  readonly kind: "publication-done";
  readonly now: number;
  readonly faults: readonly Fault[];
  /** The table was the same already: its revision stays. */
  readonly unchanged?: boolean;
  /** The maps that did not fit into the table, if steering was refused. */
  readonly unfitMaps?: readonly UnfitMap[];
}

/**
 * The event that a `call-again` effect has requested: the results of this turn of the event loop
 * have all arrived.
 */
export interface TurnEnded {
  readonly kind: "turn-ended";
  readonly now: number;
}

/** The version of a zone that is in force, or waits, was signed again. */
export interface ZoneSigned {
  readonly kind: "zone-signed";
  readonly now: number;
  readonly apex: string;
  /** Null if there is no new version to publish. */
  readonly built: ReadyZone | null;
  /** The reason why the zone could not be signed for the whole desired state. */
  readonly fault: Fault | null;
}

/**
 * Desired states that are held back until the signatures of all signed zones cover them, the latest
 * first.
 */
export interface HeldBack {
  readonly kind: "held-back";
  readonly now: number;
  readonly states: readonly DesiredState[];
}

/**
 * A tick for publications only. It replaces `tick` when the failover thread runs the ticks of
 * steering.
 */
export interface PublicationTick {
  readonly kind: "publication-tick";
  readonly now: number;
}

export type ControlEvent =
  | Configured
  | ZoneCompiled
  | ZoneSigned
  | ZonesKnown
  | RowsKnown
  | MapCompiled
  | FilesChanged
  | ZoneExpired
  | PublicationDone
  | TurnEnded
  | HeldBack
  | PublicationTick
  | SteeringEvent;
