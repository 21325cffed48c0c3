// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the history of changes from the store, works out which of them are undone, and describes
 * each for the API.
 */
import { listText } from "../../base/common/list-text.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import { rrsetText } from "../../state/merge/records/zone-file.ts";
import {
  type FormerResource,
  type FormerSet,
  type FormerZone,
  type PastChange,
  readHistoryAndRemovals,
  rrsetFromFormerSet,
} from "../../state/store/history-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { nameOfKey } from "../../state/store/zone-rows.ts";
import { resourceText } from "../../steering/resource/overlay/keys.ts";
import { hasPrimaries } from "../../steering/resource/zone-settings.ts";
import type { PastChangeDocument } from "./schemas.ts";

export interface ListedChange extends PastChange {
  /** Id of the change that undid this one. */
  readonly undoneBy: string | undefined;
}

const [NAMED_MAX, LINES_MAX, WIDTH_MAX] = [3, 20, 300];

/** Lists the changes, the latest first. An undo that was itself undone does not count. */
export function* listChanges(reader: StoreReader): Generator<ListedChange> {
  const undone = new Map<string, string>();
  for (const change of readHistoryAndRemovals(reader)) {
    const undoneBy = undone.get(change.id);
    if (change.undoes !== undefined && undoneBy === undefined) undone.set(change.undoes, change.id);
    yield { ...change, undoneBy };
  }
}

/**
 * Whether a change is neither undone nor itself an undo. So repeated undos go back step by step.
 */
export const isInEffect = ({
  undoes,
  undoneBy,
}: Pick<PastChangeDocument, "undoes" | "undoneBy">): boolean => (undoes ?? undoneBy) === undefined;

export function concernsZone({ apex, resources = [] }: PastChange, zone: string): boolean {
  return apex === zone || resources.some(({ kind, parent }) => kind === "names" && parent === zone);
}

export function changeToDocument(change: ListedChange): PastChangeDocument {
  const { id, atMs, by, undoes, undoneBy } = change;
  return {
    id,
    at: new Date(atMs).toISOString(),
    by,
    summary: summarizeChange(change),
    restores: describeUndo(change),
    undoes,
    undoneBy,
  };
}

const chooseVerb = (existedBefore: boolean, existsAfter: boolean): string =>
  existedBefore ? (existsAfter ? "changed" : "deleted") : "added";

function summarizeChange({ apex, zone, sets = [], resources = [] }: PastChange): string {
  if (zone !== undefined)
    return `${chooseVerb(zone.properties !== null, zone.tag !== null)} zone ${apex}`;

  const parts = [
    ...resources.map(
      (resource) =>
        `${chooseVerb(resource.value !== null, resource.etag !== null)} ${resourceText(resource)}`,
    ),
    ...sets.map(
      ([key, tag, , firstRecord]) =>
        `${chooseVerb(firstRecord !== undefined, tag !== "")} ${rrsetText(nameOfKey(key))}`,
    ),
  ];
  return listText(parts, NAMED_MAX) || `changed ${apex ?? "steering"}`;
}

function describeUndo({
  apex = "",
  zone,
  sets = [],
  resources = [],
  notes = [],
  removal,
}: PastChange): string[] {
  const zoneLines = [
    ...(zone ? [describeZoneUndo(apex, zone)] : []),
    ...(removal && !hasPrimaries(zone!.properties!.settings) ? ["restore all its records"] : []),
    ...(notes.length > 0 ? [`restore the comments of ${apex}`] : []),
  ];
  const lines = [
    ...zoneLines,
    ...resources.slice(0, LINES_MAX).map(describeResourceUndo),
    ...sets.slice(0, LINES_MAX).map(describeRrsetUndo),
  ];

  const more = zoneLines.length + resources.length + sets.length - LINES_MAX;
  const shown = lines
    .slice(0, LINES_MAX)
    .map((line) => (line.length > WIDTH_MAX ? `${line.slice(0, WIDTH_MAX)} …` : line));
  return more > 0 ? [...shown, `and ${more} more`] : shown;
}

function describeZoneUndo(apex: string, { properties, tag }: FormerZone): string {
  if (properties === null) return `delete zone ${apex}`;
  return `${tag === null ? "add" : "set"} zone ${apex} with ${JSON.stringify(properties)}`;
}

function describeResourceUndo(former: FormerResource): string {
  const name = resourceText(former);
  return former.value === null
    ? `delete ${name}`
    : `set ${name} to ${JSON.stringify(former.value)}`;
}

function describeRrsetUndo(former: FormerSet): string {
  const set = rrsetFromFormerSet(former);
  if (set.rdatas.length === 0) return `delete ${rrsetText(set)}`;
  const data = set.rdatas.map((rdata) => rdataToText(set.type, rdata));
  return `set ${rrsetText(set)} to ${data.join(", ")} (TTL ${set.ttl})`;
}
