// SPDX-License-Identifier: Apache-2.0
/**
 * One incoming transfer: fetches a zone or its differences. Differences of a large zone are put into
 * the version in the table, and appended to its file. Otherwise the new version is written as a master
 * file, and checked.
 *
 * Invariants
 *   T1  Steps are applied to the version in the table, if they begin with that version. Otherwise
 *       the transfer fails.
 *   T2  A new version replaces the present one only after it has passed all zone checks. So a
 *       restart, with or without a saved table, serves the last valid version (received.ts).
 *   T3  If the disk does not take the text, the zone is fetched once more, into memory.
 *   T4  An edited version is reported only when its difference is on disk.
 *   T5  A transfer that ends with a reused connection is repeated at once on a new one: a primary may
 *       limit the age of connections.
 *   T6  Differences that do not fit into memory are replaced by the whole zone, which takes less for each record.
 *   T7  So are differences to a version in which steering may cover records. The table lacks those records, so a
 *       text that is made from it would lose them.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { ZONE_FLAG_NSEC3 } from "../../base/layout/gen/enums.ts";
import { estimateNewZone, estimateTransfer } from "../../base/system/budget/estimates.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { type RunningWork, runStoppable } from "../../base/system/budget/work.ts";
import { sha256 } from "../../base/system/digest.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import { isCoveredBySteering } from "../../dns/zone/exclusion.ts";
import { masterFile } from "../../dns/zone/master.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { createSteeredTypes } from "../../dns/zone/steered.ts";
import { steeredIndex } from "../../reconciler/compile/steered-owners.ts";
import type { ReceivedEdit, WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneServer } from "../../runtime/net/exchange.ts";
import { CLIENT_LIMITS, fetchZone } from "../../runtime/net/zone-client.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import { sourceZone, zoneRRsets } from "../../serving/table/zone-records.ts";
import type { Receiver, TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import type { SecondaryReport, SoaTimes } from "../../serving/transfer/secondary.ts";
import { editByDiff } from "../../serving/transfer/step-edit.ts";
import { diffOfSteps, patchRRsets } from "../../serving/transfer/steps.ts";
import { SIGNER_TYPES } from "../../serving/transfer/update.ts";
import { viewForSteps } from "../../serving/transfer/zone-view.ts";
import { verifiesZonemd } from "../../steering/resource/roles.ts";
import { checkReceived } from "./received.ts";
import type { SavedZones } from "./saved-zones.ts";
import { beginWholeZone, type WholeZone } from "./whole-zone.ts";
import { DiskError, draftInMemory, draftOnDisk, type ZoneDraft } from "./zone-draft.ts";

export interface IncomingTransfer {
  /** After its signal nothing of the transfer is kept. */
  readonly server: ZoneServer;
  readonly zone: WantedZone;
  /** The SOA of the version that steps are asked for; null for the whole zone. */
  readonly have: TransferRecord | null;
  /** The disk did not take the last version. */
  readonly isUnsaved: boolean;
  readonly kept: Pick<SavedZones, "takesDifferences" | "append">;
  /** Stays with the zone from one transfer to the next. */
  readonly edited: EditedVersion;
  /** A small zone is written, and only waits for its check and for the disk. */
  readonly onFetched: () => void;
  /** Whether other zones wait for a transfer from the same primary. */
  readonly hasBacklog: () => boolean;
}

/** Records. Hundreds of such zones may wait for their checks. */
const SMALL_ZONE_MAX = 1000;

/** What the last edit has learned of the version that it made. */
export interface EditedVersion {
  last: { readonly digests: Uint8Array; readonly children: Children } | null;
  /** T7. Steered names that are known to cover no record of the present version. */
  harmlessSteering?: WantedZone["steeredNames"];
}

/** `text` is that of a received version which is not in the zone's file. */
export type TransferEnd = SecondaryReport & {
  readonly text?: Uint8Array;
  readonly edit?: ReceivedEdit;
};

/** Never rejects. */
export async function transferIn(
  context: TransferContext,
  job: IncomingTransfer,
): Promise<TransferEnd> {
  if (job.zone.dropsSignatures && verifiesZonemd(job.zone))
    return failed(
      "a ZONEMD cannot be verified with replaceSignatures, which drops records that it covers",
    );

  const progress = { hasSteps: false };
  const attempt = async (work: RunningWork) => {
    const onProgress = createProgress(job.zone.apex, work, progress);
    const draft = job.isUnsaved ? draftInMemory() : draftOnDisk(job.zone.file);
    const whole = beginWholeZone(context, job.zone, draft);
    try {
      return await receive(context, job, { draft, whole, work, onProgress });
    } finally {
      draft.discard();
      whole.release();
    }
  };

  try {
    const end = await runStoppable(
      { stage: "intake", need: 0, signal: job.server.signal },
      attempt,
    );
    // T7
    if (end.kind === "needs-whole") return transferIn(context, { ...job, have: null });
    if (end.kind !== "cut-short") return end;
    // T5
    return transferIn(context, { ...job, server: { ...job.server, needsNewConnection: true } });
  } catch (error) {
    // T3
    if (error instanceof DiskError) return transferIn(context, { ...job, isUnsaved: true });
    if (findRefusal(error) === null) return failed(reasonOf(error));
    // T6
    if (progress.hasSteps) return transferIn(context, { ...job, have: null });
    return failed(`the transfer was given up: ${reasonOf(error)}`);
  }
}

type OnProgress = (receiver: Readonly<Receiver>) => void;

interface Attempt {
  readonly draft: ZoneDraft;
  readonly whole: WholeZone;
  readonly work: RunningWork;
  readonly onProgress: OnProgress;
}

/** Returns the function that tells the budget of memory how large the transfer has become. */
function createProgress(
  apex: string,
  work: RunningWork,
  progress: { hasSteps: boolean },
): OnProgress {
  let isNamed = false;

  return (receiver) => {
    progress.hasSteps = receiver.steps.length > 0;
    // The second record tells which kind of transfer it is.
    if (!isNamed && receiver.records > 1) {
      const input = String(soaSerial(receiver.newest!.rdata));
      const name = {
        kind: progress.hasSteps ? "the incremental transfer of" : "the transfer of",
        subject: apex,
        input,
      };
      work.check(name);
      work.rename(name);
      isNamed = true;
    }
    // Differences are kept as objects, and take far more memory than the records of a whole zone.
    work.grow(progress.hasSteps ? estimateNewZone(receiver) : estimateTransfer(receiver));
  };
}

function failed(reason: string): TransferEnd {
  return { kind: "failed", reason };
}

async function receive(
  context: TransferContext,
  job: IncomingTransfer,
  { draft, whole, work, onProgress }: Attempt,
): Promise<TransferEnd | { readonly kind: "cut-short" } | { readonly kind: "needs-whole" }> {
  const { server, zone, have } = job;
  const apex = nameFromText(zone.apex)!;
  let soa: Uint8Array | null = null;
  const isKept = ({ type }: TransferRecord) => !(zone.dropsSignatures && SIGNER_TYPES.has(type));
  const isCovered = createCoverTest(zone);
  let hasCovered = false;
  const take = (record: TransferRecord): void => {
    if (!isKept(record)) return;
    hasCovered ||= isCovered(record);
    soa ??= record.rdata;
    whole.write(record);
  };
  // More than the table holds is never served: a message has hardly more than its records take there.
  const octetsMax = Math.min(CLIENT_LIMITS.octetsMax, 2 * context.memory.table.u8.length);
  // Each record of a steered zone has to pass `isCovered`.
  const readRun = zone.steeredNames === undefined ? whole.readRun : undefined;
  const limits = { ...CLIENT_LIMITS, octetsMax, onProgress, readRun };
  const receipt = await fetchZone({ ...server, signal: work.signal }, apex, have, take, limits);
  work.signal.throwIfAborted();
  if (receipt.kind === "failed")
    return receipt.isCutShort ? { kind: "cut-short" } : failed(receipt.reason);
  if (receipt.kind === "more") return failed("the transfer ended early");
  const left = receipt.left ?? null;
  if (receipt.kind === "current") return { kind: "current", left };
  if (receipt.kind === "steps") {
    const addsCovered = receipt.steps.some(({ added }) => added.some(isCovered));
    if (addsCovered || mayLackRecords(context, job)) return { kind: "needs-whole" };
  }

  const kept = (step: TransferStep): TransferStep => {
    return { ...step, removed: step.removed.filter(isKept), added: step.added.filter(isKept) };
  };
  const applied =
    receipt.kind === "steps" ? applySteps(context, job, receipt.steps.map(kept), draft) : null;
  soa = applied?.soa ?? soa;
  if (soa === null) return failed("the differences (IXFR) do not match the version on this server");
  const end = { kind: "received", serial: soaSerial(soa), times: timesOf(soa), left } as const;
  if (applied?.edit) return { ...end, edit: applied.edit };

  const value = whole.end();
  const text = draft.finish();
  const isSmall = typeof text === "string" && applied === null && whole.count() <= SMALL_ZONE_MAX;
  if (isSmall) job.onFetched();
  // The check need not wait for the disk. Both use the file, so both end before it can be discarded.
  // One of many zones goes to disk with the others instead, when it is committed.
  const synced = job.hasBacklog() ? null : draft.sync();
  const checked = checkReceived(context, zone, text, value);
  await Promise.allSettled([synced, checked]);
  await synced;
  const wrong = await checked;
  server.signal?.throwIfAborted();
  if (wrong !== null) return failed(wrong);
  if (hasCovered) job.edited.harmlessSteering = undefined;
  await draft.commit(server.signal, job.hasBacklog());
  server.signal?.throwIfAborted();
  if (applied === null && !hasCovered) job.edited.harmlessSteering = zone.steeredNames;
  return typeof text === "string" ? end : { ...end, text };
}

/** Returns a test for the records that the steered names of a zone cover. */
function createCoverTest({ steeredNames }: WantedZone): (record: TransferRecord) => boolean {
  if (steeredNames === undefined) return () => false;

  const { typesOf } = createSteeredTypes(steeredIndex(steeredNames));
  return ({ owner, type }) => isCoveredBySteering(typesOf(lowerName(owner)), type);
}

/** T7. The table decides whether the zone is steered, since it follows the configuration with a delay. */
function mayLackRecords(
  { memory: { table }, watch }: TransferContext,
  { zone, edited }: IncomingTransfer,
): boolean {
  if (zone.steeredNames !== undefined && zone.steeredNames === edited.harmlessSteering)
    return false;

  const apex = nameFromText(zone.apex)!;
  return watch.read((root) => (sourceZone(table, root, apex)?.policies.length ?? 0) > 0);
}

/** Of the RDATA of a SOA. */
export function timesOf(rdata: Uint8Array): SoaTimes {
  const at = rdata.length - 20;
  return {
    refreshSecs: get32(rdata, at + 4),
    retrySecs: get32(rdata, at + 8),
    expireSecs: get32(rdata, at + 12),
  };
}

/**
 * T1. Gives the RDATA of the SOA that the steps lead to; null for none. Without an edit that version
 * is in the draft.
 */
function applySteps(
  { memory: { table }, watch }: TransferContext,
  job: IncomingTransfer,
  steps: readonly TransferStep[],
  draft: ZoneDraft,
): { readonly soa: Uint8Array; readonly edit: ReceivedEdit | null } | null {
  return watch.read((root) => {
    const header = sourceZone(table, root, nameFromText(job.zone.apex)!);
    if (header === null) return null;
    const diff = diffOfSteps(viewForSteps(table, header), steps);
    const soa = diff?.added.find((one) => one.type === Type.SOA);
    if (diff === null || soa === undefined) return null;
    // The table has left out the records of the new chain that earlier steps have brought.
    const isNewChain = diff.added.some(({ type }) => type === Type.NSEC3PARAM);
    if (isNewChain && header.denialFlag === ZONE_FLAG_NSEC3) return null;
    const edit = editAndAppend(job, table, header, diff);
    if (edit === null) {
      const pieces = masterFile(soa, patchRRsets(zoneRRsets(table, header), diff));
      for (const piece of pieces) draft.write(piece);
    }
    return { soa: soa.rdatas[0]!, edit };
  });
}

/** T4. Null if the version has to be written and checked as a whole, as always with `strict` or a ZONEMD to verify. */
function editAndAppend(
  { zone, kept, edited, isUnsaved }: IncomingTransfer,
  views: TableViews,
  header: ZoneHeader,
  diff: ZoneDiff,
): ReceivedEdit | null {
  if (zone.strict === true || isUnsaved || !kept.takesDifferences(zone.file)) return null;
  if (verifiesZonemd(zone)) return null;

  const { shardDigests, denialDigests, serial } = header;
  const { last } = edited;
  const isLast = last !== null && sameOctets(last.digests, shardDigests);
  const children = isLast ? last.children : { counts: null };
  const steered = zone.steeredNames === undefined ? [] : steeredIndex(zone.steeredNames);
  const edit = editByDiff({ views, header, diff, steered, children, digest: sha256 });
  if (edit === null) return null;
  const { built, changes } = edit;
  edited.last = { digests: built.shards.digests, children };
  if (!kept.append(zone.file, { from: serial, to: built.serial, changes })) return null;
  return { before: { shardDigests, denialDigests }, built };
}
