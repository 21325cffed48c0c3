// SPDX-License-Identifier: Apache-2.0
/**
 * The review of a next revision: what it would do to answers, and to the changes in the store. Only the zone files
 * that change are read, in a thread of their own.
 */

import { setImmediate as turn } from "node:timers/promises";
import { firstLines } from "../../../base/list-text.ts";
import { reasonOf } from "../../../base/reason.ts";
import { withChanges } from "../../../base/sorted-list.ts";
import { treeDigest } from "../../../cluster/thread/files.ts";
import { addEnds, zonesAfter } from "../../../compile/next-zone.ts";
import { presentTree } from "../../../compile/revision-files.ts";
import {
  type NextSignedZone,
  type NextZone,
  noZones,
  type RevisionZones,
  type RevisionZonesJob,
} from "../../../compile/revision-zones.ts";
import { reviewAliases } from "../../../live-review/aliases.ts";
import { steeredAwayRows } from "../../../live-review/rows.ts";
import { childZones } from "../../../live-review/signing.ts";
import { reviewInThread } from "../../../live-review/thread.ts";
import { staleExport } from "../../../merge/after-export.ts";
import { settleHome } from "../../../merge/settings/exported-zones.ts";
import { zoneOfFiles } from "../../../merge/settings/home.ts";
import { presentHealth } from "../../../planning/lost-addresses.ts";
import { apexOf, zoneAbove, zoneAt, zoneChanges } from "../../../resource/changes.ts";
import { sameNames } from "../../../resource/steered-names.ts";
import type { DesiredState } from "../../../resource/types.ts";
import {
  lostTargets,
  ownersToKnow,
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
} from "../../../review/addresses.ts";
import { addEffects } from "../../../review/aliases.ts";
import { warnOfForcedStates } from "../../../review/changed-endpoints.ts";
import { servedNames } from "../../../review/served-names.ts";
import { concernedZones, isSigned, withChildren } from "../../../review/signed-zones.ts";
import {
  endedCatalogs,
  endedZones,
  idleSettings,
  reviewZones,
  staleSecondaries,
  unknownZones,
} from "../../../review/zones.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  HistoryRow,
  PreviewDocument,
} from "../../../revision/documents.ts";
import {
  changedTree,
  firstWithFiles,
  SHARED_CONFIG_NAME,
  type Tree,
  type TreeChanges,
  treeChanges,
} from "../../../revision/revision.ts";
import { unreviewed } from "../../../revision/rollout.ts";
import { faultLine } from "../../../runtime-config/unserved-text.ts";
import { resentZones } from "../../../runtime-config/wanted-transfers.ts";
import type { Host, NextRevision } from "../../../service-host/service.ts";
import { hasRRsetRows } from "../../../store/zone-rows.ts";
import { currentRoot } from "../../../table/publish.ts";
import type { ExportRepair } from "../export-repair/control.ts";
import { mixedVersions, reviewReturn } from "../export-repair/review.ts";
import {
  type ChangedZone,
  changedZones,
  nextConfigOf,
  reconfiguredZones,
} from "./changed-zones.ts";
import { reviewIgnoredZones } from "./ignored-zones.ts";
import { reviewServerFiles } from "./server-files.ts";

export interface Previewer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
  readonly repair: ExportRepair | null;
}

type WithApi = ReturnType<Host["storedZones"]["preview"]>;
type States = readonly [before: DesiredState, after: DesiredState];

const NOTHING: PreviewDocument = { overridden: [], broken: [], losses: [], missing: [] };
/** Lines of one list; of more the number is given. */
const LINES_MAX = 1000;

/** `staged`: its number, if it is being rolled out. */
export async function preview(
  host: Previewer,
  changes: TreeChanges,
  staged?: number,
): Promise<ClusterReply> {
  if (!host.data.node.cluster) return { kind: "unreachable", detail: "this server has no cluster" };
  try {
    host.store.poll();
    return { kind: "answer", value: await effectsOf(host, changes, staged) };
  } catch (error) {
    const detail = reasonOf(error);
    if (!host.configuration.state.loaded.node.requireForce) return { kind: "refused", detail };
    return {
      kind: "answer",
      value: { overridden: [], broken: unreviewed(detail).warnings, missing: [] },
    };
  }
}

/** The same for all files of a revision. */
export function previewFiles(host: Previewer, files: Tree): Promise<ClusterReply> {
  return preview(host, treeChanges(presentTree(host.stateFolder), files));
}

async function effectsOf(
  host: Previewer,
  changes: TreeChanges,
  staged?: number,
): Promise<PreviewDocument> {
  const { configuration, services } = host;
  const { loaded } = configuration.state;
  const present = presentTree(host.stateFolder);
  // In a zone folder a file that comes or goes is a zone.
  const mayChangeZones = ([path, digest]: readonly [string, string | null]): boolean =>
    path === SHARED_CONFIG_NAME || digest === null || !present.has(path);
  const read = changes.entries().some(mayChangeZones)
    ? await nextConfigOf(host, { changes })
    : null;
  if (read?.missing.length) return { ...NOTHING, missing: read.missing };
  if (read?.next === null) throw new Error("the new configuration has errors");
  const tree = changedTree(present, changes);
  const rollback = await rollbackTo(host, tree);
  // A rollback and a promotion merge with the changes by API in other ways than other files do.
  const numbers = { revision: staged, restores: rollback.restores };
  const next = read && { ...read.next, state: { ...read.next.state, ...numbers } };
  await turn();
  const effects = next && (await services.previewRevision(next));
  const changed = changedZones(host, changes, next);
  // An exported zone that the files lack returns to the API, and keeps its names.
  const stored = next && host.storedZones.preview(next.state);
  const withApi = stored?.state ?? null;
  const steering: States | null =
    withApi && (effects?.steering ?? [host.storedZones.preview(loaded.state).state, withApi]);
  const before = host.loop.core.desired;
  const after = stored ? allZones(host, stored, effects?.steering?.[1]) : before;
  const ofAll = zoneChanges(before, after);
  const lost = lostTargets(before, ofAll, () => services.aliasTargets().keys());
  const owners = steering ? ownersToKnow(...steering) : [];
  const resteered = ofAll.put.filter(
    ({ apex, steered }) => !sameNames(zoneAt(before, apex)?.steered ?? [], steered),
  );
  const zones = await inThread(host, {
    changes,
    zones: nextZones(
      host,
      [...asServed(changed, before, after), ...reconfiguredZones(host, changed, next, after)],
      [withApi ?? before, after],
      steering,
      [...owners, ...lost.owners],
    ),
    owners,
    steering: new Map(resteered.map(({ apex, steered }) => [apex, { steered }])),
    unknown: unknownZones(before, ofAll),
    signed: signedZones(host, changed, after, next?.paths),
  });
  if (zones.missing.length > 0) return { ...NOTHING, missing: zones.missing };
  const { preview } = host.composer;
  const served: States | null = steering && [preview(steering[0]), preview(steering[1])];
  const stale = served ? staleHarms(host, served, zones.edited) : [];
  const ofZones = next && (await zoneFindings(host, next, stored!, steering![1]));
  const harms = [...zones.rejected, ...(ofZones?.harms ?? []), ...stale, ...zones.harms];
  if (next) harms.push(...staleExport(host.store.reader, loaded.state, next.state));
  const types = typesAfter(host, withApi ?? before, zones);
  const { losses, followed } = addressLosses(host, served, types, zones);
  const files: States = [loaded.state, next?.state ?? loaded.state];
  const isInStore = (apex: string): boolean => host.storedZones.rowOf(apex) !== undefined;
  const ignored =
    rollback.restores === undefined ? reviewIgnoredZones(changed, files, after, isInStore) : null;
  const { unusable = [], warnings: lacking = [] } = next ? reviewServerFiles(host, next, tree) : {};
  harms.push(...followed, ...rollback.harms, ...(ignored?.harms ?? []), ...unusable);
  addEffects(zones.aliases, lost.effects(types));
  const refused = loaded.node.requireForce ? [...harms, ...losses] : [];
  const stranded = reviewAliases(host, zones.aliases, (apex) => zoneAt(after, apex) !== undefined);
  const warned = [...(refused.length === 0 ? harms : []), ...stranded, ...(ofZones?.idle ?? [])];
  warned.push(...(ignored?.warnings ?? []), ...lacking);
  if (changes.size > 0)
    warned.unshift(...(await mixedVersions(host, next?.state, rollback.restores !== undefined)));
  warned.push(...(effects?.warnings ?? []), ...rollback.warnings);
  if (steering) warned.push(...warnOfForcedStates(steering, host.loop.core.forced));
  const overridden = [
    ...lostRows(host, changed, withApi),
    ...steeredAwayRows(host.store.reader, before, ofAll.put, servedNames(host.memory).recordTypes),
    ...(effects?.overridden ?? []),
  ];
  return {
    overridden: firstOf([...overridden, ...zones.overridden]),
    broken: firstOf([...refused, ...(effects?.broken ?? [])]),
    ...(warned.length > 0 && { harms: firstOf(warned) }),
    losses: firstOf(losses),
    ...(zones.rejected.length > 0 && { rejected: firstOf(zones.rejected) }),
    ...(unusable.length > 0 && { unusable: firstOf(unusable) }),
    ...(zones.faults.length > 0 && { findings: firstOf(zones.faults.map(faultLine)) }),
    missing: [],
  };
}

/** `restores`: the first revision that has had these files in force. */
async function rollbackTo(host: Previewer, tree: Tree) {
  const history = await host.ask({ kind: "history" });
  const revisions = history.kind === "answer" ? (history.value as readonly HistoryRow[]) : [];
  const digest = treeDigest(tree);
  const found = host.repair && (await reviewReturn(host, host.repair, revisions, digest));
  return { restores: firstWithFiles(revisions, digest), harms: [], warnings: [], ...found };
}

/** With the zones that no file names, and with the steered names of the API. */
function allZones(
  host: Host,
  { state: files, ended }: WithApi,
  steered?: DesiredState,
): DesiredState {
  const removed = [...zoneChanges(host.configuration.state.loaded.state, files).removed, ...ended];
  const isEnded = new Set(ended);
  const put = [...files.zones, ...(steered?.zones ?? [])].filter(({ apex }) => !isEnded.has(apex));
  return { ...files, zones: withChanges(host.loop.core.desired.zones, { removed, put }, apexOf) };
}

/** A zone that returns to the API gets the path "". The file of one that the API has deleted or replaced is not served. */
function asServed(
  changed: readonly ChangedZone[],
  before: DesiredState,
  after: DesiredState,
): ChangedZone[] {
  return changed.flatMap((one) => {
    const [old, zone] = [zoneAt(before, one.apex), zoneAt(after, one.apex)];
    if (!zone?.isFromApi) return one;
    return zone.isFromStore && old && !old.isFromApi ? { ...one, path: "" } : [];
  });
}

function nextZones(
  { loop }: Host,
  changed: readonly ChangedZone[],
  [state, after]: readonly [files: DesiredState, all: DesiredState],
  steering: States | null,
  asked: readonly string[],
): NextZone[] {
  const owners = Map.groupBy(asked, (owner) => zoneAbove(state, owner)?.apex);
  return changed.flatMap(({ apex, path, keepsFile = false }) => {
    const zone = (steering && zoneAt(steering[1], apex)) ?? zoneAt(state, apex);
    if (path === null || zone === undefined) return [];
    const { steered, aliases } = zone;
    const files = loop.filesRead.zones.get(apex) ?? [];
    return {
      apex,
      path,
      keepsFile,
      strict: (zoneAt(state, apex) ?? zone).strict,
      children: childZones(after, apex).map(apexOf),
      steered,
      ...(aliases && { aliases }),
      files,
      owners: owners.get(apex) ?? [],
    };
  });
}

/** Those with another file, other settings or other children. */
function signedZones(
  host: Host,
  changed: readonly ChangedZone[],
  after: DesiredState,
  paths: ReadonlyMap<string, string | null> = new Map(
    changed.map(({ apex, path }) => [apex, path]),
  ),
): NextSignedZone[] {
  const before = host.loop.core.desired;
  const apexes = new Set([
    ...changed.map(({ apex }) => apex),
    ...concernedZones(before, after, zoneChanges(before, after)),
  ]);
  const zones = Array.from(apexes, (apex) => zoneAt(after, apex)).filter(isSigned);
  return zones.map((zone) => {
    const old = zoneAt(before, zone.apex);
    return {
      ...withChildren(after, zone, childZones),
      path: paths.get(zone.apex) ?? "",
      resteered: old && !sameNames(old.steered, zone.steered) ? old.file : null,
    };
  });
}

async function inThread(
  host: Host,
  job: Omit<RevisionZonesJob, "stateFolder" | "served">,
): Promise<RevisionZones> {
  if (job.zones.length + job.signed.length > 0) return reviewInThread(host, "revisionZones", job);
  const found = noZones();
  const served = { views: host.memory.table, root: currentRoot(host.memory.control) };
  addEnds(found.ends, job.owners, zonesAfter({ ...job, served }));
  return found;
}

/** Before the first revision each server has files of its own, and all of them are replaced. */
async function zoneFindings(
  host: Previewer,
  { state }: NextRevision,
  withApi: WithApi,
  steering: DesiredState,
): Promise<{ readonly harms: readonly string[]; readonly idle: readonly string[] }> {
  const { loaded } = host.configuration.state;
  const ended = zoneChanges(loaded.state, state).removed.filter((apex) => {
    const row = host.storedZones.rowOf(apex);
    // It may be deleted by API already, or return to the API.
    return (
      !row ||
      (zoneOfFiles(loaded.state, apex, row) && settleHome(state, apex, row).settings === null)
    );
  });
  // The files alone do not say what is served: the API adds zones, settings and steered names.
  const [before, served] = [host.configuration.desired(), servedNames(host.memory)];
  const next = zoneChanges(before, withApi.state).put.map((zone) => ({
    ...zone,
    steered: (zoneAt(steering, zone.apex) ?? zone).steered,
  }));
  const removed = [...new Set([...ended, ...withApi.ended])].sort();
  const own = reviewZones(before, { removed, put: next }, served);
  own.push(
    ...endedCatalogs(
      before,
      { removed, put: next },
      (one) => host.catalogs.statusOf(one)?.members ?? 0,
    ),
  );
  const fleet = loaded.revision === undefined ? await host.ask({ kind: "fleet" }) : null;
  const members = fleet?.kind === "answer" ? (fleet.value as ClusterDocument).members : [];
  const isLost = (apex: string) => !zoneAt(state, apex) && !zoneAt(loaded.state, apex);
  const others = members.flatMap(({ name, report }) =>
    endedZones(report?.ownZones?.filter(isLost) ?? []).map((line) => `${line} by ${name}`),
  );
  return { harms: [...own, ...others], idle: idleSettings(before, next, served) };
}

function staleHarms(host: Host, steering: States, edited: ReadonlySet<string>): string[] {
  const { isSigned } = servedNames(host.memory);
  const resent = resentZones(...steering);
  return staleSecondaries(resent.filter((apex) => !edited.has(apex) && !isSigned(apex)));
}

function typesAfter(host: Host, state: DesiredState, { types }: RevisionZones): RecordTypes {
  const { recordTypes } = servedNames(host.memory);
  return (owner) => types.get(owner) ?? (zoneAbove(state, owner) ? recordTypes(owner) : []);
}

/** `losses` refuse a staged revision, for which any CNAME counts as an address. Those that were `followed` are harms. */
function addressLosses(
  { memory, loop: { core } }: Host,
  states: States | null,
  recordTypes: RecordTypes,
  { ends, repointed }: RevisionZones,
): { readonly losses: readonly string[]; readonly followed: readonly string[] } {
  const [before, after] = states ?? [core.desired, core.desired];
  const health = () => presentHealth(core);
  const followed = reviewRepointed(repointed, [before, after], health, Date.now());
  if (states === null) return { losses: [], followed };
  const served = servedNames(memory);
  const endOf = (owner: string) => ends.get(owner);
  const [old, next] = [
    { ...served, state: before },
    { state: after, recordTypes, endOf },
  ];
  const losses = reviewAddresses(old, next, health(), Date.now(), true);
  const all = ends.size === 0 ? [] : reviewAddresses(old, next, health(), Date.now());
  return { losses, followed: [...followed, ...all.filter((line) => !losses.includes(line))] };
}

function lostRows(
  host: Host,
  changed: readonly ChangedZone[],
  after: DesiredState | null,
): string[] {
  return changed
    .filter(({ apex, path }) => path === null && !(after && zoneAt(after, apex)?.isFromApi))
    .filter(
      ({ apex }) =>
        !zoneAt(host.loop.core.desired, apex)?.isFromApi && hasRRsetRows(host.store.reader, apex),
    )
    .map(({ apex }) => `all changed records of ${apex}, which has no file any more`);
}

const firstOf = (lines: readonly string[]): string[] => firstLines(lines, LINES_MAX);
