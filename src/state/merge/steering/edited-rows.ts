// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the steering rows that an edit of the files may concern: those whose base the files no longer have. There may be a
 * million rows: steered names by zone in `rows.names`, and the rest in `rows.others`. They are kept in immutable pages, so
 * the result for a page is cached, and a page that cannot be concerned is skipped.
 */

import {
  entriesOf,
  lookUp,
  overlaps,
  type PackedMap,
  type Page,
} from "../../../base/common/packed-map.ts";
import { remembered } from "../../../base/common/remembered.ts";
import { createPageSearch } from "../../../base/common/sorted-list.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import {
  keyText,
  type Override,
  resourceKeyFromText,
} from "../../../steering/resource/overlay/keys.ts";
import type { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import {
  computeOverrideBase,
  type Sections,
  type View,
  writtenName,
} from "../../../steering/resource/overlay/view.ts";
import { toPackedNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredNames } from "../../../steering/resource/types.ts";
import { canonicalText, type WrittenSection } from "../../../steering/resource/written.ts";

type Entry = readonly [key: string, row: Override];
type ZoneRows = readonly [apex: string, pages: PackedMap<Override>];

/** Also lists the rows with a value for a staged revision, and the endpoints that have lost their pool. */
export function* listEditedRows(files: View, rows: RowMap<Override>): Generator<string> {
  for (const [text, row] of findRowSearch(files.sections)(rows.others.list)) {
    const key = resourceKeyFromText(text);
    const lacksPool =
      key.kind === "endpoints" &&
      !files.sections.pools.has(key.parent) &&
      !rows.has(keyText({ kind: "pools", parent: "", id: key.parent }));
    if (lacksPool || row.staged || row.base !== computeOverrideBase(files, key, row.value))
      yield text;
  }

  for (const [parent, pages] of findZoneSearch(files.state.zones)(rows.names.list))
    yield* listEditedNames(parent, pages, findZoneByApex(files.state, parent)?.steered ?? []);
}

const findRowSearch = remembered((sections: Sections) => {
  const mayBeEdited = ([text, { base, staged }]: Entry): boolean => {
    const { kind, id } = resourceKeyFromText(text);
    // The base of a pool or endpoint is not simply an entry of a section, so the caller compares those.
    if (kind === "pools" || kind === "endpoints" || staged) return true;
    return base !== canonicalText(sections[kind as WrittenSection].get(id));
  };
  return createPageSearch((rows: readonly Entry[]) => rows.filter(mayBeEdited));
});

const hasOnlyNewNames = remembered(({ values }: Page<Override>) =>
  values.every(({ base, staged }) => base === "" && !staged),
);

/** Skips the zones in which only the API steers names. */
const findZoneSearch = remembered((zones: DesiredState["zones"]) => {
  const mayBeEdited = ([apex, pages]: ZoneRows): boolean =>
    !pages.every((page) => hasOnlyNewNames(page)) ||
    Boolean(findZoneByApex({ zones }, apex)?.steered.length);
  return createPageSearch((rows: readonly ZoneRows[]) => rows.filter(mayBeEdited));
});

/** For each page, the files' steered names with which it last had no edited row. With the same names it is skipped. */
const checkedAgainst = new WeakMap<Page<Override>, WeakRef<SteeredNames>>();

function* listEditedNames(
  parent: string,
  pages: PackedMap<Override>,
  steered: SteeredNames,
): Generator<string> {
  const packed = toPackedNames(steered);
  for (const page of pages) {
    if (checkedAgainst.get(page)?.deref() === steered) continue;

    let isUpToDate = true;
    const isUnknownToFiles = hasOnlyNewNames(page) && !overlaps(packed, page);
    const rowsToCheck = isUnknownToFiles ? [] : entriesOf([page]);
    for (const [id, { base, staged }] of rowsToCheck) {
      if (!staged && base === canonicalText(writtenName(lookUp(packed, id) ?? []))) continue;
      isUpToDate = false;
      yield keyText({ kind: "names", parent, id });
    }
    if (isUpToDate) checkedAgainst.set(page, new WeakRef(steered));
  }
}
