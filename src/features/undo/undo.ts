// SPDX-License-Identifier: Apache-2.0
/**
 * Takes one change back, by one transaction.
 *
 * Invariant
 *   later-changes-stay   What was changed again since is overwritten only with force.
 */

import { nameAuthor, type RouteRequest } from "../../http/route.ts";
import { hasPrimaries } from "../../resource/zone-settings.ts";
import type { Host } from "../../service-host/service.ts";
import {
  hasLaterNotes,
  type PastChange,
  rrsetOf,
  writesOfNotes,
} from "../../store/history-rows.ts";
import { nameOfKey } from "../../store/zone-rows.ts";
import { attempts } from "../../system/attempts.ts";
import { service as resourceService } from "../resources/service.ts";
import type { ChangeOptions, PreparedChange, Refused, ResourceChange } from "../resources/types.ts";
import { refused, type ZoneOptions, type ZoneOutcome } from "../zones/resource.ts";
import { service as zoneService } from "../zones/service.ts";
import { concerns, isInEffect, listChanges } from "./history.ts";

export interface Undo {
  readonly host: Host;
  readonly change: PastChange;
  readonly request: Pick<RouteRequest, "caller" | "user" | "role">;
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** `status` as in HTTP. */
export type Undone =
  | { readonly warnings: readonly string[] }
  | { readonly status: number; readonly reasons: readonly string[] };

const STATUSES = {
  forbidden: 403,
  conflict: 409,
  exists: 422,
  missing: 422,
  refused: 422,
  unavailable: 503,
};
const TRIES_MAX = 20;

export async function undo(u: Undo): Promise<Undone> {
  const { isTooLarge, zone, apex } = u.change;
  if (isTooLarge) return { status: 422, reasons: ["the change was too large to be kept in the history"] };
  if (!u.force && hasLaterNotes(u.host.store.reader, u.change))
    return { status: 409, reasons: ["comments or disabled records have changed since"] };
  if (apex === undefined) return undoSteering(u);
  if (zone === undefined) return undoRecords(u, apex);
  const done = await undoZone(u, apex);
  if (done.outcome === "done") return done;
  const details = done.outcome === "refused" ? done.errors.map(({ detail }) => detail) : [];
  return { status: STATUSES[done.outcome], reasons: [done.reason, ...details] };
}

function oppositeOf({ change, force }: Undo): ResourceChange[] {
  return (change.resources ?? []).map(({ etag, note, ...former }) => ({
    ...former,
    ...(note !== undefined && { note }),
    ...(force ? {} : etag === null ? { ifNoneMatch: "*" } : { ifMatch: etag }),
    ifExists: true,
  }));
}

/** To end what a change has added is the purpose of its undo, so harms are only warnings. */
function optionsOf({ request, change }: Undo) {
  const author = { by: nameAuthor(request), undoes: change.id };
  return { role: request.role, force: true, author } satisfies ChangeOptions;
}

function failureOf({ refusal: { status, detail, errors } }: Refused) {
  const reasons = [...new Set([detail, ...errors.map((one) => one.detail)])];
  return {
    status: status === 412 ? 409 : status === 403 || status === 503 ? status : 422,
    reasons,
  };
}

async function undoSteering(u: Undo): Promise<Undone> {
  const resources = u.host.services.get(resourceService);
  const done = await (u.dryRun ? resources.prepare : resources.change)(oppositeOf(u), optionsOf(u));
  if ("refusal" in done) return failureOf(done);
  const late = "unserved" in done ? done.unserved.filter(({ isAbsent }) => !isAbsent) : [];
  const reasons = late.map(
    ({ name, reason }) => `the undo is saved, but not served by ${name}: ${reason}`,
  );
  return late.length === 0 ? done : { status: 503, reasons };
}

/** The steering and the notes that were changed together with records. */
async function otherRows(u: Undo, more: ChangeOptions): Promise<PreparedChange | Refused> {
  const { store, services } = u.host;
  store.poll();
  const [changes, notes] = [oppositeOf(u), writesOfNotes(u.change)];
  const nothing = { reads: [], keys: [], steered: new Map(), resources: [], warnings: [] };
  if (changes.length === 0) return { ...nothing, base: store.head().version, writes: notes };
  const prepared = await services
    .get(resourceService)
    .prepare(changes, { ...optionsOf(u), ...more });
  return "refusal" in prepared ? prepared : { ...prepared, writes: [...prepared.writes, ...notes] };
}

async function undoRecords(u: Undo, apex: string): Promise<Undone> {
  const { host, request, force, dryRun } = u;
  const { sets = [] } = u.change;
  for await (const _ of attempts({ count: TRIES_MAX })) {
    const others = await otherRows(u, {
      replacesRecords: sets.length > 0,
      setsRecords: sets.length > 0,
    });
    if ("refusal" in others) return failureOf(others);
    const { base, reads, writes, revision } = others;
    const steered = others.steered.get(apex);
    const serialAbove = host.loop.signing.sourceSerial(apex) ?? 0;
    const done = await host.services.get(zoneService).changeRecords(apex, {
      serial: null,
      sets: sets.map(rrsetOf),
      expected: force ? [] : sets.map(([key, tag]) => ({ ...nameOfKey(key), tag })),
      anySerial: true,
      allowsHidden: true,
      by: nameAuthor(request),
      author: optionsOf(u).author,
      dryRun,
      // Also without rows, so that the undo is in the history even if it changes no record.
      also: { base, reads, writes, ...(revision !== undefined && { revision }) },
      ...(steered && { steered }),
      // Secondaries may get steered names flattened.
      ...(others.resources.length > 0 && { serialAbove }),
    });
    if (done === null) return { status: 422, reasons: [`there is no zone ${apex}`] };
    if (done.outcome === "done")
      return { warnings: [...new Set([...others.warnings, ...(done.warnings ?? [])])] };
    if (!done.isOutdated) return { status: STATUSES[done.outcome], reasons: [done.reason] };
  }
  return { status: 503, reasons: ["the undo kept conflicting with other changes: try again"] };
}

async function undoZone(u: Undo, apex: string): Promise<ZoneOutcome> {
  const { host, change, request, force, dryRun } = u;
  const zones = host.services.get(zoneService);
  const { properties, tag } = change.zone!;
  const options: ZoneOptions = { holder: request, undoes: change.id, dryRun };
  const { role, serial } = zones.resource(apex) ?? {};
  const dropsRecords =
    properties === null || (role === "primary" && hasPrimaries(properties.settings));
  const later = dropsRecords && !force ? laterChange(u, apex) : null;
  if (later !== null) return { outcome: "conflict", reason: later };
  if (properties === null) {
    return zones.deleteZone(apex, {
      ...options,
      serial: force || role !== "primary" ? undefined : serial || change.zone!.serial,
    });
  }
  const sets = change.sets?.length ? change.sets.map(rrsetOf) : undefined;
  const also = async () => {
    const rows = await otherRows(u, { newZones: tag === null ? [apex] : [] });
    return "refusal" in rows ? refused(failureOf(rows).reasons.join("; ")) : rows;
  };
  if (tag === null) {
    const rows = await also();
    if ("outcome" in rows) return rows;
    const steered = rows.steered.get(apex) ?? [];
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

/** Why the records of a zone are more than this change has brought; null if they are not. */
function laterChange({ host, change }: Undo, apex: string): string | null {
  let steps = 0;
  for (const one of listChanges(host.store.reader)) {
    if (one.id === change.id) break;
    if (!concerns(one, apex)) continue;
    if (isInEffect(one)) return `change ${one.id} has changed the zone since`;
    steps += 1;
  }
  // Later changes may have left the history, but each has raised the serial.
  const now = host.services.get(zoneService).resource(apex);
  if (now !== null && now.tag !== change.zone!.tag)
    return "the settings of the zone have changed since";
  // One that is not served has no serial, and has taken no changes.
  const raises =
    now?.role === "primary" && now.serial !== 0 ? (now.serial - change.zone!.serial) >>> 0 : 0;
  return raises > steps
    ? "the serial of the zone has risen since, so its records may have changed"
    : null;
}
