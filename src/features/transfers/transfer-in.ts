// SPDX-License-Identifier: Apache-2.0
/**
 * One incoming transfer: fetches a zone or its differences, writes the new version as a master
 * file, and has it checked.
 *
 * Invariants
 *   T1  Steps are applied to the version in the table, if they begin with that version. Otherwise
 *       the transfer fails.
 *   T2  A new version replaces the present one only after it has passed all zone checks. So a
 *       restart, with or without a saved table, serves the last valid version (received.ts).
 *   T3  If the disk does not take the text, the zone is fetched once more, into memory.
 */
import { reasonOf } from "../../base/reason.ts";
import type { WantedZone } from "../../dataplane/transfer-link.ts";
import { Type } from "../../dns/iana.ts";
import { nameFromText } from "../../dns/names.ts";
import { get32 } from "../../dns/sink.ts";
import { CLIENT_LIMITS, fetchZone, type ZoneServer } from "../../net/zone-client.ts";
import { servedZone, zoneRRsets } from "../../table/zone-records.ts";
import type { TransferContext } from "../../threads/transfer/context.ts";
import type { TransferRecord, TransferStep } from "../../transfer/receive.ts";
import type { SecondaryReport, SoaTimes } from "../../transfer/secondary.ts";
import { diffOfSteps, patchRRsets } from "../../transfer/steps.ts";
import { viewForSteps } from "../../transfer/zone-view.ts";
import { lineOfReceived, masterFile } from "../../zone/master.ts";
import { soaSerial } from "../../zone/serial.ts";
import { checkReceived } from "./received.ts";
import { DiskError, draftInMemory, draftOnDisk, type ZoneDraft } from "./zone-draft.ts";

export interface IncomingTransfer {
  /** After its signal nothing of the transfer is kept. */
  readonly server: ZoneServer;
  readonly zone: WantedZone;
  /** The SOA of the version that steps are asked for; null for the whole zone. */
  readonly have: TransferRecord | null;
  /** The disk did not take the last version. */
  readonly isUnsaved: boolean;
}

/** `text` is that of a received version which is not in the zone's file. */
export type TransferEnd = SecondaryReport & { readonly text?: Uint8Array };

/** Never rejects. */
export async function transferIn(
  context: TransferContext,
  job: IncomingTransfer,
): Promise<TransferEnd> {
  const draft = job.isUnsaved ? draftInMemory() : draftOnDisk(job.zone.file);
  try {
    return await receive(context, job, draft);
  } catch (error) {
    if (!(error instanceof DiskError)) return failed(reasonOf(error));
  } finally {
    draft.discard();
  }
  // T3
  return transferIn(context, { ...job, isUnsaved: true });
}

function failed(reason: string): TransferEnd {
  return { kind: "failed", reason };
}

async function receive(
  context: TransferContext,
  { server, zone, have }: IncomingTransfer,
  draft: ZoneDraft,
): Promise<TransferEnd> {
  const apex = nameFromText(zone.apex)!;
  let soa: Uint8Array | null = null;
  const take = (record: TransferRecord): void => {
    soa ??= record.rdata;
    draft.write(lineOfReceived(record));
  };
  // More than the table holds is never served: a message has hardly more than its records take there.
  const octetsMax = Math.min(CLIENT_LIMITS.octetsMax, 2 * context.memory.table.u8.length);
  const receipt = await fetchZone(server, apex, have, take, { ...CLIENT_LIMITS, octetsMax });
  server.signal?.throwIfAborted();
  if (receipt.kind === "failed") return failed(receipt.reason);
  if (receipt.kind === "more") return failed("the transfer ended early");
  const left = receipt.left ?? null;
  if (receipt.kind === "current") return { kind: "current", left };
  if (receipt.kind === "steps") soa = applySteps(context, apex, receipt.steps, draft);
  if (soa === null) return failed("the differences do not match our version");

  const text = draft.finish();
  const wrong = await checkReceived(context, zone, text);
  server.signal?.throwIfAborted();
  if (wrong !== null) return failed(wrong);
  draft.commit();
  const end = { kind: "received", serial: soaSerial(soa), times: timesOf(soa), left } as const;
  return typeof text === "string" ? end : { ...end, text };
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

/** T1. Writes the version that the steps lead to, and gives the RDATA of its SOA; null for none. */
function applySteps(
  { memory: { table }, watch }: TransferContext,
  apex: Uint8Array,
  steps: readonly TransferStep[],
  draft: ZoneDraft,
): Uint8Array | null {
  return watch.read((root) => {
    const header = servedZone(table, root, apex);
    if (header === null) return null;
    const diff = diffOfSteps(viewForSteps(table, header, steps), steps);
    const soa = diff?.added.find((one) => one.type === Type.SOA);
    if (diff === null || soa === undefined) return null;
    const pieces = masterFile(soa, patchRRsets(zoneRRsets(table, header), diff));
    for (const piece of pieces) draft.write(piece);
    return soa.rdatas[0]!;
  });
}
