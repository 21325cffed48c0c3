// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether a zone or the steering is served, pending or failed. Replies, exit codes and the
 * reports to a cluster are made from these answers.
 *
 * Invariants
 *   served-is-true    `served` means that the table has what is wanted at this moment.
 *   pending-ends      `pending` ends without a further change. What may wait for ever is `failed`.
 *   own-work-only     A zone is pending only for its own jobs, and for the steering that it needs.
 *   own-result        Steering that is still compiled, signed or delayed is pending, whatever was refused before it.
 *
 * Example: a reload adds a policy and steers a name of example.org with it. While the zone is compiled, the zone and
 * the steering are pending, and all other zones are served. If the table then has no room, both have failed with
 * TABLE_FULL, and their previous versions stay in service.
 */
import { errorsOf, type Fault, hasError } from "../../base/common/faults.ts";
import { findLeftOut } from "../../dns/zone/left-out.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { isBusy } from "./publication.ts";
import { judgeReadiness, type Readiness, type ReadinessFacts } from "./readiness.ts";
import { awaitsSignatures, listUncoveredZones } from "./signed-zones.ts";
import { type ControlCore, type CoreView, type ZoneRecord } from "./state.ts";
import { areMapsComplete, awaitsCompilingZones, isAnyMapCompiling } from "./steering-waits.ts";

export type Serving =
  | { readonly kind: "served" }
  | { readonly kind: "pending"; readonly awaits: "job" | "keys" | "publication" }
  /** An earlier version or a placeholder is served. `faults` has only the causes, and may be empty. */
  | { readonly kind: "failed"; readonly faults: readonly Fault[] };

/**
 * The work that runs outside the core. Without an apex, a method tells whether it holds for at
 * least one zone.
 */
export interface Jobs {
  /** The core counts a zone as compiled after the first result, even if another one follows. */
  isRunning(apex?: string): boolean;
  awaitsKeys(apex?: string): boolean;
  /** Another server signs the zone for this one. */
  isReceived(apex: string): boolean;
}

export interface ServingView extends Jobs {
  /** A zone that is not configured is served once it has left the table. */
  ofZone(apex: string): Serving;
  /** POPs, pools, maps and policies. */
  ofSteering(): Serving;
  /** Covers only the compilation of the map. `ofSteering` shows whether it is in the table. */
  ofMap(id: string): Serving;
  /** `steering` is the result of `ofSteering`, which is too slow to be repeated for each name. */
  ofSteeredName(apex: string, owner: string, steering: Serving): Serving;
  /** What any zone or the steering still waits for. `listAllKnownErrors` lists the failures. */
  awaited(): "job" | "keys" | null;
  /** Why the table has refused the version of the zone that is ready; empty if it has not. */
  refusalOf(apex: string): readonly Fault[];
  /** The wanted POPs, pools, maps or policies differ from those in the table. */
  hasNewSteering(): boolean;
  /** New steering waits for a source or a host name to answer. */
  awaitsSources(): boolean;
  /** Zones that are not configured any more, and still in the table. */
  readonly leaving: ReadonlySet<string>;
  /** The zone is pending because it is read again or has an unpublished version, not just for a job on its rows. */
  awaitsVersion(apex: string): boolean;
  /**
   * The apexes of `leaving`, and of the secondary zones made by API that the table still lacks.
   * The reply to their deletion or creation waits for them. Empty if more than `max` zones come or go.
   */
  listAddedOrLeaving(max: number): string[];
  /** Decides whether a server that has a table is ready. */
  judgeReadiness(facts: ReadinessFacts): Readiness;
}

const SERVED: Serving = { kind: "served" };
const AWAITS_JOB: Serving = { kind: "pending", awaits: "job" };
const AWAITS_KEYS: Serving = { kind: "pending", awaits: "keys" };
const AWAITS_PUBLICATION: Serving = { kind: "pending", awaits: "publication" };

export function createServingView(core: ControlCore, jobs: Jobs): ServingView {
  return {
    ...jobs,
    ofZone: (apex) => judgeZone(core, jobs, apex),
    ofSteering: () => judgeSteering(core, jobs),
    ofMap: (id) => judgeMap(core, id),
    ofSteeredName(apex, owner, steering) {
      const waitsForSteering = steering.kind !== "served" && core.zones.waiting.has(apex);
      return waitsForSteering ? steering : judgeSteeredName(core, jobs, apex, owner);
    },
    refusalOf: (apex) => listZoneRefusalFaults(core, apex),
    hasNewSteering: () => core.steeringDirty,
    awaitsSources: () => core.waitsUntil.has("sources"),
    leaving: core.removed,
    awaitsVersion(apex) {
      const record = core.zones.get(apex);
      const hasNewVersion = record !== undefined && (record.compiling || record.waiting !== null);
      return hasNewVersion && judgeZone(core, jobs, apex).kind === "pending";
    },
    listAddedOrLeaving: (max) => listAddedOrLeaving(core, max),
    judgeReadiness: (facts) => judgeReadiness(core, facts),
    awaited() {
      if (isBusy(core) || jobs.isRunning() || awaitsSigner(core, jobs)) return "job";
      return jobs.awaitsKeys() ? "keys" : null;
    },
  };
}

/** Why the table has refused the waiting version. Empty while a publication is due, since that may succeed. */
export function listZoneRefusalFaults(core: ControlCore, apex: string): readonly Fault[] {
  return core.zones.waiting.has(apex) && !core.isPublishScheduled ? core.refusal : [];
}

/**
 * The phase that the status and the console show. A zone that has compiled counts as `stale` or `failed` while the
 * table refuses it, for example because it is full.
 */
export function getShownPhase(
  core: CoreView,
  { phase, waiting, inForce }: ZoneRecord,
): ZoneRecord["phase"] {
  const isRefused = phase === "loaded" && waiting !== null && core.refusal.length > 0;
  if (!isRefused) return phase;
  return inForce ? "stale" : "failed";
}

function failWith(faults: readonly Fault[]): Serving {
  return { kind: "failed", faults: errorsOf(faults) };
}

function listMapFaults({ maps }: CoreView): Fault[] {
  return [...maps.values()].flatMap((map) => map.faults);
}

function judgeZone(core: ControlCore, jobs: Jobs, apex: string): Serving {
  const record = core.zones.get(apex);
  if (record === undefined)
    return core.removed.has(apex) ? judgeUnpublished(core, jobs, { isSteered: false }) : SERVED;

  if (record.compiling || jobs.isRunning(apex)) return AWAITS_JOB;
  if (record.waiting !== null)
    return judgeUnpublished(core, jobs, { isSteered: record.waiting.policies.length > 0 });
  if (jobs.awaitsKeys(apex)) return AWAITS_KEYS;

  return record.phase === "loaded" ? SERVED : failWith(record.faults);
}

/** Judges a version or a removal that is ready, but not in the table yet. */
function judgeUnpublished(
  core: ControlCore,
  jobs: Jobs,
  { isSteered }: { isSteered: boolean },
): Serving {
  if (core.isPublishScheduled) return AWAITS_PUBLICATION;

  // If new steering is wanted, the zone is published together with it.
  const steering = core.steeringDirty ? judgeSteering(core, jobs) : SERVED;
  if (steering.kind === "pending") return AWAITS_PUBLICATION;
  // A zone without steered names does not fail with the steering.
  if (steering.kind === "failed" && isSteered) return steering;

  return core.refusal.length > 0 ? failWith(core.refusal) : AWAITS_PUBLICATION;
}

/**
 * New steering is pending while it waits for maps, zones, signatures or its publication. Otherwise
 * it has failed if the table has refused it, or if a policy has no valid map.
 */
function judgeSteering(core: ControlCore, jobs: Jobs): Serving {
  if (isAnyMapCompiling(core)) return AWAITS_JOB;
  if (!core.steeringDirty) return SERVED;

  // During the waits below the steering has not been tried yet, and `core.refusal` belongs to an
  // earlier attempt (own-result).
  if (awaitsCompilingZones(core)) return AWAITS_JOB;
  if (listUncoveredZones(core).some((apex) => jobs.isRunning(apex))) return AWAITS_JOB;
  if (core.isPublishScheduled || core.isSteeringDelayed) return AWAITS_PUBLICATION;
  if (awaitsSigner(core, jobs)) return AWAITS_PUBLICATION;

  if (core.refusal.length > 0) return failWith(core.refusal);
  return areMapsComplete(core) ? AWAITS_PUBLICATION : failWith(listMapFaults(core));
}

/**
 * Whether new steering has not been tried yet, because it waits for another server's signatures. It
 * is true only while the refusal of an earlier publication is on record, which must not count as
 * the result of this steering (own-result).
 */
function awaitsSigner(core: ControlCore, { isReceived }: Jobs): boolean {
  const isUntried = core.steeringDirty && core.steeringRefusal.length === 0;
  if (core.refusal.length === 0 || !isUntried || !areMapsComplete(core)) return false;

  const needsSigner = listUncoveredZones(core).some((apex) => isReceived(apex));
  return needsSigner && awaitsSignatures(core);
}

function judgeMap({ maps }: CoreView, id: string): Serving {
  const { compiling = false, faults = [] } = maps.get(id) ?? {};
  if (compiling) return AWAITS_JOB;
  return hasError(faults) ? failWith(faults) : SERVED;
}

function judgeSteeredName(core: ControlCore, jobs: Jobs, apex: string, owner: string): Serving {
  const zone = judgeZone(core, jobs, apex);
  // `isLate`: another server is still working on the zone, so the failure is not final.
  if (zone.kind === "failed" && zone.faults[0]?.isLate) return AWAITS_JOB;
  if (zone.kind !== "served") return zone;

  // A steered name that was left out is only a warning for its zone, but a failure for the name
  // itself.
  const leftOut = findLeftOut(core.zones.get(apex)?.faults ?? [], owner);
  return leftOut === undefined ? SERVED : { kind: "failed", faults: [leftOut] };
}

function listAddedOrLeaving({ zones: { absent }, removed }: ControlCore, max: number): string[] {
  if (absent.size + removed.size > max) return [];

  const added = [...absent.values()].filter(({ zone }) => zone.isFromApi && isSecondary(zone));
  return [...added.map(({ zone }) => zone.apex), ...removed];
}

/**
 * The errors that are known so far, also while something is pending. `isIncluded` selects the
 * zones.
 */
export function listAllKnownErrors(
  core: CoreView,
  isIncluded: (record: ZoneRecord) => boolean,
): Fault[] {
  const zoneFaults = core.zones.unsettled
    .values()
    .filter((record) => record.phase !== "loaded" && isIncluded(record))
    .flatMap(({ faults }) => faults);
  return errorsOf([...core.refusal, ...zoneFaults, ...listMapFaults(core)]);
}

/** False if the table has refused new steering or a removal. A refused zone is like one with errors: the rest is served. */
export function isConfigurationInForce(
  core: CoreView,
  view: Pick<ServingView, "hasNewSteering" | "leaving">,
): boolean {
  const isUnpublished = view.hasNewSteering() || view.leaving.size > 0;
  return core.refusal.length === 0 || !isUnpublished;
}
