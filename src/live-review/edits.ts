// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews the files that a server loads by itself: edits without a cluster, also while it was stopped, and the revision that replaces its own
 * files when it joins one. Later revisions were reviewed before they were made.
 *
 * The watcher is often faster than the operator, whose reload then finds no change. So harms are kept for a while,
 * until a reload has reported them.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { type AliasEffects, aliasOf } from "../base/alias-id.ts";
import type { Repointed } from "../base/chain-end.ts";
import { type Fault, severityOf } from "../base/faults.ts";
import { reasonOf } from "../base/reason.ts";
import { sameValue } from "../base/same-value.ts";
import { type ListChanges, withChanges } from "../base/sorted-list.ts";
import type { Loaded } from "../config/load.ts";
import type { Memory } from "../dataplane/memory.ts";
import { nameToText } from "../dns/names.ts";
import type { ZoneStatus } from "../documents/documents.ts";
import { finishInSlices } from "../http/work-queue.ts";
import { logFaults } from "../job-loop/log-faults.ts";
import type { Loop } from "../job-loop/loop.ts";
import type { EditedZone } from "../job-loop/parts.ts";
import { digest } from "../keys/key-pair.ts";
import { staleExport } from "../merge/after-export.ts";
import { isSameSteering } from "../planning/core.ts";
import { presentHealth } from "../planning/lost-addresses.ts";
import { hadLargeFolders, LAST_GOOD_NAME, readLastGood } from "../reload/last-good.ts";
import { apexOf, zoneAt, zoneChanges } from "../resource/changes.ts";
import { placeNowhere } from "../resource/place.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { lostTargets, ownersToKnow, reviewAddresses } from "../review/addresses.ts";
import { addEffects, failingAliases, findBrokenAliases } from "../review/aliases.ts";
import { warnOfForcedStates } from "../review/changed-endpoints.ts";
import { childrenOf } from "../review/children.ts";
import { isNoLongerHidden } from "../review/hidden-names.ts";
import { servedNames } from "../review/served-names.ts";
import { reviewAdded, reviewBuilt, typesInTable } from "../review/versions.ts";
import { idleSettings, reviewZones, staleSecondaries } from "../review/zones.ts";
import type { StoredZones } from "../runtime-config/stored-zones.ts";
import { faultLine } from "../runtime-config/unserved-text.ts";
import { resentZones } from "../runtime-config/wanted-transfers.ts";
import type { StoreReader } from "../store/reader.ts";
import { unpackZone } from "../table/packed-zone.ts";
import { currentRoot } from "../table/publish.ts";
import { sourceZone } from "../table/zone-records.ts";
import type { Log } from "../telemetry/log.ts";
import type { LastGood } from "../threads/messages.ts";
import { type AliasSources, reviewAliases } from "./aliases.ts";
import { steeredAwayRows } from "./rows.ts";
import { createSigningReview } from "./signing.ts";
import { findingsOf, type Steering, steeringOf } from "./steering.ts";
import { reviewServedTargets, type Snapshot, takeSnapshot } from "./targets.ts";

export interface EditReview {
  /** Before `state` is fed to the loop. */
  configured(loaded: LastGood, state: DesiredState, faults: readonly Fault[]): void;
  edited(zone: EditedZone): void;
  tick(): void;
  /** The harms and new findings that no reload has reported yet. To be called when the files are served. */
  take(): Promise<readonly string[]>;
  /** What the cluster has ended of its own files. */
  ofJoining(): readonly string[];
}

/** Lines of one report; of more the number is given. */
const LINES_MAX = 100;
/** Without any later harm. Milliseconds. */
const KEPT_MS = 600_000;
const HARM = "the edited configuration does harm";

interface Surroundings {
  readonly memory: Memory;
  readonly services: AliasSources["services"] & { zonePart(apex: string): Partial<ZoneStatus> };
  readonly log: Log;
  readonly data: { readonly configFile: string };
  readonly stateFolder: string;
}

export function createEditReview(
  parts: Surroundings,
  loop: () => Loop,
  reader: () => StoreReader,
  storedZones: Pick<StoredZones, "unsettled" | "overriddenOf">,
): EditReview {
  const { memory, log } = parts;
  /** Each line with its zone, if a zone file has brought it. */
  let unreported = { lines: new Map<string, string | undefined>(), more: 0, at: 0 };
  let last: LastGood | undefined;
  let joining: readonly string[] = [];
  let isJoining = false;
  let running: Promise<unknown> = Promise.resolve();
  /** Whether a name that is no longer steered has records shows only when its zone is compiled. */
  let addresses: (() => readonly string[]) | null = null;
  /** Zones with other flattened records, and their serials before. The operator may raise those a little later. */
  const resent = new Map<string, number | null>();
  /** Before the first edit that no reload has reported. */
  let steering: Steering | null = null;
  /** By apex. A new target is looked up before its zone is served. */
  const aliases = new Map<string, AliasEffects>();
  /** Their targets may be in zones that are not served yet. */
  const repointed: { apex: string; before: DesiredState; names: readonly Repointed[] }[] = [];
  /** From the first edit until all are served. */
  let snapshot: Snapshot | null = null;
  /** New zones, whose names are known only when they are compiled. */
  const added: string[] = [];
  /** Edited and new zones, with the ALIAS targets that they had, or that a harm names already. */
  const knownTargets = new Map<string, (string | null)[]>();
  const signing = createSigningReview(loop);
  let lastFaults: readonly Fault[] = [];
  const hold = (line: string, apex?: string): void => {
    unreported.at = performance.now();
    if (unreported.lines.size < LINES_MAX) unreported.lines.set(line, apex);
    else unreported.more += 1;
  };
  /** Returns the warnings that are new. */
  const holdFindings = (before: readonly Fault[], after: readonly Fault[], apex?: string) => {
    const known = new Set(before.map(({ detail }) => detail));
    const fresh = after.filter((one) => severityOf(one) === "warning" && !known.has(one.detail));
    for (const one of fresh) hold(faultLine(one), apex);
    return fresh;
  };
  const keep = (harms: readonly string[], apex?: string): void => {
    for (const harm of harms) {
      log.warn({ harm }, HARM);
      hold(harm, apex);
    }
    if (last?.revision !== undefined) joining = [...joining, ...harms].slice(0, LINES_MAX);
  };
  const forget = (): void => {
    unreported = { lines: new Map(), more: 0, at: 0 };
    steering = null;
    knownTargets.clear();
  };
  // A review that fails must not keep the files from being served.
  const fail = (error: unknown) => log.error({ reason: reasonOf(error) }, "the review has failed");
  const stale = (): string[] => {
    const { isSigned } = servedNames(memory);
    for (const [apex, serial] of resent)
      if (serial === null || serial !== loop().signing.sourceSerial(apex) || isSigned(apex))
        resent.delete(apex);
    return staleSecondaries([...resent.keys()]);
  };
  const isZone = (name: string): boolean => zoneAt(loop().core.desired, name) !== undefined;
  const sourceOf = (apex: Uint8Array) =>
    sourceZone(memory.table, currentRoot(memory.control), apex);
  const settleAdded = (): void => {
    if (added.length === 0) return;
    for (const apex of added) {
      const record = loop().core.zones.get(apex);
      if (record?.faults.length) holdFindings([], record.faults, apex);
    }
    const found = finishInSlices(reviewAdded(memory.table, added.splice(0), sourceOf, isZone)).then(
      keep,
      fail,
    );
    running = running.then(() => found);
  };
  const settle = (): void => {
    try {
      keep(addresses?.() ?? []);
      for (const harm of addresses ? stale() : []) log.warn({ harm }, HARM);
    } catch (error) {
      fail(error);
    }
    addresses = null;
    isJoining = false;
  };
  const dropSnapshot = (): void => {
    running = running.then(snapshot?.release);
    snapshot = null;
  };
  const settleSigning = (): void => {
    // The log gets all other findings from the code that makes them.
    const found = signing
      .take()
      .then(({ before, after }) => logFaults(log, "signing", holdFindings(before, after)), fail);
    running = running.then(() => found);
  };
  const settleAliases = (): void => {
    try {
      for (const { apex, before, names } of repointed.splice(0))
        keep(reviewServedTargets(loop(), before, names), apex);
      for (const [apex, effects] of aliases) {
        keep(reviewAliases(parts, effects), apex);
        keep(failingAliases(effects.targets, parts.services.zonePart(apex).aliases), apex);
        for (const target of effects.targets.values()) knownTargets.get(apex)?.push(target);
      }
    } catch (error) {
      fail(error);
    }
    aliases.clear();
  };
  const holdBrokenAliases = (): void => {
    // Few zones have an ALIAS, and a folder may bring a hundred thousand others.
    const withAliases = new Set(
      parts.services
        .aliasTargets()
        .values()
        .flatMap((apexes) => apexes.values()),
    );
    for (const [apex, known] of knownTargets) {
      const zone = withAliases.has(apex) && zoneAt(loop().core.desired, apex);
      if (!zone) continue;
      const fresh = parts.services
        .zonePart(apex)
        .aliases?.filter(({ target }) => !known.includes(target));
      holdFindings([], findBrokenAliases(zone, fresh), apex);
    }
  };
  const compare = (before: DesiredState, state: DesiredState, changes: ListChanges<Zone>): void => {
    const served = servedNames(memory);
    keep([...reviewZones(before, changes, served), ...idleSettings(before, changes.put, served)]);
    keep(warnOfForcedStates([before, state], loop().core.forced));
    const had = new Map(
      ownersToKnow(before, state).map((one) => [
        one,
        { types: served.recordTypes(one), end: served.endOf(one) },
      ]),
    );
    snapshot ??= takeSnapshot(loop(), before);
    for (const apex of resentZones(before, state))
      resent.set(apex, loop().signing.sourceSerial(apex));
    const lost = lostTargets(before, changes, () => parts.services.aliasTargets().keys());
    addresses = () => {
      const { recordTypes, endOf } = servedNames(memory);
      const old = {
        state: before,
        recordTypes: (owner: string) => had.get(owner)?.types ?? null,
        endOf: (owner: string) => had.get(owner)?.end,
      };
      return [
        ...reviewAddresses(
          old,
          { state, recordTypes, endOf },
          presentHealth(loop().core),
          Date.now(),
        ),
        ...reviewAliases(parts, lost.effects(recordTypes)),
      ];
    };
    keep([...steeredAwayRows(reader(), before, changes.put, served.recordTypes)]);
    for (const { apex, isFromApi } of changes.put) {
      if (!isFromApi && !zoneAt(before, apex)) {
        added.push(apex);
        knownTargets.set(apex, []);
      }
      // The log gets those when the row is settled.
      if (storedZones.unsettled.has(apex))
        for (const line of storedZones.overriddenOf(apex)) hold(line);
      else if (!isFromApi && zoneAt(before, apex)?.isFromApi) keep(storedZones.overriddenOf(apex));
    }
  };
  return {
    configured(loaded, state, faults) {
      const [previous, previousFaults, { core }] = [last, lastFaults, loop()];
      [last, lastFaults] = [loaded, faults];
      if (previous === loaded || previous?.revision !== undefined) return;
      if (previous && loaded.revision === undefined) holdFindings(previousFaults, faults);
      try {
        const before = previous ? core.desired : beforeStart(parts, core.desired, loaded, state);
        if (before === null) return;
        if (loaded.revision === undefined)
          keep(staleExport(reader(), previous?.state ?? before, loaded.state));
        const changes = zoneChanges(before, state);
        // Zone folders bring other zones with the same text.
        const isSameText = previous?.digest === loaded.digest;
        if (loaded.revision === undefined) signing.configured(before, state, changes);
        if (
          isSameText &&
          changes.removed.length === 0 &&
          before.zones.length === state.zones.length
        )
          return;
        settle();
        isJoining = loaded.revision !== undefined;
        if (previous && !isJoining && !isSameSteering(before, state)) {
          steering ??= steeringOf(core);
          unreported.at = performance.now();
        }
        compare(before, state, changes);
      } catch (error) {
        fail(error);
      }
    },
    edited({ before: { views, header, policies }, built, faults }) {
      if (last?.revision !== undefined && !isJoining) return;
      const next = unpackZone(built);
      const apex = nameToText(next.apex);
      if (!isJoining) signing.edited(apex);
      if (!knownTargets.has(apex))
        knownTargets.set(
          apex,
          policies.flatMap((id) => aliasOf(id)?.target ?? []),
        );
      const root = () => currentRoot(memory.control);
      const inTable = (owner: Uint8Array) => typesInTable(views, sourceOf(next.apex), owner);
      const children = childrenOf(views, root, next.apex, digest);
      snapshot ??= takeSnapshot(loop(), loop().core.desired);
      const { state: before, zones: served } = snapshot;
      const work = finishInSlices(
        reviewBuilt(views, header, policies, next, { inTable, children, isZone, served }),
      );
      const reviewed = work.catch((error) => void fail(error));
      const findings = isJoining ? null : faults;
      // In the order of the edits, since each may have mended what those before it have found.
      running = running.then(async () => {
        for (const [line, of] of unreported.lines)
          if (of === apex && unreported.lines.delete(line)) hold(`after an earlier edit: ${line}`);
        if (findings !== null) holdFindings(findings.before, findings.after, apex);
        const found = await reviewed;
        if (found === undefined) return;
        const { harms, aliases: effects, repointed: names } = found;
        keep(harms, apex);
        if (names.length > 0) repointed.push({ apex, before, names });
        if (effects.ended.size + effects.targets.size === 0) return;
        if (aliases.has(apex)) addEffects(aliases.get(apex)!, effects);
        else aliases.set(apex, effects);
      });
    },
    tick() {
      if ((addresses !== null || signing.isDue()) && loop().serving.awaited() !== "job") {
        settle();
        settleSigning();
        settleAdded();
      }
      if (snapshot !== null && loop().serving.awaited() !== "job") dropSnapshot();
      if (aliases.size + repointed.length > 0 && loop().serving.awaited() !== "job")
        settleAliases();
      if ((unreported.lines.size > 0 || steering) && performance.now() > unreported.at + KEPT_MS)
        forget();
    },
    async take() {
      settle();
      settleSigning();
      settleAdded();
      dropSnapshot();
      await running;
      settleAliases();
      holdBrokenAliases();
      if (steering !== null) {
        const placeOf = (last as Partial<Loaded>).placeOf ?? placeNowhere(parts.data.configFile);
        holdFindings(findingsOf(steering, placeOf), findingsOf(steeringOf(loop().core), placeOf));
      }
      const [lines, { more }] = [
        [...unreported.lines.keys().filter((line) => !isNoLongerHidden(line, isZone)), ...stale()],
        unreported,
      ];
      resent.clear();
      forget();
      return more === 0 ? lines : [...lines, `and ${more} more, which the log has`];
    },
    ofJoining: () => joining,
  };
}

/**
 * What the last run has served, if the configuration was edited since. `rules`: those of the saved table. Large folders
 * are left out, since a start would take much longer.
 */
function beforeStart(
  { memory, stateFolder, data: { configFile } }: Surroundings,
  rules: DesiredState,
  loaded: LastGood,
  state: DesiredState,
): DesiredState | null {
  if (loaded.node.cluster || currentRoot(memory.control) === 0) return null;
  const [saved, edited] = [join(stateFolder, LAST_GOOD_NAME), configFile].map(
    (file) => statSync(file, { throwIfNoEntry: false })?.ctimeMs,
  );
  if (!(edited! > saved!) || hadLargeFolders(stateFolder)) return null;
  const files = readLastGood(stateFolder, configFile);
  if (files === null || files.digest === loaded.digest) return null;
  const { removed, put } = zoneChanges(loaded.state, files.state);
  const changed = put.filter((zone) => !sameValue(zone, zoneAt(loaded.state, zone.apex)));
  const zones = withChanges(state.zones, { removed, put: changed }, apexOf);
  const { exportNumber, exportPoint, exportOmits = [] } = files.state;
  const mark = exportNumber && exportPoint && { exportNumber, exportPoint, exportOmits };
  return { ...rules, zones, ...mark };
}
