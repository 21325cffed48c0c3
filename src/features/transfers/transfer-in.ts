// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one incoming transfer, which fetches a whole zone (AXFR) or its differences (IXFR). A step
 * is the difference between two consecutive serials. For a large zone the steps become an edit:
 * they are applied to the version in the table, and appended to its file. In all other cases the
 * new version is written as a draft of its master file, and checked.
 *
 * Invariants
 *   T1  Steps are applied to the version in the table, if they begin with that version. Otherwise
 *       the transfer fails.
 *   T2  A new version replaces the present one only after it has passed all zone checks. So a
 *       restart, with or without a saved table, serves the last valid version (received.ts).
 *   T3  If the text cannot be written to disk, the zone is fetched once more, into memory.
 *   T4  An edited version is reported only when its difference is on disk.
 *   T5  A transfer that is cut short on a reused connection is repeated at once on a new one,
 *       because a primary may limit the age of connections.
 *   T6  If the differences do not fit into memory, the whole zone is fetched instead, which needs
 *       less memory for each record.
 *   T7  The whole zone is also fetched if steered names may cover (hide) records of the version.
 *       The table lacks those records, so a text that is made from it would lose them.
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
import { generateMasterFile } from "../../dns/zone/master.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { createSteeredTypes } from "../../dns/zone/steered.ts";
import { buildIndexOfSteeredNames } from "../../reconciler/compile/steered-owners.ts";
import type { ReceivedEdit } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { ZoneServer } from "../../runtime/net/exchange.ts";
import { CLIENT_LIMITS, fetchZone } from "../../runtime/net/zone-client.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import { readZoneRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import type { Receiver, TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import type { SecondaryReport, SoaTimes } from "../../serving/transfer/secondary-state.ts";
import { editByDiff } from "../../serving/transfer/step-edit.ts";
import { diffOfSteps, patchRRsets } from "../../serving/transfer/steps.ts";
import { SIGNER_TYPES } from "../../serving/transfer/update.ts";
import { viewForSteps } from "../../serving/transfer/zone-view.ts";
import { verifiesZonemd } from "../../steering/resource/roles.ts";
import { checkReceived } from "./received.ts";
import type { SavedZones } from "./saved-zones.ts";
import { beginWholeZone, type WholeZone } from "./whole-zone.ts";
import { createDiskDraft, createMemoryDraft, DiskError, type ZoneDraft } from "./zone-draft.ts";

export interface IncomingTransfer {
  /** The primary. Once its `signal` is aborted, nothing of the transfer is kept. */
  readonly server: ZoneServer;
  readonly zone: WantedZone;
  /** The SOA of the version from which an IXFR is requested; null for an AXFR. */
  readonly have: TransferRecord | null;
  /** The last version could not be written to disk, so this one is received into memory. */
  readonly isUnsaved: boolean;
  readonly kept: Pick<SavedZones, "takesDifferences" | "append">;
  /** Data that is kept with the zone from one transfer to the next. */
  readonly edited: EditedVersion;
  /**
   * Called when a small zone is completely written, and only waits for its check and for the disk.
   */
  readonly onFetched: () => void;
  /** Whether other zones wait for a transfer from the same primary. */
  readonly hasBacklog: () => boolean;
}

/** The most records of a small zone. Hundreds of such zones may wait for their checks. */
const SMALL_ZONE_MAX = 1000;

/**
 * What earlier transfers have found out about the current version, so that the next one need not
 * compute it again.
 */
export interface EditedVersion {
  /**
   * The shard digests of the version that the last edit made, and the counts of child names that
   * the next edit can reuse.
   */
  last: { readonly digests: Uint8Array; readonly children: Children } | null;
  /** Steered names that are known to cover no record of the current version (T7). */
  harmlessSteering?: WantedZone["steeredNames"];
}

/**
 * The result of a transfer. `text` is a received version that is not in the zone's file. `edit` is
 * set if the differences were appended to that file.
 */
export type TransferEnd = SecondaryReport & {
  readonly text?: Uint8Array;
  readonly edit?: ReceivedEdit;
};

/**
 * Runs a transfer, and repeats it in another way where the invariants ask for that. Each repetition
 * removes its own cause: it asks for the whole zone, uses a new connection, or avoids the disk. It
 * never rejects.
 */
export async function transferIn(
  context: TransferContext,
  job: IncomingTransfer,
): Promise<TransferEnd> {
  if (job.zone.dropsSignatures && verifiesZonemd(job.zone))
    return makeFailure(
      "a ZONEMD cannot be verified with replaceSignatures, which drops records that it covers",
    );

  // Whether the answer is incremental. It is kept outside the attempt, because it is needed after a
  // failure (T6).
  const progress = { hasSteps: false };
  const attempt = async (work: RunningWork) => {
    const onProgress = createProgress(job.zone.apex, work, progress);
    const draft = job.isUnsaved ? createMemoryDraft() : createDiskDraft(job.zone.file);
    const whole = beginWholeZone(context, job.zone, draft);
    try {
      return await receiveAndCommit(context, job, { draft, whole, work, onProgress });
    } finally {
      draft.discard();
      whole.release();
    }
  };

  try {
    const result = await runStoppable(
      { stage: "transfer", need: 0, signal: job.server.signal },
      attempt,
    );
    // Steered names may cover records, so the differences are not enough (T7).
    if (result.kind === "needs-whole") return transferIn(context, { ...job, have: null });
    if (result.kind !== "cut-short") return result;
    // The primary has closed a reused connection (T5).
    return transferIn(context, { ...job, server: { ...job.server, needsNewConnection: true } });
  } catch (error) {
    // The disk has failed, so the zone is received into memory (T3).
    if (error instanceof DiskError) return transferIn(context, { ...job, isUnsaved: true });
    if (findRefusal(error) === null) return makeFailure(reasonOf(error));
    // The memory budget has refused the differences, but the whole zone may fit (T6).
    if (progress.hasSteps) return transferIn(context, { ...job, have: null });
    return makeFailure(`the transfer was given up: ${reasonOf(error)}`);
  }
}

type OnProgress = (receiver: Readonly<Receiver>) => void;

interface Attempt {
  /** The new zone file, on disk or in memory. */
  readonly draft: ZoneDraft;
  /** Takes the records of an AXFR, and writes them to the draft. */
  readonly whole: WholeZone;
  /** The entry of this transfer in the memory budget. Its signal aborts when memory runs out. */
  readonly work: RunningWork;
  readonly onProgress: OnProgress;
}

/** Returns the function that reports the growing size of the transfer to the memory budget. */
function createProgress(
  apex: string,
  work: RunningWork,
  progress: { hasSteps: boolean },
): OnProgress {
  let isNamed = false;

  return (receiver) => {
    progress.hasSteps = receiver.steps.length > 0;
    // The second record shows whether the answer is incremental or a whole zone.
    if (!isNamed && receiver.records > 1) {
      const input = String(soaSerial(receiver.newest!.rdata));
      const name = {
        kind: progress.hasSteps ? "the incremental transfer of" : "the transfer of",
        subject: apex,
        input,
      };
      // The budget knows work by its name, and `check` throws if work of this name may not run now.
      work.check(name);
      work.rename(name);
      isNamed = true;
    }
    // Differences are kept as objects, and take far more memory than the records of a whole zone.
    work.grow(progress.hasSteps ? estimateNewZone(receiver) : estimateTransfer(receiver));
  };
}

function makeFailure(reason: string): TransferEnd {
  return { kind: "failed", reason };
}

/**
 * Makes one attempt: fetches the zone or its steps, checks the new version, and replaces the zone's
 * file.
 */
async function receiveAndCommit(
  context: TransferContext,
  job: IncomingTransfer,
  attempt: Attempt,
): Promise<TransferEnd | { readonly kind: "cut-short" } | { readonly kind: "needs-whole" }> {
  const { server, zone, have } = job;
  const { draft, whole, work } = attempt;
  const apex = nameFromText(zone.apex)!;
  let soa: Uint8Array | null = null;
  const isKept = ({ type }: TransferRecord) => !(zone.dropsSignatures && SIGNER_TYPES.has(type));
  const isCovered = createCoverTest(zone);
  let hasCoveredRecords = false;

  const onRecord = (record: TransferRecord): void => {
    if (!isKept(record)) return;
    hasCoveredRecords ||= isCovered(record);
    // The first record of a whole zone is its SOA.
    soa ??= record.rdata;
    whole.write(record);
  };

  const limits = chooseLimits(context, zone, attempt);
  const receipt = await fetchZone({ ...server, signal: work.signal }, apex, have, onRecord, limits);
  work.signal.throwIfAborted();
  if (receipt.kind === "failed")
    return receipt.isCutShort ? { kind: "cut-short" } : makeFailure(receipt.reason);
  if (receipt.kind === "more") return makeFailure("the transfer ended early");

  const expireSecsLeft = receipt.left ?? null;
  if (receipt.kind === "current") return { kind: "current", left: expireSecsLeft };
  if (receipt.kind === "steps") {
    const addsCovered = receipt.steps.some(({ added }) => added.some(isCovered));
    if (addsCovered || mayLackRecords(context, job)) return { kind: "needs-whole" };
  }

  // Null for a whole zone, and for steps that do not fit. In the second case `soa` stays null too.
  const applied =
    receipt.kind === "steps"
      ? applySteps(context, job, filterSteps(receipt.steps, isKept), draft)
      : null;
  soa = applied?.soa ?? soa;
  if (soa === null)
    return makeFailure("the differences (IXFR) do not match the version on this server");
  const received = makeReceivedReport(soa, expireSecsLeft);
  if (applied?.edit) return { ...received, edit: applied.edit };

  const value = whole.end();
  // The path of the draft (a string) if it is on disk, or else its octets.
  const text = draft.finish();
  const isSmall = typeof text === "string" && applied === null && whole.count() <= SMALL_ZONE_MAX;
  if (isSmall) job.onFetched();

  // The check need not wait for the disk. Both use the file, so both must end before it can be
  // discarded. If more zones are waiting, the file is synced later instead, together with theirs.
  const synced = job.hasBacklog() ? null : draft.sync();
  const checked = checkReceived(context, zone, text, value);
  await Promise.allSettled([synced, checked]);
  await synced;

  const rejection = await checked;
  server.signal?.throwIfAborted();
  if (rejection !== null) return makeFailure(rejection);

  // Keep `harmlessSteering` true at every moment (T7): clear it before the new file is in place,
  // and set it only afterwards.
  if (hasCoveredRecords) job.edited.harmlessSteering = undefined;
  await draft.commit(server.signal, job.hasBacklog());
  server.signal?.throwIfAborted();
  if (applied === null && !hasCoveredRecords) job.edited.harmlessSteering = zone.steeredNames;
  return typeof text === "string" ? received : { ...received, text };
}

function chooseLimits(context: TransferContext, zone: WantedZone, { whole, onProgress }: Attempt) {
  // A zone larger than the table can never be served. Its messages are hardly larger than its
  // records in the table, so twice that size is a safe limit.
  const octetsMax = Math.min(CLIENT_LIMITS.octetsMax, 2 * context.memory.table.u8.length);
  // The fast path for runs of records is off for a steered zone, each of whose records must be
  // tested against the steered names.
  const readRun = zone.steeredNames === undefined ? whole.readRun : undefined;
  return { ...CLIENT_LIMITS, octetsMax, onProgress, readRun };
}

function filterSteps(
  steps: readonly TransferStep[],
  isKept: (record: TransferRecord) => boolean,
): TransferStep[] {
  return steps.map((step) => {
    return { ...step, removed: step.removed.filter(isKept), added: step.added.filter(isKept) };
  });
}

function makeReceivedReport(soa: Uint8Array, expireSecsLeft: number | null) {
  return {
    kind: "received",
    serial: soaSerial(soa),
    times: readSoaTimes(soa),
    left: expireSecsLeft,
  } as const;
}

/** Returns a test for the records that the steered names of a zone cover. */
function createCoverTest({ steeredNames }: WantedZone): (record: TransferRecord) => boolean {
  if (steeredNames === undefined) return () => false;

  const { typesOf } = createSteeredTypes(buildIndexOfSteeredNames(steeredNames));
  return ({ owner, type }) => isCoveredBySteering(typesOf(lowerName(owner)), type);
}

/**
 * Whether the table may lack records that steered names cover (T7). It reads the table and not the
 * configuration, because the table follows the configuration with a delay.
 */
function mayLackRecords(
  { memory: { table }, watch }: TransferContext,
  { zone, edited }: IncomingTransfer,
): boolean {
  if (zone.steeredNames !== undefined && zone.steeredNames === edited.harmlessSteering)
    return false;

  const apex = nameFromText(zone.apex)!;
  return watch.read((root) => (sourceZone(table, root, apex)?.policies.length ?? 0) > 0);
}

/** Reads refresh, retry and expire from SOA RDATA, whose last 20 octets begin with the serial. */
export function readSoaTimes(rdata: Uint8Array): SoaTimes {
  const serialOffset = rdata.length - 20;
  return {
    refreshSecs: get32(rdata, serialOffset + 4),
    retrySecs: get32(rdata, serialOffset + 8),
    expireSecs: get32(rdata, serialOffset + 12),
  };
}

/**
 * Applies the steps to the version in the table (T1). Returns the RDATA of the new SOA, or null if
 * the steps do not fit that version. If no edit is returned, the new version has been written to
 * the draft.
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

    const soa = diff?.added.find((rrset) => rrset.type === Type.SOA);
    if (diff === null || soa === undefined) return null;

    // The steps switch to a new NSEC3 chain. Earlier steps may have brought records of that chain,
    // which the table has left out.
    const isNewChain = diff.added.some(({ type }) => type === Type.NSEC3PARAM);
    if (isNewChain && header.denialFlag === ZONE_FLAG_NSEC3) return null;

    const edit = editAndAppend(job, table, header, diff);
    if (edit === null) {
      const pieces = generateMasterFile(soa, patchRRsets(readZoneRRsets(table, header), diff));
      for (const piece of pieces) draft.write(piece);
    }
    return { soa: soa.rdatas[0]!, edit };
  });
}

/**
 * Builds the edit of the table, and appends the difference to the zone's file (T4). Returns null if
 * the version has to be written and checked as a whole, as always with `strict` or a ZONEMD to
 * verify.
 */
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
  const followsLastEdit = last !== null && sameOctets(last.digests, shardDigests);
  // The counts of child names are valid only if the table still has the result of the last edit.
  const children = followsLastEdit ? last.children : { counts: null };
  const steered =
    zone.steeredNames === undefined ? [] : buildIndexOfSteeredNames(zone.steeredNames);
  const edit = editByDiff({ views, header, diff, steered, children, digest: sha256 });
  if (edit === null) return null;

  const { built, changes } = edit;
  edited.last = { digests: built.shards.digests, children };
  if (!kept.append(zone.file, { from: serial, to: built.serial, changes })) return null;
  return { before: { shardDigests, denialDigests }, built };
}
