// SPDX-License-Identifier: Apache-2.0
/**
 * The state of the loop (loop.ts), and the options that it is made from. It adds the stages that
 * build, edit, sign and receive zones to the context that they share (parts.ts).
 */

import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { type Failover, type FailoverOptions } from "../../runtime/failover/link.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { KnownZone } from "../../state/files/known-zones.ts";
import { type ForcedState } from "../../steering/health/verdict.ts";
import { type PlaceOf } from "../../steering/resource/place.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { listFollowedStates } from "../../steering/rules/orders.ts";
import { type Compilers } from "../compile/compilers.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { type Adviser } from "./advice.ts";
import { type Builds } from "./builds.ts";
import { type Edits } from "./edits.ts";
import { type Surroundings } from "./parts.ts";
import { type ReceivedStage } from "./received-zones.ts";
import { type SigningStage } from "./signing.ts";
import { type RowParts } from "./wanted-rows.ts";

export interface LoopOptions extends Surroundings {
  readonly compilerEntry: URL;
  /** For a simulation that decides when jobs end. */
  readonly compilers?: Compilers;
  readonly store?: RowParts["store"];
  /** Finds places in the configuration in force. Without it, faults of steering have no place. */
  readonly places?: () => PlaceOf;
  /** The history of changes of state, to which the loop adds the core's notes. */
  readonly transitions: TransitionRing;
  /** Finds the zones of the first configuration that need no compiling. Without it, all are compiled. */
  readonly known?: UnchangedZones;
  /** Without it, the server is in no cluster, and the messages for the prober are dropped. */
  readonly health?: Pick<FailoverOptions, "node" | "post" | "onProbes">;
}

export interface LoopState extends RowParts, Pick<LoopOptions, "known" | "transitions"> {
  readonly received: ReceivedStage;
  readonly signing: SigningStage;
  readonly edits: Edits;
  readonly builds: Builds;
  readonly adviser: Adviser;
  readonly failover: Failover;
  /** Passes the policy ids of a new version to the tracker of ALIAS records. `Loop.watchZones` sets it. */
  onZone?: (apex: string, policies: readonly string[]) => void;
  /** The ids of the maps whose retry after a passing failure is scheduled. */
  readonly retriedMaps: Set<string>;
  /** `readZones` has run, so the zones of the start are known. */
  hasReadZones: boolean;
  isClosed: boolean;
}

export type UnchangedZone = Pick<KnownZone, "files" | "digest" | "owners" | "faults"> & {
  readonly zone: Zone;
  readonly basis: ZoneBasis | undefined;
};

export interface UnchangedZones {
  /**
   * Splits off the zones that are unchanged in the saved table. Only the first call finds any. If
   * there are many, `onKnown` gets them over several turns. `onOthers` is called once, at the end.
   */
  take(
    zones: readonly Zone[],
    onKnown: (known: readonly UnchangedZone[]) => void,
    onOthers: (others: readonly Zone[]) => void,
  ): void;
  /** Keeps these zones, to record them for the next start. */
  keep(columns: ZoneColumns): void;
}

/** The forced states, such as drains, that apply to zone transfers: all, or in a cluster only the shared ones. */
export function findFollowedStates({ core, revision }: LoopState): readonly ForcedState[] {
  return listFollowedStates(core.forced, revision?.() !== undefined);
}
