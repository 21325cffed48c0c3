// SPDX-License-Identifier: Apache-2.0
/**
 * The answer to "is it served?", for a zone and for the steering.
 * Replies, exit codes and the reports to a cluster are made from it.
 *
 * Invariants
 *   served-is-true    `served` means that the table has what is wanted at this moment.
 *   pending-ends      `pending` ends without a further change. What may wait for ever is `failed`.
 *   own-work-only     A zone is pending only for its own jobs, and for the steering that it needs.
 */
import { errorsOf, type Fault, type FaultKey } from "../base/faults.ts";
import { isBusy, isSteeringHeldBack, mapsCompiling, mapsComplete } from "./publication.ts";
import { uncoveredZones } from "./signed-zones.ts";
import type { ControlCore, CoreView, ZoneRecord } from "./state.ts";

export type Serving =
  | { readonly kind: "served" }
  | { readonly kind: "pending"; readonly awaits: "job" | "keys" | "publication" }
  /** An earlier version or a placeholder is served. `faults` has only errors, and may be empty. */
  | { readonly kind: "failed"; readonly faults: readonly Fault[] };

/** Something that other servers send. The zone is tried again when it has come. */
type Lack = "revision" | "store" | "keys" | "signatures";

/** The work outside of the core. Without an apex: for any zone. */
export interface Jobs {
  /** The core counts a zone as compiled after the first result, even if another one follows. */
  isRunning(apex?: string): boolean;
  awaitsKeys(apex?: string): boolean;
}

export interface ServingView extends Jobs {
  /** A zone that is not configured is served once it has left the table. */
  ofZone(apex: string): Serving;
  /** POPs, pools, maps and policies. */
  ofSteering(): Serving;
  /** What any zone or the steering still waits for. `errorsOfAll` has what has failed. */
  awaited(): "job" | "keys" | null;
  /** Why the table has refused the version of the zone that is ready; empty if it has not. */
  refusalOf(apex: string): readonly Fault[];
  /** Other POPs, pools, maps or policies are wanted than the table has. */
  hasNewSteering(): boolean;
  /** New steering waits for a source or a host name to answer. */
  awaitsSources(): boolean;
  /** Zones that are not configured any more, and still in the table. */
  readonly leaving: ReadonlySet<string>;
  /** Zones that are compiled, and wait to be served for the first time. Not those that may wait for ever. */
  countComing(): number;
}

const SERVED: Serving = { kind: "served" };
const AWAITS_JOB: Serving = { kind: "pending", awaits: "job" };
const AWAITS_KEYS: Serving = { kind: "pending", awaits: "keys" };
const AWAITS_PUBLICATION: Serving = { kind: "pending", awaits: "publication" };

const LACKS: Partial<Record<FaultKey, Lack>> = {
  ZONE_AWAITS_REVISION: "revision",
  ZONE_STORE_UNREADABLE: "store",
  DNSSEC_KEY_AWAITED: "keys",
  DNSSEC_NOT_RECEIVED: "signatures",
};

export function createServingView(core: ControlCore, jobs: Jobs): ServingView {
  return {
    ...jobs,
    ofZone: (apex) => ofZone(core, jobs, apex),
    ofSteering: () => ofSteering(core, jobs),
    refusalOf: (apex) => refusalOf(core, apex),
    hasNewSteering: () => core.steeringDirty,
    awaitsSources: () => core.sourcesBy !== null,
    leaving: core.removed,
    countComing: () =>
      isBusy(core) ? [...core.zones.waiting.values()].filter(({ inForce }) => !inForce).length : 0,
    awaited() {
      if (isBusy(core) || jobs.isRunning()) return "job";
      return jobs.awaitsKeys() ? "keys" : null;
    },
  };
}

/** A publication that is due may end the refusal. */
export function refusalOf(core: ControlCore, apex: string): readonly Fault[] {
  return core.zones.waiting.has(apex) && !core.isPublishScheduled ? core.refusal : [];
}

/** For the status and the console. A version that the table refuses, as for want of room, leaves an older one in force, or none. */
export function phaseOf(
  core: CoreView,
  { phase, waiting, inForce }: ZoneRecord,
): ZoneRecord["phase"] {
  if (phase !== "loaded" || waiting === null || core.refusal.length === 0) return phase;
  return inForce ? "stale" : "failed";
}

export function lackOf({ faults }: Pick<ZoneRecord, "faults">): Lack | undefined {
  return faults.map(({ key }) => LACKS[key]).find((lack) => lack !== undefined);
}

const failed = (faults: readonly Fault[]): Serving => ({
  kind: "failed",
  faults: errorsOf(faults),
});
const mapFaults = ({ maps }: CoreView): Fault[] => [...maps.values()].flatMap((m) => m.faults);

function ofZone(core: ControlCore, jobs: Jobs, apex: string): Serving {
  const record = core.zones.get(apex);
  if (record === undefined) return core.removed.has(apex) ? unpublished(core, jobs, false) : SERVED;
  if (record.compiling || jobs.isRunning(apex)) return AWAITS_JOB;
  if (record.waiting !== null) return unpublished(core, jobs, record.waiting.policies.length > 0);
  if (jobs.awaitsKeys(apex)) return AWAITS_KEYS;
  return record.phase === "loaded" ? SERVED : failed(record.faults);
}

/** For what is ready, and not in the table. */
function unpublished(core: ControlCore, jobs: Jobs, isSteered: boolean): Serving {
  if (core.isPublishScheduled) return AWAITS_PUBLICATION;
  const steering = core.steeringDirty ? ofSteering(core, jobs) : SERVED;
  if (steering.kind === "pending") return AWAITS_PUBLICATION;
  if (steering.kind === "failed" && isSteered) return steering;
  return core.refusal.length > 0 ? failed(core.refusal) : AWAITS_PUBLICATION;
}

function ofSteering(core: ControlCore, jobs: Jobs): Serving {
  if (mapsCompiling(core)) return AWAITS_JOB;
  if (!core.steeringDirty) return SERVED;
  // Until then a refusal is that of an earlier attempt.
  if (isSteeringHeldBack(core) || uncoveredZones(core).some((apex) => jobs.isRunning(apex)))
    return AWAITS_JOB;
  if (core.isPublishScheduled || core.isSteeringDelayed) return AWAITS_PUBLICATION;
  if (core.refusal.length > 0) return failed(core.refusal);
  return mapsComplete(core) ? AWAITS_PUBLICATION : failed(mapFaults(core));
}

/** The errors that are known so far, also while something is pending. */
export function errorsOfAll(core: CoreView, counts: (record: ZoneRecord) => boolean): Fault[] {
  const zones = core.zones.unsettled
    .values()
    .filter((one) => one.phase !== "loaded" && counts(one));
  return errorsOf([...core.refusal, ...zones.flatMap(({ faults }) => faults), ...mapFaults(core)]);
}
