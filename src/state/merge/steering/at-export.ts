// SPDX-License-Identifier: Apache-2.0
/** Finds the steering resources that were changed after a new export was written, and what the export had of them. */

import {
  keyText,
  resourceKeyFromText,
  resourceText,
} from "../../../steering/resource/overlay/keys.ts";
import {
  omitPoolEndpoints,
  readWrittenEndpoints,
  type View,
} from "../../../steering/resource/overlay/view.ts";
import type { FormerResource } from "../../store/history-rows.ts";
import type { StoreReader } from "../../store/reader.ts";
import { COPY_PREFIX, STEERING_SCOPE } from "../../store/steering-rows.ts";
import type { Past } from "../past.ts";
import { rowValueIn } from "./values.ts";

export interface AtExport {
  /** What was served when the export was written. */
  readonly value: unknown;
  /** What the files in force had, if a request has deleted the row since, and so gone back to that. */
  readonly inFiles?: unknown;
}

/** By the key of the row. */
export function findResourcesAtExport(
  reader: StoreReader,
  { step: { exportedAt }, sinceExport, mergedAt, read }: Past,
  files: View,
): ReadonlyMap<string, AtExport> {
  const found = new Map<string, AtExport>();
  if (exportedAt === undefined) return found;

  const keys = reader.keysBetween(STEERING_SCOPE, "", exportedAt);
  // Without the history, the files stand in for the export as it was written, so all later changes stay.
  if (sinceExport === null) {
    // The scope also has copies of resources of the files (merge.ts), which are no changes.
    const resourceKeys = keys.filter((key) => !key.startsWith(COPY_PREFIX));
    return new Map(
      resourceKeys.map((key) => [key, { value: rowValueIn(files, resourceKeyFromText(key)) }]),
    );
  }

  const since = Math.max(exportedAt, mergedAt);
  const sinceMerge = new Set(reader.keysBetween(STEERING_SCOPE, "", since));
  // A merge deletes rows too, so only a write after the last merge is that of a request. If no merge is recorded, a key
  // that has a past is taken to have been written by a merge.
  const isOfRequest = (key: string) => sinceMerge.has(key) && (mergedAt > 0 || read(key) === null);
  // The export had what the first later change of a resource has replaced.
  for (const former of sinceExport.flatMap(({ resources = [] }) => resources)) {
    for (const [key, { value, inFiles }] of listFormerRows(former, keys)) {
      if (!found.has(key)) found.set(key, isOfRequest(key) ? { value, inFiles } : { value });
    }
  }
  return found;
}

/** The history has a pool as a whole. An endpoint that was added later is among `keys`, and counts as missing. */
function listFormerRows(former: FormerResource, keys: readonly string[]): [string, AtExport][] {
  const { value, inFiles = value } = former;
  if (former.kind !== "pools") return [[keyText(former), { value, inFiles }]];

  const served = readWrittenEndpoints(value);
  const written = readWrittenEndpoints(inFiles);
  const prefix = keyText({ kind: "endpoints", parent: former.id, id: "" });
  const endpoints = keys
    .filter((key) => key.startsWith(prefix))
    .map((key): [string, AtExport] => {
      const id = key.slice(prefix.length);
      return [key, { value: served.get(id) ?? null, inFiles: written.get(id) ?? null }];
    });
  const settings = { value: omitPoolEndpoints(value), inFiles: omitPoolEndpoints(inFiles) };
  return [[keyText(former), settings], ...endpoints];
}

/** Whether the export lacks the change of this resource, because it was suspended then: stored, but not valid with the files. */
export const isOmitted = ({ state }: View, key: string): boolean =>
  state.exportOmits?.includes(resourceText(resourceKeyFromText(key))) ?? false;
