// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether a zone or the steering is served, pending or failed, and whether the server is
 * ready. Replies, exit codes, readiness and the reports to a cluster are made from these answers.
 * `core.refusal` has the faults with which the table refused the last publication. A "signer" is a
 * server that has the keys of a zone; the others "receive" the signed zone from it. A "revision" is
 * a configuration that the cluster distributes.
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
import { errorsOf, type Fault, type FaultKey, hasError } from "../../base/common/faults.ts";
import { findLeftOut } from "../../dns/zone/left-out.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import {
  areMapsComplete,
  isAnyMapCompiling,
  isBusy,
  isSteeringHeldBack,
  isUnknownPool,
} from "./publication.ts";
import { findSigningObstacle, listUncoveredZones } from "./signed-zones.ts";
import {
  type ControlCore,
  type CoreView,
  isAwaitingFirstTransfer as lacksOnlyTransfer,
  type ZoneRecord,
} from "./state.ts";

export type Serving =
  | { readonly kind: "served" }
  | { readonly kind: "pending"; readonly awaits: "job" | "keys" | "publication" }
  /** An earlier version or a placeholder is served. `faults` has only the causes, and may be empty. */
  | { readonly kind: "failed"; readonly faults: readonly Fault[] };

/** Something that a zone needs from another server. The zone is tried again when it has arrived. */
type Lack = "revision" | "store" | "keys" | "signatures";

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
   * Empty if more than `max` zones come or go.
   */
  listAddedOrLeaving(max: number): string[];
  /** Decides whether a server that has a table is ready. */
  judgeReadiness(facts: ReadinessFacts): Readiness;
}

/** The facts from outside the core that readiness depends on. */
interface ReadinessFacts {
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
  /** The server waits for its first revision, the configuration that its cluster distributes. */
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
  /** Every source of the zone has been tried in vain. */
  hasFailed(apex: string): boolean;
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

const SERVED: Serving = { kind: "served" };
const AWAITS_JOB: Serving = { kind: "pending", awaits: "job" };
const AWAITS_KEYS: Serving = { kind: "pending", awaits: "keys" };
const AWAITS_PUBLICATION: Serving = { kind: "pending", awaits: "publication" };

/** The faults that mean only that something has not arrived yet. */
const LACKS: Partial<Record<FaultKey, Lack>> = {
  ZONE_AWAITS_REVISION: "revision",
  ZONE_STORE_UNREADABLE: "store",
  DNSSEC_KEY_AWAITED: "keys",
  DNSSEC_NOT_RECEIVED: "signatures",
};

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
    awaitsSources: () => core.sourcesBy !== null,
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

/** The thing that the zone still needs from other servers, according to its faults. */
export function findZoneLack({ faults }: Pick<ZoneRecord, "faults">): Lack | undefined {
  return faults.map(({ key }) => LACKS[key]).find((lack) => lack !== undefined);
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
    // A zone that is not configured counts as served once it has left the table. The `false` is
    // `isSteered`.
    return core.removed.has(apex) ? judgeUnpublished(core, jobs, false) : SERVED;

  if (record.compiling || jobs.isRunning(apex)) return AWAITS_JOB;
  if (record.waiting !== null)
    return judgeUnpublished(core, jobs, record.waiting.policies.length > 0);
  if (jobs.awaitsKeys(apex)) return AWAITS_KEYS;

  return record.phase === "loaded" ? SERVED : failWith(record.faults);
}

/** Judges a version or a removal that is ready, but not in the table yet. */
function judgeUnpublished(core: ControlCore, jobs: Jobs, isSteered: boolean): Serving {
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
  if (isSteeringHeldBack(core)) return AWAITS_JOB;
  // An "uncovered" zone lacks signatures for the new steering.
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
  return needsSigner && findSigningObstacle(core) === "signing";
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

/**
 * Reports the first reason why the server is not ready, in this order: no revision, a wait of the
 * start (`START_WAITS`), no zone with data, only expired signatures, first lookups, first
 * transfers.
 */
function judgeReadiness(core: ControlCore, facts: ReadinessFacts): Readiness {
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
function countAwaitedTransfers(core: CoreView, transfers: FirstTransfers): number {
  const { zones } = core;
  const isComing = ({ zone: { apex }, inForce, expired, faults }: ZoneRecord): boolean =>
    !inForce && !expired && lacksOnlyTransfer(core, { apex, faults }) && !transfers.hasFailed(apex);
  const records = new Set([...zones.unsettled.values(), ...zones.waiting.values()]);

  // The members of a catalog are added a moment after it is published.
  const catalogs = transfers.listUnreadCatalogs().filter((apex) => zones.get(apex)?.inForce);
  return [...records].filter(isComing).length + catalogs.length;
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
 * unserved ones count, and after its return only those that are about to be served.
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

  // A zone that is being compiled for the first time counts in two cases. Without a saved table,
  // every primary counts. With one, only a zone whose signer has no keys for it counts, since
  // this server then serves it unsigned.
  const isAwaited = ({ zone, inForce, waiting }: ZoneRecord): boolean =>
    !inForce && !waiting && (isFirstTable ? isPrimary(zone) : !!received?.isUnsigned(zone.apex));
  return compiled.length + [...core.zones.compiling.values().filter(isAwaited)].length;
}
