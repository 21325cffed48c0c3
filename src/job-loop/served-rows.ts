// SPDX-License-Identifier: Apache-2.0
/** Says how far the rows of each zone are served, and what the next change of a zone can be prepared against. */

import { remembered } from "../base/remembered.ts";
import { digestOfZoneFile } from "../compile/zone.ts";
import type { ZoneBasis } from "../dataplane/transfer-link.ts";
import { refusalOf } from "../reconcile/serving.ts";
import { isReplaced } from "../reconcile/zone-work.ts";
import { zoneAt } from "../resource/changes.ts";
import { hasOwnFile, isPrimary } from "../resource/roles.ts";
import { type DesiredState, type Zone } from "../resource/types.ts";
import type { StoreChanges } from "../runtime-config/store.ts";
import { uncompiledText } from "../runtime-config/unserved-text.ts";
import type { Lag } from "../store/progress.ts";
import { NO_FILE, zoneScope } from "../store/zone-rows.ts";
import { reloadZone } from "./parts.ts";
import type { Work } from "./queue.ts";
import {
  fileOfRows,
  headOf,
  isAsRead,
  isCurrent,
  type RowParts,
  takeChanges,
} from "./wanted-rows.ts";

export interface ServedRows {
  /** The store has changed. */
  changed(changes: StoreChanges): void;
  lags(): readonly Lag[];
  /** What a change of the zone can be prepared against, or why there is nothing, in words. */
  basisOf(apex: string): Promise<ZoneBasis | string>;
  /** The zones of the revision that is being rolled out; null if there is none. */
  stage(zones: Pick<DesiredState, "zones"> | null): void;
  /** The basis of the version in force, if it is known. */
  served(apex: string): ZoneBasis | null;
  /** Zones that are served from another file than their rows belong to. */
  readonly unsettled: ReadonlySet<string>;
  /** Zones whose rebase has not ended. Its last step reads a changed file, even after the zone has left `unsettled`. */
  readonly rebasing: Set<string>;
  /** Zones that were not built, because their rows belong to a later revision. */
  early(): string[];
  /** A zone is served from another basis. */
  onBasis(listener: (apex: string) => void): void;
}

/** A zone that has to be built as a whole may take seconds. Milliseconds. */
const BASIS_MS_MAX = 25_000;
/** A journal is taken over, or a revision loaded, within some ticks. Else it may take long. Milliseconds. */
const AWAITED_MS_MAX = 3000;
/** A larger zone may be found unchanged sooner than it is built. */
const QUICK_OWNERS_MAX = 5000;

export function createServedRows(s: RowParts): ServedRows {
  const behind = () => s.queue.works.values().filter(({ rows }) => rows !== null);
  let staged: Pick<DesiredState, "zones"> | null = null;
  return {
    changed: (changes) => takeChanges(s, changes),
    lags: () => Array.from(behind(), (work) => lagOf(s, work)),
    async basisOf(apex) {
      const basis = await askBasis(s, apex);
      const next = staged && zoneAt(staged, apex);
      if (typeof basis === "string" || !next || !hasOwnFile(next)) return basis;
      const digest = digestOfStaged(next);
      return digest === basis.file ? basis : { ...basis, staged: digest };
    },
    stage: (zones) => void (staged = zones),
    served: (apex) => s.bases.served.get(apex) ?? null,
    unsettled: s.bases.unsettled,
    rebasing: new Set(),
    early: () => Array.from(s.queue.works.values().filter(isEarly), ({ apex }) => apex),
    onBasis: s.bases.onServed,
  };
}

/** The files of a revision do not change. */
export const digestOfStaged = remembered(({ file }: Zone) => digestOfZoneFile(file));

const isEarly = (work: Work | undefined): boolean => work?.blocked?.by === "revision";

/** Has the zones read again whose revision has come. */
export function retryEarly(s: RowParts): void {
  for (const { apex, blocked } of s.queue.works.values().filter(isEarly))
    if ((headOf(s, apex)?.file?.revision ?? 0) <= (s.revision?.() ?? 0)) blocked!.retryAt = 0;
}

export function answerQuestions({ questions }: RowParts): void {
  for (const ofZone of questions.values()) for (const answer of ofZone) answer();
}

function lagOf(s: RowParts, work: Work): Lag {
  const { apex, rows, blocked } = work;
  const served = s.bases.served.get(apex);
  const since = served !== undefined && isCurrent(s, served, 0) ? served.version + 1 : 1;
  const lag = { scope: zoneScope(apex), since };
  const refusal = refusalOf(s.core, apex)[0]?.detail ?? null;
  if (refusal === null && s.received.has(apex))
    return { ...lag, ...s.received.lagOf(apex, rows!.version) };
  // A failure before the last change is no verdict on it.
  if (!rows!.isExhausted || s.core.zones.compiling.has(apex)) return lag;
  const reason = failureOf(s, work) ?? refusal;
  if (reason === null) return lag;
  return { ...lag, reason, ...(blocked?.by === "store" && { isOfDisk: true }) };
}

function failureOf(s: RowParts, { apex, rows }: Work): string | null {
  const { failure, isExhausted } = rows!;
  if (failure !== null || !isExhausted || s.core.zones.waiting.has(apex)) return failure;
  const differs = fileOfRows(s, apex) === "other";
  return differs ? "its zone file differs from that of the other servers" : null;
}

function askBasis(s: RowParts, apex: string): Promise<ZoneBasis | string> {
  const questions = s.questions.get(apex) ?? new Set();
  s.questions.set(apex, questions);
  if (s.core.zones.compiling.has(apex) && !s.received.has(apex)) expedite(s, apex);
  return new Promise((resolve) => {
    const since = s.now();
    const answer = (): void => {
      const waitedMs = s.now() - since;
      const isLate = waitedMs > BASIS_MS_MAX;
      const found = isLate ? "the zone is still being compiled" : findBasis(s, apex, waitedMs);
      if (found === null) return;
      questions.delete(answer);
      if (questions.size === 0) s.questions.delete(apex);
      resolve(found);
    };
    questions.add(answer);
    answer();
  });
}

/** The zone may wait behind a million others: in the backlog, or for the comparison with the saved table. */
function expedite(s: RowParts, apex: string): void {
  if (s.queue.isReplaced(apex)) s.queue.want([apex], () => {});
  else if ((s.table.zoneOf(apex)?.header.ownerCount ?? 0) < QUICK_OWNERS_MAX) reloadZone(s, apex);
}

/** Null while it has to be waited for. */
function findBasis(s: RowParts, apex: string, waitedMs: number): ZoneBasis | string | null {
  const [record, work] = [s.core.zones.get(apex), s.queue.works.get(apex)];
  if (record === undefined || !isPrimary(record.zone)) return "this server is not a primary for the zone";
  const isLate = waitedMs > AWAITED_MS_MAX;
  if (record.compiling || isReplaced(work) || (isEarly(work) && !isLate)) return null;
  const [served, waiting] = [s.bases.served.get(apex), s.bases.waiting(apex)];
  const [isGood, isReceived] = [record.phase === "loaded", s.received.has(apex)];
  const hasBasis = !isGood || (served ?? waiting) !== undefined;
  const isSameFile = (): boolean =>
    record.owners < QUICK_OWNERS_MAX &&
    served?.file === (hasOwnFile(record.zone) ? digestOfZoneFile(record.zone.file) : NO_FILE);
  const obstacle = isReceived ? s.received.obstacleOf(apex, hasBasis, isSameFile) : "";
  if (obstacle !== "") return obstacle;
  // An edit that has not been noticed yet is the earlier change. Most files are read without a digest.
  if (!isAsRead(s, apex) || !hasBasis) {
    reloadZone(s, apex);
    return null;
  }
  if (waiting && waiting.file !== served?.file) return refusalOf(s.core, apex)[0]?.detail ?? null;
  const revision = s.revision?.();
  // The other servers may have loaded the file that fails here.
  if (served && !isGood && revision !== undefined)
    return `${uncompiledText(record.faults)}; apply corrected files, or roll back`;
  if (!served) return uncompiledText(record.faults);
  if (served.file === null)
    return isLate ? "the zone's journal from an earlier Azimuth release is still being imported: try again later" : null;
  const trouble = work?.rows && (isReceived ? lagOf(s, work).reason : failureOf(s, work));
  const { resets } = Number.isFinite(served.resets) ? served : s.store.head();
  return { ...served, resets, revision, isStale: !isGood, trouble: trouble ?? undefined };
}
