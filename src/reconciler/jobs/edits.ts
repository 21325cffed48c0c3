// SPDX-License-Identifier: Apache-2.0
/**
 * The jobs that apply a change to the served version of a zone, in a time that depends on the change and not on the
 * size of the zone. The change comes from the text of a file, from steered names, from rows of the store or from an
 * incremental transfer; src/serving/table/edit/edit-zone.ts applies all of them.
 *
 * An edit is only a shortcut. If it is refused, the zone is built as a whole (builds.ts), with the same result.
 *
 * Invariant
 *   rows-need-the-file   A zone with rows is not edited by its text, since the rows must be merged with the file.
 */

import { Breach } from "../../base/common/assert.ts";
import { sha256 } from "../../base/system/digest.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import type { ReceivedEdit } from "../../runtime/dataplane/transfer-link.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { isSecondary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, ZoneToCompile } from "../compile/batches.ts";
import { editRows, isQuickEdit, type RowEdit, type RowsJob } from "../compile/row-edit.ts";
import { createSteeringEditor, type SteeringEditor } from "../compile/steering-edit.ts";
import type { ZoneResult } from "../compile/zone.ts";
import { digestOfFiles } from "../compile/zone-digest.ts";
import { createSources, type Sources } from "../compile/zone-source.ts";
import { mayBeOfRows, uncompiledText } from "../desired/unserved-text.ts";
import { createEditsAhead, type EditsAhead, takeChildren } from "./edits-ahead.ts";
import { reloadZone, sourceInForce, withHold } from "./parts.ts";
import { putDraft, type Work } from "./queue.ts";
import { findSettledBasis, makeStoreJob, mayHaveRows, type RowParts } from "./wanted-rows.ts";

export interface Edits {
  /** Must be called with each result of a zone. Keeps what later edits need. */
  keep(result: CompiledZone | ZoneResult, zone: Zone): void;
  /** Whether enough is kept of the zone to try an edit. */
  has(apex: string): boolean;
  /** Drops what is kept of all other zones. */
  retain(isWanted: (apex: string) => boolean): void;
  /** Edits the zone to match its present text and steered names. Null if it has to be built. */
  ofFiles(zone: ZoneToCompile): ZoneResult | null;
  /** Edits the zone to include `work.rows`. Sets `work.isEditRefused` if it has to be built. */
  ofRows(work: Work): void;
  /** Prepares the edits for rows that are still going to disk (edits-ahead.ts). */
  readonly ahead: EditsAhead["prepare"];
  /** Takes a zone that the transfer thread has edited. */
  put(apex: string, edit: ReceivedEdit): void;
}

export function createEdits(parts: RowParts): Edits {
  // `sources` keeps the texts of zone files, to compare a changed text with. `steering` keeps what
  // an edit of steered names needs.
  const sources = createSources();
  const steering = createSteeringEditor();
  const ahead = createEditsAhead(parts);

  return {
    keep(result, zone) {
      // A zone from a pack has no `source`, the kept text that an edit compares with.
      const fullResult = "source" in result ? result : null;
      sources.keep(zone.apex, fullResult?.source ?? null);
      steering.keep(zone, fullResult);
    },
    has: (apex) => sources.has(apex) || steering.has(apex),
    retain(isWanted) {
      sources.retain(isWanted);
      steering.retain(isWanted);
    },
    ofFiles(zone) {
      try {
        return editByFiles(parts, sources, steering, zone);
      } catch (error) {
        if (error instanceof Breach) throw error;
        // The cause may be a lack of memory. If it lasts, the build reports it.
        sources.keep(zone.apex, null);
        return null;
      }
    },
    ofRows(work) {
      // The kept text does not describe the zone after this edit, so it is dropped.
      sources.keep(work.apex, null);
      editByRows(parts, work, ahead);
    },
    ahead: ahead.prepare,
    put(apex, edit) {
      steering.follow(apex, edit);
      parts.queue.want([apex], (work) => putEdited(parts, work, edit.built, () => {}));
    },
  };
}

/** Applies the changes of the zone's text and steered names. Null if the zone has to be built. */
function editByFiles(
  parts: RowParts,
  sources: Sources,
  steering: SteeringEditor,
  zone: ZoneToCompile,
): ZoneResult | null {
  const { apex, file } = zone;
  // A ZONEMD covers the whole text, so only a full build can verify it.
  if (verifiesZonemd(zone)) return null;

  const inForce = () => sourceInForce(parts, apex);
  // With rows, only changes of steered names can be applied as an edit (rows-need-the-file).
  // A secondary has no text.
  if (isSecondary(zone) || mayHaveRows(parts, zone))
    return steering.edit(zone, inForce, (edited, owners) =>
      findSettledBasis(parts, edited, owners),
    );

  const files = [{ file, stamp: readFileStamp(file) }];
  const edit = sources.edit(zone, inForce);
  if (edit === null) return null;
  const result = { apex, ...edit, faults: [], files, recordCount: edit.source.recordCount };
  if (makeStoreJob(parts, zone).updatable !== true) return result;

  // A zone that may be changed at run time (`updatable`) needs a basis. It has no rows yet, so the
  // version of the store is 0, and the store has no serial for it (`counter`).
  const digest = digestOfFiles([sha256(edit.source.text.octets)]);
  const { serial } = edit.built;
  return { ...result, basis: { file: digest, version: 0, resets: 0, counter: null, serial } };
}

/** Applies the changed rows to the served zone: at once if the edit is small, and otherwise in the pool. */
function editByRows(parts: RowParts, work: Work, ahead: EditsAhead): void {
  const { apex } = work;
  const rows = work.rows!;
  const basis = parts.bases.served.get(apex)!;
  const inForce = sourceInForce(parts, apex);
  const attempted = rows.version;
  const takeEdit = (edit: RowEdit | null) => takeRowEdit(parts, work, attempted, edit);
  if (inForce === null) return void takeEdit(null);

  // The rows that the served version has already are dropped.
  for (const [key, { version }] of rows.changed)
    if (version <= basis.version) rows.changed.delete(key);

  const prepared = ahead.take(apex, rows.changed);
  if (prepared !== null) return void takeEdit(prepared);

  const job = { inForce, basis, rows: rows.changed, children: takeChildren(parts, apex) };
  const quickEdit = tryQuickEdit(job);
  if (quickEdit !== "too-large") return void takeEdit(quickEdit);

  rows.failure = null;
  parts.queue.begin(work, "edit-rows");
  const poolJob = { ...job, rows: new Map(job.rows) };
  void withHold(parts, () => parts.compilers.editRows(poolJob, work.isUrgent))
    .catch(() => null)
    .then((poolEdit) => {
      if (!parts.queue.end(work)) return;
      // A build that was requested meanwhile reads all rows by itself.
      if (work.rows === rows && !work.isOutdated) takeEdit(poolEdit);
    });
}

/** Makes the edit in this thread. Null if it is refused. */
function tryQuickEdit(job: RowsJob): RowEdit | null | "too-large" {
  try {
    return isQuickEdit(job) ? editRows(job) : "too-large";
  } catch {
    // The build reports the damaged row.
    return null;
  }
}

/**
 * Turns the result of a row edit into a draft. `attempted` is the version of the store that the
 * edit was made for. `edit` is null if it was refused, and the zone is then built.
 */
function takeRowEdit(parts: RowParts, work: Work, attempted: number, edit: RowEdit | null): void {
  const { apex } = work;
  const { bases } = parts;

  // An edit that brings no later version would be repeated for ever.
  work.isEditRefused = edit === null || edit.basis.version <= bases.served.get(apex)!.version;
  if (edit === null || work.isEditRefused) return;

  const basis = { ...edit.basis, resets: parts.store.head().resets };
  work.rows!.failure = null;
  if (edit.built === null) {
    // The rows change nothing in the table, so they are served already.
    bases.serve(apex, basis);
    bases.children.set(apex, edit.children);
    return;
  }

  putEdited(parts, work, edit.built, (failure) => {
    if (failure === null) {
      bases.expect(apex, basis);
      bases.children.set(apex, edit.children);
    } else if (work.rows !== null) {
      // No further job is tried until the rows have a later version than `attempted`.
      work.rows.attempted = attempted;
      work.rows.failure = failure;
    }
  });

  // The change may have removed the record that made the file or a steered name fail, so a zone
  // with such a fault is read again.
  if (parts.core.zones.get(apex)?.faults.some(mayBeOfRows)) reloadZone(parts, apex);
}

/** Makes the edited zone a draft. After signing, `onSigned` gets null, or the reason for a failure. */
function putEdited(
  parts: RowParts,
  work: Work,
  edited: BuiltZone,
  onSigned: (failure: string | null) => void,
): void {
  parts.last.compilations += 1;
  putDraft(work, {
    built: edited,
    hasRows: work.rows !== null,
    deliver(built, faults) {
      // `updated` tells the core that the file was not read, so the file's earlier faults still apply.
      const updated = built !== null;
      onSigned(updated ? null : uncompiledText(faults));
      parts.feed({
        kind: "zone-compiled",
        now: parts.now(),
        apex: work.apex,
        built,
        faults,
        updated,
      });
    },
  });
}
