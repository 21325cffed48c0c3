// SPDX-License-Identifier: Apache-2.0
/**
 * Undoes one change of the history, in one transaction. An undo is an ordinary change, which restores the former
 * values through the service that made the change: that of resources for steering, that of zones for the rest.
 *
 * Invariant
 *   later-changes-stay   Data that was changed again since is overwritten only with force. Example: change 1
 *                        sets an address to .1, and change 2 sets it to .2. The undo of change 1 is refused.
 */

import { attempts } from "../../base/system/attempts.ts";
import { resourceService } from "../../reconciler/resources/service.ts";
import type {
  ChangeOptions,
  PreparedChange,
  Refused,
  ResourceChange,
} from "../../reconciler/resources/types.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { nameAuthor, type RouteRequest } from "../../runtime/http/route.ts";
import {
  hasLaterNotes,
  type PastChange,
  rrsetFromFormerSet,
  writesOfNotes,
} from "../../state/store/history-rows.ts";
import { nameOfKey } from "../../state/store/zone-rows.ts";
import { hasPrimaries } from "../../steering/resource/zone-settings.ts";
import { makeZoneRefusal, type ZoneOptions, type ZoneOutcome } from "../zones/resource.ts";
import { service as zoneService } from "../zones/service.ts";
import { concernsZone, isInEffect, listChanges } from "./history.ts";

export interface UndoJob {
  readonly host: Host;
  readonly change: PastChange;
  readonly request: Pick<RouteRequest, "caller" | "user" | "role">;
  /** Overwrites later changes. */
  readonly force: boolean;
  readonly dryRun: boolean;
}

interface UndoFailure {
  readonly status: number;
  readonly reasons: readonly string[];
}

export type UndoResult = { readonly warnings: readonly string[] } | UndoFailure;

const STATUSES = {
  forbidden: 403,
  conflict: 409,
  exists: 422,
  missing: 422,
  refused: 422,
  unavailable: 503,
};
const TRIES_MAX = 20;

/**
 * There are three cases. A change without `apex` concerns only steering. One with `apex` concerns
 * the zone's records, or, if it has `zone`, the zone itself.
 */
export async function undo(job: UndoJob): Promise<UndoResult> {
  const { zone, apex } = job.change;
  // Notes are the comments and disabled records of a zone.
  if (!job.force && hasLaterNotes(job.host.store.reader, job.change))
    return { status: 409, reasons: ["comments or disabled records have changed since"] };

  if (apex === undefined) return undoSteering(job);
  if (zone === undefined) return undoRecords(job, apex);

  const result = await undoZone(job, apex);
  if (result.outcome === "done") return result;
  const details = result.outcome === "refused" ? result.errors.map(({ detail }) => detail) : [];
  return { status: STATUSES[result.outcome], reasons: [result.reason, ...details] };
}

async function undoSteering(job: UndoJob): Promise<UndoResult> {
  const resources = job.host.services.get(resourceService);
  const apply = job.dryRun ? resources.prepare : resources.change;
  const result = await apply(invertResourceChanges(job), makeResourceOptions(job));
  if ("refusal" in result) return toFailure(result);

  // The servers that do not serve the undo yet. One that is absent is no failure.
  const lagging = "unserved" in result ? result.unserved.filter(({ isAbsent }) => !isAbsent) : [];
  const reasons = lagging.map(
    ({ name, reason }) => `the undo is saved, but not served by ${name}: ${reason}`,
  );
  return lagging.length === 0 ? result : { status: 503, reasons };
}

/**
 * Restores the former RRsets, together with the steering and notes of the same change. It starts
 * again if those other rows change before the commit (`isOutdated`).
 */
async function undoRecords(job: UndoJob, apex: string): Promise<UndoResult> {
  const { host, request, force, dryRun } = job;
  // Each entry has the key of an RRset, its tag (ETag) after the change, and its former records.
  const { sets = [] } = job.change;

  for await (const _ of attempts({ count: TRIES_MAX })) {
    const otherRows = await prepareOtherRows(job, {
      replacesRecords: sets.length > 0,
      setsRecords: sets.length > 0,
    });
    if ("refusal" in otherRows) return toFailure(otherRows);

    const { base, reads, writes, revision } = otherRows;
    const steered = otherRows.steered.get(apex);
    const serialAbove = host.loop.signing.sourceSerial(apex) ?? 0;
    const result = await host.services.get(zoneService).changeRecords(apex, {
      serial: null,
      sets: sets.map(rrsetFromFormerSet),
      // Each RRset must be as the change left it (later-changes-stay).
      expected: force ? [] : sets.map(([key, tag]) => ({ ...nameOfKey(key), tag })),
      /** A restored SOA gets the next serial, although its own is older. */
      anySerial: true,
      /** Records that no query reaches, as below a delegation, are restored with a warning. */
      allowsHidden: true,
      by: nameAuthor(request),
      author: makeResourceOptions(job).author,
      dryRun,
      // This is given even without rows, so that an undo that changes no record still enters the history.
      also: { base, reads, writes, ...(revision !== undefined && { revision }) },
      ...(steered && { steered }),
      // Secondaries may get steered names as plain records, so a change of steering needs a new serial.
      ...(otherRows.resources.length > 0 && { serialAbove }),
    });

    if (result === null) return { status: 422, reasons: [`there is no zone ${apex}`] };
    if (result.outcome === "done")
      return { warnings: [...new Set([...otherRows.warnings, ...(result.warnings ?? [])])] };
    if (!result.isOutdated) return { status: STATUSES[result.outcome], reasons: [result.reason] };
  }
  return { status: 503, reasons: ["the undo kept conflicting with other changes: try again"] };
}

async function undoZone(job: UndoJob, apex: string): Promise<ZoneOutcome> {
  const { host, change, request, force, dryRun } = job;
  const zones = host.services.get(zoneService);
  const options: ZoneOptions = {
    holder: request,
    undoes: change.id,
    restores: change.removal,
    dryRun,
  };
  // `properties` are those before the change, and `tag` is the ETag after it.
  const { properties, tag } = change.zone!;
  const wasCreated = properties === null;
  const wasDeleted = tag === null;

  // An undo drops the zone's records if it deletes the zone, or makes a primary zone a secondary
  // again. That must not lose a later change (later-changes-stay).
  const { role, serial } = zones.resource(apex) ?? {};
  const dropsRecords = wasCreated || (role === "primary" && hasPrimaries(properties.settings));
  const conflict = dropsRecords && !force ? findLaterChange(job, apex) : null;
  if (conflict !== null) return { outcome: "conflict", reason: conflict };

  if (wasCreated) {
    const checksSerial = !force && role === "primary";
    // The deletion fails if the serial changes meanwhile. A zone that is not served has serial 0,
    // so the serial after the change is used.
    const requiredSerial = checksSerial ? serial || change.zone!.serial : undefined;
    return zones.deleteZone(apex, { ...options, serial: requiredSerial });
  }

  const sets = change.sets?.length ? change.sets.map(rrsetFromFormerSet) : undefined;
  const also = async () => {
    const rows = await prepareOtherRows(job, { newZones: wasDeleted ? [apex] : [] });
    return "refusal" in rows ? makeZoneRefusal(toFailure(rows).reasons.join("; ")) : rows;
  };

  if (wasDeleted) {
    const rows = await also();
    if ("outcome" in rows) return rows;

    const steered = rows.steered.get(apex) ?? [];
    // The records were served before, so the checks for new records are skipped.
    const zone = { ...properties, sets, wereServed: true, mayLackNs: true, steered };
    return zones.createZone(apex, zone, { ...options, also });
  }

  return zones.changeZone(apex, () => properties, {
    ...options,
    also,
    sets,
    ifMatch: force ? undefined : [tag],
  });
}

/** Describes a later change of the zone that would be lost with its records; null if there is none. */
function findLaterChange({ host, change }: UndoJob, apex: string): string | null {
  /** Later changes that were undone, and their undos. They have left nothing but a higher serial. */
  let cancelledCount = 0;
  for (const later of listChanges(host.store.reader)) {
    if (later.id === change.id) break;
    if (!concernsZone(later, apex)) continue;
    if (isInEffect(later)) return `change ${later.id} has changed the zone since`;
    cancelledCount += 1;
  }

  // A later change may be missing from the history, but it shows in the ETag or the serial.
  const current = host.services.get(zoneService).resource(apex);
  if (current === null) return null;
  if (current.tag !== change.zone!.tag) return "the settings of the zone have changed since";

  // A zone that is not served has serial 0, and cannot have accepted changes.
  if (current.role !== "primary" || current.serial === 0) return null;
  // `>>> 0` subtracts modulo 2³², because serials wrap around. Each cancelled change explains a
  // rise of one.
  const serialRise = (current.serial - change.zone!.serial) >>> 0;
  return serialRise > cancelledCount
    ? "the serial of the zone has risen since, so its records may have changed"
    : null;
}

/** Prepares the rows that restore the steering and the comments that were changed together with records. */
async function prepareOtherRows(
  job: UndoJob,
  options: ChangeOptions,
): Promise<PreparedChange | Refused> {
  const { store, services } = job.host;
  // Reads the latest version of the store.
  store.poll();
  const changes = invertResourceChanges(job);
  const notes = writesOfNotes(job.change);
  if (changes.length === 0) {
    const nothing = { reads: [], keys: [], steered: new Map(), resources: [], warnings: [] };
    return { ...nothing, base: store.head().version, writes: notes };
  }

  const prepared = await services
    .get(resourceService)
    .prepare(changes, { ...makeResourceOptions(job), ...options });
  return "refusal" in prepared ? prepared : { ...prepared, writes: [...prepared.writes, ...notes] };
}

function invertResourceChanges({ change, force }: UndoJob): ResourceChange[] {
  return (change.resources ?? []).map(({ etag, note, ...former }) => {
    // later-changes-stay: the resource must be as the change left it. Without an ETag, it was deleted.
    const condition = etag === null ? ({ ifNoneMatch: "*" } as const) : { ifMatch: etag };
    return {
      ...former,
      ...(note !== undefined && { note }),
      ...(!force && condition),
      ifExists: true,
    };
  });
}

/**
 * An undo is meant to remove what a change has added, so it is forced: a loss of answers is only a
 * warning.
 */
function makeResourceOptions({ request, change }: UndoJob) {
  const author = { by: nameAuthor(request), undoes: change.id };
  return { role: request.role, force: true, author } satisfies ChangeOptions;
}

function toFailure({ refusal: { status, detail, errors } }: Refused): UndoFailure {
  const reasons = [...new Set([detail, ...errors.map((error) => error.detail)])];
  // The client has sent no condition, so a failed one is a conflict with a later change.
  if (status === 412) return { status: 409, reasons };
  return { status: status === 403 || status === 503 ? status : 422, reasons };
}
