// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the rows of the store that version 0.3.0 deleted when an export was applied, so that
 * control.ts can write them again and a rollback keeps the changes made by API. It runs in a
 * compiler thread, and collects the rows for steering, records and zone settings. "Doubts" are
 * notes on uncertain cases, which the review of a rollback shows.
 */

import { createScratch } from "../../../reconciler/compile/revision-files.ts";
import { collectDoubts, putEarlierRevision } from "../../../state/store/doubt-rows.ts";
import { openServedStore } from "../../../state/store/reader.ts";
import type { Put } from "../../../state/store/transaction.ts";
import { openAncestor } from "./ancestry.ts";
import { rebuildRecordRows } from "./records.ts";
import { rebuildSettingsRows } from "./settings.ts";
import { rebuildSteeringRows, type SteeringJob } from "./steering.ts";
import type { Trace } from "./traces.ts";

export interface RepairJob extends SteeringJob {
  readonly traces: readonly Trace[];
}

export async function exportedRows(stateFolder: string, job: RepairJob): Promise<Put[]> {
  const [reader, scratch] = [openServedStore(stateFolder), createScratch(stateFolder)];
  try {
    const last = openAncestor(stateFolder, job.revisions, scratch, job.revision);
    if (last === null) return [];

    const doubts = collectDoubts(reader);
    const puts =
      job.upTo > 0
        ? [await rebuildSteeringRows(reader, last, job, doubts.add), [putEarlierRevision(job.upTo)]]
        : [];

    for (const { apex, row, lacksRecords } of job.traces) {
      const records = lacksRecords ? await rebuildRecordRows(reader, last, apex, doubts.add) : [];
      // The settings are skipped too, because the zone could not be served without its records.
      if (records !== null)
        puts.push(
          records,
          row ? await rebuildSettingsRows(reader, last, apex, row, doubts.add) : [],
        );
    }

    return [...puts, doubts.puts()].flat();
  } finally {
    reader.close();
    scratch.remove();
  }
}
