// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one incoming transfer, which fetches a whole zone (AXFR) or its differences (IXFR). A step
 * is the difference between two consecutive serials. For a large zone the steps become an edit:
 * they are applied to the version in the table, and appended to the saved one. In all other cases
 * the new version is collected as a whole, and checked.
 *
 * Invariants
 *   T1  Steps are applied to the version in the table, if they begin with that version. Otherwise
 *       the transfer fails.
 *   T2  A new version replaces the present one only after it has passed all zone checks. So a
 *       restart, with or without a saved table, serves the last valid version (received.ts).
 *   T3  A whole version is returned unsaved. It is saved with its timers (saved-zones.ts).
 *   T4  An edited version is reported only when its difference is on disk.
 *   T5  A transfer that is cut short on a reused connection is repeated at once on a new one,
 *       because a primary may limit the age of connections.
 *   T6  If the differences do not fit into memory, the whole zone is fetched instead, which needs
 *       less memory for each record.
 *   T7  The whole zone is also fetched if steered names may cover (hide) records of the version.
 *       The table lacks those records, so a version that is made from it would lose them.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { ZONE_FLAG_NSEC3 } from "../../base/layout/gen/enums.ts";
import { estimateNewZone, estimateTransfer } from "../../base/system/budget/estimates.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { type RunningWork, runStoppable } from "../../base/system/budget/work.ts";
import { sha256 } from "../../base/system/digest.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import { isCoveredBySteering } from "../../dns/zone/exclusion.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { createSteeredTypes } from "../../dns/zone/steered.ts";
import { encodeDifference } from "../../dns/zone/wire-zone.ts";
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
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { verifiesZonemd } from "../../steering/resource/roles.ts";
import { checkReceived } from "./received.ts";
import type { SavedZones } from "./saved-zones.ts";
import { WholeZone } from "./whole-zone.ts";

export interface IncomingTransfer {
  /** The primary. Once its `signal` is aborted, nothing of the transfer is kept. */
  readonly server: ZoneServer;
  readonly zone: WantedZone;
  /** The SOA of the version from which an IXFR is requested; null for an AXFR. */
  readonly have: TransferRecord | null;
  readonly kept: Pick<SavedZones, "takesDifferences" | "append" | "pack" | "writeAhead">;
  /** Data that is kept with the zone from one transfer to the next. */
  readonly edited: EditedVersion;
  /** Called when a small zone is complete, and only waits for its check. */
  readonly onFetched: () => void;
}

/** The most octets of a small zone. Hundreds of such zones may wait for their checks. */
const SMALL_SIZE_MAX = 64 * 1024;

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
 * The result of a transfer. A received zone has a `version` that is yet to be saved, or an `edit`
 * whose differences are saved already.
 */
export type TransferEnd = SecondaryReport & {
  readonly version?: ZoneVersion;
  readonly edit?: ReceivedEdit;
};

/**
 * Runs a transfer, and repeats it in another way where the invariants ask for that. Each repetition
 * removes its own cause: it asks for the whole zone, or uses a new connection. It never rejects.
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
  const attempt = (work: RunningWork) => {
    const whole = new WholeZone(context);
    const onProgress = createProgress(job.zone.apex, { work, whole }, progress);
    // The engine does not count shared memory, and so would keep that of a failed transfer.
    return receiveAndCheck(context, job, { whole, work, onProgress }).finally(() =>
      collectIfLarge(whole.size),
    );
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
    if (findRefusal(error) === null) return makeFailure(reasonOf(error));
    // The memory budget has refused the differences, but the whole zone may fit (T6).
    if (progress.hasSteps) return transferIn(context, { ...job, have: null });
    return makeFailure(`the transfer was given up: ${reasonOf(error)}`);
  }
}

type OnProgress = (receiver: Readonly<Receiver>) => void;

interface Attempt {
  /** Takes the records of the new version. */
  readonly whole: WholeZone;
  /** The entry of this transfer in the memory budget. Its signal aborts when memory runs out. */
  readonly work: RunningWork;
  readonly onProgress: OnProgress;
}

/** Returns the function that reports the growing size of the transfer to the memory budget. */
function createProgress(
  apex: string,
  { work, whole }: Pick<Attempt, "work" | "whole">,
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
    const volume = { records: receiver.records, octets: Math.max(receiver.octets, whole.size) };
    work.grow(progress.hasSteps ? estimateNewZone(volume) : estimateTransfer(volume));
  };
}

function makeFailure(reason: string): TransferEnd {
  return { kind: "failed", reason };
}

/** Makes one attempt: fetches the zone or its steps, and checks the new version. */
async function receiveAndCheck(
  context: TransferContext,
  job: IncomingTransfer,
  attempt: Attempt,
): Promise<TransferEnd | { readonly kind: "cut-short" } | { readonly kind: "needs-whole" }> {
  const { server, zone, have } = job;
  const { whole, work } = attempt;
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
      ? applySteps(context, job, filterSteps(receipt.steps, isKept), whole)
      : null;
  soa = applied?.soa ?? soa;
  if (soa === null)
    return makeFailure("the differences (IXFR) do not match the version on this server");
  const received = makeReceivedReport(soa, expireSecsLeft);
  if (applied?.edit) return { ...received, edit: applied.edit };

  const version = whole.end();
  if (whole.size <= SMALL_SIZE_MAX) job.onFetched();

  const rejection = await checkReceived(context, job, version, server.signal);
  if (rejection !== null) return makeFailure(rejection);

  if (hasCoveredRecords) job.edited.harmlessSteering = undefined;
  else if (applied === null) job.edited.harmlessSteering = zone.steeredNames;
  return { ...received, version };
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
 * `whole`.
 */
function applySteps(
  { memory: { table }, watch }: TransferContext,
  job: IncomingTransfer,
  steps: readonly TransferStep[],
  whole: WholeZone,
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
    if (edit === null) whole.writeRRsets(patchRRsets(readZoneRRsets(table, header), diff));
    return { soa: soa.rdatas[0]!, edit };
  });
}

/**
 * Builds the edit of the table, and appends the difference to the saved zone (T4). Returns null if
 * the version has to be written and checked as a whole, as always with `strict` or a ZONEMD to
 * verify.
 */
function editAndAppend(
  { zone, kept, edited }: IncomingTransfer,
  views: TableViews,
  header: ZoneHeader,
  diff: ZoneDiff,
): ReceivedEdit | null {
  if (zone.strict === true || !kept.takesDifferences(zone.file)) return null;
  if (verifiesZonemd(zone)) return null;

  const { shardDigests, denialDigests } = header;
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
  const stamp = kept.append(zone.file, built.serial, encodeDifference(changes));
  return stamp === null ? null : { before: { shardDigests, denialDigests }, built, stamp };
}
