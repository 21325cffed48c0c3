// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the record editor's changes to the API, and remembers the latest ones of this browser page
 * so that they can be undone. A "set" is an RRset, and its "tag" identifies one version of it.
 *
 * Invariant
 *   R1  Every change, also an undo, carries the tag of each set as it was read. So it never
 *       overwrites another writer's change of those sets, and no other change in the zone can make
 *       it fail.
 */

import { useEffect, useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import type { RecordSet, ZoneVersion } from "../../../state/documents/documents.ts";
import { errorToRefusal, Refusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { showMessage } from "../parts/dialog.tsx";
import { absentText, bareName } from "../parts/words.ts";
import { readSoaSerial, type Wanted } from "./draft.ts";
import { isSingle } from "./types.ts";

type SetName = Pick<RecordSet, "name" | "type">;

/** The change of one set. A set that does not exist is one with empty `data`. */
export interface Step {
  readonly before: RecordRow;
  readonly after: RecordSet;
}

export interface RecordChange {
  readonly id: number;
  readonly zone: string;
  readonly text: string;
  readonly at: string;
  readonly steps: readonly Step[];
  /** The tag of each step's set after the change. */
  readonly tags: readonly string[];
  isUndone: boolean;
}

export class Conflict extends Error {
  readonly theirs: RecordRow;

  constructor(theirs: RecordRow) {
    super(`${rrsetToText(theirs)} was changed by somebody else.`);
    this.theirs = theirs;
  }
}

const KEPT_MAX = 20;
/** The most attempts to add records to a set that other writers keep changing. */
const TRIES_MAX = 5;

/** The changes of this page, newest first. */
let recentChanges: readonly RecordChange[] = [];
const listeners = new Set<(all: readonly RecordChange[]) => void>();

const touched = new Set<string>();
const touchedKey = (zone: string, { name, type }: SetName): string => `${zone} ${name} ${type}`;

/**
 * Reads a row's set again if this page has changed it. The table updates a moment after a change,
 * and its old row would look like a conflict with another writer.
 */
export async function readLatestSet(zone: string, row: RecordRow): Promise<RecordRow> {
  return touched.has(touchedKey(zone, row)) ? readSet(zone, row).catch(() => row) : row;
}

function setRecentChanges(all: readonly RecordChange[]): void {
  recentChanges = all.slice(0, KEPT_MAX);
  for (const listener of listeners) listener(recentChanges);
}

/** Returns this page's changes of a zone, newest first. */
export function useRecordChanges(zone: string): readonly RecordChange[] {
  const [all, set] = useState(recentChanges);
  useEffect(() => {
    listeners.add(set);
    return () => void listeners.delete(set);
  }, []);
  return all.filter((recordChange) => recordChange.zone === zone);
}

export const rrsetToText = ({ name, type }: SetName): string => `${bareName(name)} ${type}`;
export const isSameSet = (a: SetName, b: SetName): boolean =>
  a.name === b.name && a.type === b.type;
export const buildSetSearch = (zone: string, { name, type }: SetName) =>
  apiCall("searchRecords", { params: { zone }, query: { name, type } });

async function readSet(zone: string, { name, type }: SetName): Promise<RecordRow> {
  const { data } = await request(buildSetSearch(zone, { name, type }));
  return data[0] ?? { name, type, ttl: 0, data: [] };
}

interface SavedChange extends Partial<ZoneVersion> {
  /**
   * Text to append to the message, about servers that do not serve the change yet; "" if all do.
   */
  readonly lacking: string;
}

/**
 * Sends steps as one change. Resolves if the change was saved, even if not all servers serve it
 * yet.
 */
async function sendSteps(
  zone: string,
  steps: readonly Step[],
  query: { force?: true } = {},
): Promise<SavedChange> {
  const changes = steps.map(({ before, after: { name, type, ttl, data } }) => {
    // `ifTag` makes the change depend on the set's version (R1). "" means that the set must not
    // exist.
    return { name, type, ttl, data, ifTag: before.tag ?? "" };
  });

  const call = apiCall("changeRecords", { params: { zone }, query, body: { changes } });
  const saved = await sendApiChange(call).then(
    ({ data }): SavedChange => ({ ...data, lacking: absentText(data) }),
    acceptIfSaved,
  );
  for (const { before } of steps) touched.add(touchedKey(zone, before));
  return saved;
}

/**
 * Handles a failed request. An error with tags means that the change was saved; any other is
 * thrown.
 */
function acceptIfSaved(error: unknown): SavedChange {
  const { status, message, tags } = errorToRefusal(error);
  // The message is shown as a sentence, with a capital T in place of its first letter.
  if (tags !== undefined) return { tags, lacking: ` T${message.slice(1)}` };
  // An existing error in the zone file would otherwise seem to be about what was typed.
  if (status === 503) {
    const detail = "The change was not confirmed. Your input is not the cause:";
    throw new Refusal({ status, detail, reasons: [message] });
  }
  throw error;
}

async function commitChange(zone: string, text: string, steps: readonly Step[]): Promise<void> {
  // `unchanged` means that the records are as before, apart from the serial of the SOA.
  const { unchanged, tags, lacking } = await sendSteps(zone, steps);
  const { before, after } = steps[0]!;
  if (unchanged && readSoaSerial(after) !== readSoaSerial(before))
    return showMessage(`Raised the serial. That cannot be undone.${lacking}`);
  if (unchanged)
    return showMessage(`${rrsetToText(after)} already has these records. Nothing was changed.`);

  const [id, at] = [(recentChanges[0]?.id ?? 0) + 1, new Date().toISOString()];
  const recordChange = { id, zone, text, at, steps, tags: tags!, isUndone: false };
  setRecentChanges([recordChange, ...recentChanges]);
  showMessage(`${text}.${lacking}`, () => undoRecordChange(recordChange), lacking !== "");
}

export async function undoRecordChange(recordChange: RecordChange): Promise<void> {
  if (recordChange.isUndone) return;
  // Each step is reversed, and expects the tag that the change left (R1).
  const steps = recordChange.steps.map(({ before, after }, i) => {
    return { before: { ...after, tag: recordChange.tags[i]! }, after: before };
  });

  // An undo is meant to remove what the change has added, so it needs no further consent.
  const { lacking } = await sendSteps(recordChange.zone, steps, { force: true }).catch((error) => {
    const conflictingSet = steps[findConflictingStep(error)]?.after;
    if (conflictingSet === undefined) throw error;

    const isLater = ({ id, zone, isUndone, steps }: RecordChange): boolean =>
      id > recordChange.id &&
      zone === recordChange.zone &&
      !isUndone &&
      steps.some((step) => isSameSet(step.after, conflictingSet));
    const detail = recentChanges.some(isLater)
      ? `Not undone: you have changed ${rrsetToText(conflictingSet)} again. Undo that first.`
      : `Not undone: somebody else has changed ${rrsetToText(conflictingSet)} since, and their change would be lost.`;
    throw new Refusal({ detail, status: 412 });
  });

  recordChange.isUndone = true;
  setRecentChanges(recentChanges);
  // The message has no Undo button, and stays open if some servers lack the change.
  showMessage(`Undone: ${recordChange.text}.${lacking}`, undefined, lacking !== "");
}

/** Returns the index of the step whose set has changed since it was read; -1 for other errors. */
function findConflictingStep(error: unknown): number {
  const { status, errors } = errorToRefusal(error);
  // The field of such an error is `changes.<index>…`.
  return status === 412 ? Number(errors[0]?.field.split(".")[1] ?? -1) : -1;
}

/**
 * Replaces a set that the user has seen, in one change with the steps of `more`. Rejects with a
 * `Conflict` if the set has changed since.
 */
export async function replaceSet(
  zone: string,
  text: string,
  step: Step,
  more: readonly Step[] = [],
) {
  try {
    await commitChange(zone, text, [...more, step]);
  } catch (error) {
    // `step` is sent last, so its index is `more.length`. Conflicts of the other steps are left to
    // the caller.
    if (findConflictingStep(error) !== more.length) throw error;

    const theirs = await readSet(zone, step.before);
    // If the tag is still the same, the other writer's change is not visible yet.
    if (theirs.tag !== step.before.tag) throw new Conflict(theirs);
    throw new Refusal({ detail: "Another change of these records is under way. Try again." });
  }
}

/**
 * Adds records to the set of their name and type, and tries again if another writer changes that
 * set meanwhile. `from` is a set to delete in the same change, when the user has edited its name or
 * type. The new records come first, so a refusal names them as `changes.0.data`, in their order.
 */
export async function addRecords(
  zone: string,
  wanted: Wanted,
  { defaultTtl, from }: { defaultTtl: number; from: RecordRow | null },
): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    const before = await readSet(zone, wanted);
    const exists = before.data.length > 0;
    if (exists && isSingle(before.type)) {
      const detail = `${rrsetToText(before)} exists, and a name can have only one. Edit that record.`;
      throw new Refusal({ status: 409, errors: [{ field: "name", detail }] });
    }

    const ttl = wanted.ttl ?? (exists ? before.ttl : defaultTtl);
    const step = { before, after: { ...wanted, ttl, data: [...wanted.data, ...before.data] } };

    try {
      if (from === null) return await commitChange(zone, `Added ${rrsetToText(wanted)}`, [step]);
      const text = `Changed ${rrsetToText(from)} to ${rrsetToText(wanted)}`;
      return await replaceSet(zone, text, { before: from, after: { ...from, data: [] } }, [step]);
    } catch (error) {
      if (findConflictingStep(error) !== 0 || tries === TRIES_MAX) throw error;
    }
  }
}
