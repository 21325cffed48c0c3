// SPDX-License-Identifier: Apache-2.0
/** The job "overrides": which RRsets of the store would give way to the zone files of a next revision. */
import { rdataToText } from "../dns/rdata.ts";
import type { FileDigest, TreeChanges } from "../revision/revision.ts";
import { openStoreReader } from "../store/reader.ts";
import { readZonePast } from "../store/zone-past.ts";
import { type RRsetRow, readRRsetRows, zoneScope } from "../store/zone-rows.ts";
import { isOverride, judgeRows, overrideText, rrsetText } from "../store/zone-rule.ts";
import { fetchZone, nextRevision } from "./revision-files.ts";
import { readZone } from "./zone.ts";

export interface OverridesJob {
  readonly stateFolder: string;
  readonly changes: TreeChanges;
  /** `path`: of the zone's file in that revision. */
  readonly zones: readonly { readonly apex: string; readonly path: string }[];
}

export interface Overrides {
  readonly lines: readonly string[];
  /** Files that the server needs first. */
  readonly missing: readonly FileDigest[];
}

/** Characters of the records in one line. */
const DATA_MAX = 120;

export async function findOverrides({
  stateFolder,
  changes,
  zones,
}: OverridesJob): Promise<Overrides> {
  const missing = new Set<FileDigest>();
  const source = nextRevision(stateFolder, changes, missing);
  const reader = openStoreReader(stateFolder);
  const lines: string[] = [];
  try {
    for (const { apex, path } of zones) {
      const file = await fetchZone(source, path);
      if (missing.size > 0) continue;
      const { zone, digest } = readZone({ apex, file, steered: [] });
      // A file with errors is not loaded, and so overrides nothing.
      if (zone === null) continue;
      const scope = zoneScope(apex);
      for (const verdict of judgeRows(
        zone,
        readRRsetRows(reader, scope),
        readZonePast(reader, scope, digest),
      )) {
        if (verdict.fate === "overridden") lines.push(lineOf(verdict.row));
        else if (isOverride(verdict)) lines.push(overrideText(verdict));
      }
    }
    return { lines, missing: [...missing] };
  } finally {
    reader.close();
    source.scratch.remove();
  }
}

function lineOf(row: RRsetRow): string {
  const data = row.rdatas.map((rdata) => rdataToText(row.type, rdata)).join(", ") || "deleted";
  return `${rrsetText(row)} (${data.length > DATA_MAX ? `${data.slice(0, DATA_MAX)} …` : data})`;
}
