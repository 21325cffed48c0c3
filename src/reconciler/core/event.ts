// SPDX-License-Identifier: Apache-2.0
/** What can happen to the control plane. Every event carries the time; the core has no clock. */

import type { Fault } from "../../base/common/faults.ts";
import type { BuiltMap } from "../../serving/table/build/build-map.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { UnfitMap } from "../../serving/table/room.ts";
import type { Latency } from "../../steering/geo/latency.ts";
import type { Region } from "../../steering/geo/types.ts";
import type { Restored, SteeringEvent } from "../../steering/planning/event.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

/** A new configuration, complete and checked. */
export interface Configured extends Restored {
  readonly kind: "configured";
  readonly now: number;
  readonly state: DesiredState;
  /** A table that can serve is in force already: a restart, or the saved table. */
  readonly tableInForce: boolean;
  /** Serials of the zones in that table by apex; a zone among them serves though its file is bad. */
  readonly zonesInForce?: Pick<ReadonlyMap<string, number>, "get">;
  /** All zones in that table, with its placeholders. */
  readonly apexesInForce?: Pick<ReadonlySet<string>, "size" | "has">;
  /** Finds the zones of `state` that this table has with another `allowQuery`. */
  readonly findOtherAccess?: () => Iterable<string>;
  /** Ids of the policies in that table: zones may name them before the new steering is published. */
  readonly policiesInForce?: Iterable<string>;
  /** As in `Wanted`. */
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
  /** It is what was served, with updates on top: its file is as good or bad as before. */
  readonly updated?: boolean;
  /** It was made with earlier settings, so the zone is still being compiled. */
  readonly isSuperseded?: boolean;
  /** The saved table has the same records and steered names, so it is no part of what has changed. */
  readonly isAsSaved?: boolean;
}

/** These zones need no compiling: what serves was compiled from their files as they are. */
export interface ZonesKnown {
  readonly kind: "zones-known";
  readonly now: number;
  readonly zones: readonly {
    readonly apex: string;
    readonly owners: number;
    readonly faults: readonly Fault[];
  }[];
}

export interface MapCompiled {
  readonly kind: "map-compiled";
  readonly now: number;
  readonly id: string;
  readonly built: BuiltMap | null;
  readonly regions: readonly Region[];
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

/** A secondary's data may be served no longer, or may be again (RFC 1035 §3.3.13). */
export interface ZoneExpired {
  readonly kind: "zone-expired";
  readonly now: number;
  readonly apex: string;
  readonly expired: boolean;
}

/** The publisher carried out or refused what it was asked for. */
export interface PublicationDone {
  readonly kind: "publication-done";
  readonly now: number;
  readonly faults: readonly Fault[];
  /** The table was the same already: its revision stays. */
  readonly unchanged?: boolean;
  /** After a refusal of steering. */
  readonly unfitMaps?: readonly UnfitMap[];
}

/** What an effect `call-again` asked for. */
export interface TurnEnded {
  readonly kind: "turn-ended";
  readonly now: number;
}

/** The version of a zone that is in force, or waits, was signed again. */
export interface ZoneSigned {
  readonly kind: "zone-signed";
  readonly now: number;
  readonly apex: string;
  /** Null: nothing new is to be published. */
  readonly built: ReadyZone | null;
  /** Why it is not signed for all that is wanted. */
  readonly fault: Fault | null;
}

/** States that would be wanted if signed zones covered them, the latest first. */
export interface HeldBack {
  readonly kind: "held-back";
  readonly now: number;
  readonly states: readonly DesiredState[];
}

/** The rest of a tick, where the failover thread has the ticks of steering. */
export interface PublicationTick {
  readonly kind: "publication-tick";
  readonly now: number;
}

export type ControlEvent =
  | Configured
  | ZoneCompiled
  | ZoneSigned
  | ZonesKnown
  | MapCompiled
  | FilesChanged
  | ZoneExpired
  | PublicationDone
  | TurnEnded
  | HeldBack
  | PublicationTick
  | SteeringEvent;
