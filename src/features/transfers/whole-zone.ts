// SPDX-License-Identifier: Apache-2.0
/**
 * Consumes the records of an AXFR as they arrive. It writes them as the text of a master file, and
 * also collects them in the form that the compiler needs (src/dns/zone/received.ts), so that a
 * large zone need not be parsed again.
 *
 * Invariants
 *   W1  The memory for collected records is bounded for all transfers together. A zone that exceeds
 *       it is scanned from its text, as a small one is.
 */

import { collectIfLarge } from "../../base/system/garbage.ts";
import type { ReadRun } from "../../dns/protocol/message.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { createLineWriter } from "../../dns/zone/line-writer.ts";
import {
  type Collector,
  collectedValue,
  collectReceivedRecord,
  createCollector,
  type ReceivedValue,
} from "../../dns/zone/received.ts";
import { HELPER_SIZE_MIN } from "../../reconciler/compile/pool.ts";
import { readNativeRun } from "../../runtime/dataplane/native-runs.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import type { ZoneDraft } from "./zone-draft.ts";

export interface WholeZone {
  write(record: TransferRecord): void;
  /**
   * Does the work of `write` for a run of consecutive ordinary records, in the native addon and
   * straight from their message.
   */
  readonly readRun: ReadRun;
  /** The number of records so far. */
  count(): number;
  /**
   * Writes the last lines. Returns the collected records, or undefined if the text has to be
   * scanned.
   */
  end(): ReceivedValue | undefined;
  /** To be called when the transfer is over, whatever its result. */
  release(): void;
}

/**
 * The limit of W1, in octets of text, which is about as large as its records. If the table is
 * smaller, its size is the limit.
 */
const KEPT_SIZE_MAX = 256 * 1024 * 1024;

/**
 * A call of the addon costs about as much as one record. So if two runs in a row have fewer than
 * RUN_MIN records together, as in a signed zone, the addon is skipped for the next PAUSE_RECORDS
 * records.
 */
const RUN_MIN = 2;
const PAUSE_RECORDS = 32;

/** The octets of text whose records are collected, over all transfers of this thread. */
let keptSize = 0;

export function beginWholeZone(
  { memory, report }: Pick<TransferContext, "memory" | "report">,
  { apex, file }: Pick<WantedZone, "apex" | "file">,
  draft: Pick<ZoneDraft, "write">,
): WholeZone {
  const sizeMax = Math.min(KEPT_SIZE_MAX, memory.table.u8.length);
  let collector: Collector | null = createCollector(nameFromText(apex)!);
  // The share of this transfer in `keptSize`.
  let ownSize = 0;
  let isLarge = false;
  let count = 0;
  let nextRunAt = 0;
  let lastRunSize = 0;

  const release = (): void => {
    collector = null;
    collectIfLarge(ownSize);
    keptSize -= ownSize;
    ownSize = 0;
  };

  const lines = createLineWriter((piece) => {
    draft.write(piece);
    if (!isLarge && lines.size() >= HELPER_SIZE_MIN) {
      isLarge = true;
      report({ kind: "receiving-large" });
    }

    if (collector === null) return;
    ownSize += piece.length;
    keptSize += piece.length;
    if (keptSize > sizeMax) release();
  });

  return {
    count: () => count,
    readRun(message, offset, countMax) {
      const addon = count < nextRunAt ? null : currentAddon();
      if (addon === null || collector === null) return { count: 0, end: offset };

      const run = readNativeRun(addon, { lines, collector }, message, offset, countMax);
      count += run.count;
      if (run.count + lastRunSize < RUN_MIN) nextRunAt = count + PAUSE_RECORDS;
      lastRunSize = run.count;
      return run;
    },
    write(record) {
      count += 1;
      const textOffset = lines.size();
      const isValid = lines.write(record);
      if (collector !== null && !(isValid && collectReceivedRecord(collector, record, textOffset)))
        release();
    },
    end() {
      lines.flush();
      return isLarge && collector !== null ? collectedValue(collector, file) : undefined;
    },
    release,
  };
}
