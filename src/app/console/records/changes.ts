// SPDX-License-Identifier: Apache-2.0
/**
 * Sends changes of records, and keeps the last ones of this page for an undo.
 *
 * Invariant
 *   R1  Every change, also an undo, has the tag of each set as it was read. So it never overwrites what
 *       another writer has done to those sets, and nothing else in the zone can make it fail.
 */

import { useEffect, useState } from "preact/hooks";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import type { RecordSet, ZoneVersion } from "../../../state/documents/documents.ts";
import { Refusal, refusalOf, request } from "../data/client.ts";
import { change } from "../data/documents.ts";
import { zonePath } from "../data/zone.ts";
import { tell } from "../parts/dialog.tsx";
import { absentText, bareName } from "../parts/words.ts";
import { serialOf, type Wanted } from "./draft.ts";
import { isSingle } from "./types.ts";

type SetName = Pick<RecordSet, "name" | "type">;

/** A set that does not exist has no data. */
export interface Step {
  readonly before: RecordRow;
  readonly after: RecordSet;
}

export interface Made {
  readonly id: number;
  readonly zone: string;
  readonly text: string;
  readonly at: string;
  readonly steps: readonly Step[];
  /** Of the sets afterwards. */
  readonly tags: readonly string[];
  isUndone: boolean;
}

/** Another writer has changed the set that a person was looking at. */
export class Conflict extends Error {
  readonly theirs: RecordRow;

  constructor(theirs: RecordRow) {
    super(`${setText(theirs)} was changed by somebody else.`);
    this.theirs = theirs;
  }
}

const KEPT_MAX = 20;
/** Of a change that adds to a set which others keep changing. */
const TRIES_MAX = 5;

let made: readonly Made[] = [];
const listeners = new Set<(all: readonly Made[]) => void>();

/** The sets that this page has changed. */
const touched = new Set<string>();
const touchedKey = (zone: string, { name, type }: SetName): string => `${zone} ${name} ${type}`;

/** The table follows an own change a moment later. Its old row would seem to conflict with another writer. */
export async function latestOf(zone: string, row: RecordRow): Promise<RecordRow> {
  return touched.has(touchedKey(zone, row)) ? readSet(zone, row).catch(() => row) : row;
}

function setMade(all: readonly Made[]): void {
  made = all.slice(0, KEPT_MAX);
  for (const listener of listeners) listener(made);
}

/** The newest is first. */
export function useMade(zone: string): readonly Made[] {
  const [all, set] = useState(made);
  useEffect(() => {
    listeners.add(set);
    return () => void listeners.delete(set);
  }, []);
  return all.filter((one) => one.zone === zone);
}

export const setText = ({ name, type }: SetName): string => `${bareName(name)} ${type}`;
export const isSameSet = (a: SetName, b: SetName): boolean =>
  a.name === b.name && a.type === b.type;
export const setPath = (zone: string, { name, type }: SetName): string =>
  zonePath(zone, ["search"], { name, type });

async function readSet(zone: string, { name, type }: SetName): Promise<RecordRow> {
  const { data } = await request<readonly RecordRow[]>("GET", setPath(zone, { name, type }));
  return data[0] ?? { name, type, ttl: 0, data: [] };
}

interface Sent extends Partial<ZoneVersion> {
  /** To be said after it: the servers that do not serve it. "" if all do. */
  readonly lacking: string;
}

/** Resolves if the change is saved. */
async function send(zone: string, steps: readonly Step[]): Promise<Sent> {
  const changes = steps.map(({ before, after: { name, type, ttl, data } }) => {
    return { name, type, ttl, data, ifTag: before.tag ?? "" };
  });
  const path = zonePath(zone, ["records"]);
  const sent = await change<ZoneVersion>("POST", path, { body: { changes } }).then(
    ({ data }): Sent => ({ ...data, lacking: absentText(data) }),
    savedIn,
  );
  for (const { before } of steps) touched.add(touchedKey(zone, before));
  return sent;
}

/** Throws the error, unless it is about a change that is saved. */
function savedIn(error: unknown): Sent {
  const { status, message, tags } = refusalOf(error);
  if (tags !== undefined) return { tags, lacking: ` T${message.slice(1)}` };
  // An existing error in the zone file would otherwise seem to be about what was typed.
  if (status === 503) {
    const detail = "The change was not confirmed. Your input is not the cause:";
    throw new Refusal({ status, detail, reasons: [message] });
  }
  throw error;
}

async function commit(zone: string, text: string, steps: readonly Step[]): Promise<void> {
  const { unchanged, tags, lacking } = await send(zone, steps);
  const { before, after } = steps[0]!;
  if (unchanged && serialOf(after) !== serialOf(before))
    return tell(`Raised the serial. That cannot be undone.${lacking}`);
  if (unchanged) return tell(`${setText(after)} already has these records. Nothing was changed.`);
  const [id, at] = [(made[0]?.id ?? 0) + 1, new Date().toISOString()];
  const one = { id, zone, text, at, steps, tags: tags!, isUndone: false };
  setMade([one, ...made]);
  tell(`${text}.${lacking}`, () => undo(one));
}

export async function undo(one: Made): Promise<void> {
  if (one.isUndone) return;
  const steps = one.steps.map(({ before, after }, i) => {
    return { before: { ...after, tag: one.tags[i]! }, after: before };
  });
  const { lacking } = await send(one.zone, steps).catch((error) => {
    const set = steps[conflictIn(error)]?.after;
    if (set === undefined) throw error;
    const isLater = ({ id, zone, isUndone, steps }: Made): boolean =>
      id > one.id &&
      zone === one.zone &&
      !isUndone &&
      steps.some((step) => isSameSet(step.after, set));
    const detail = made.some(isLater)
      ? `Not undone: you have changed ${setText(set)} again. Undo that first.`
      : `Not undone: somebody else has changed ${setText(set)} since, and their change would be lost.`;
    throw new Refusal({ detail, status: 412 });
  });
  one.isUndone = true;
  setMade(made);
  tell(`Undone: ${one.text}.${lacking}`, undefined, lacking !== "");
}

/** The index of the step whose set is no longer as it was read; -1 for other errors. */
function conflictIn(error: unknown): number {
  const { status, errors } = refusalOf(error);
  return status === 412 ? Number(errors[0]?.field.split(".")[1] ?? -1) : -1;
}

/** Changes a set that a person has seen. Rejects with a `Conflict` if it is another one now. */
export async function replaceSet(
  zone: string,
  text: string,
  step: Step,
  more: readonly Step[] = [],
) {
  try {
    await commit(zone, text, [...more, step]);
  } catch (error) {
    if (conflictIn(error) !== more.length) throw error;
    const theirs = await readSet(zone, step.before);
    if (theirs.tag !== step.before.tag) throw new Conflict(theirs);
    throw new Refusal({ detail: "Another change of these records is under way. Try again." });
  }
}

/**
 * Adds records to those that the name has. `from` is a set that goes in the same change. In a refusal the
 * new records are `changes.0.data`, in their order.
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
      const detail = `${setText(before)} exists, and a name can have only one. Edit that record.`;
      throw new Refusal({ status: 409, errors: [{ field: "name", detail }] });
    }
    const ttl = wanted.ttl ?? (exists ? before.ttl : defaultTtl);
    const step = { before, after: { ...wanted, ttl, data: [...wanted.data, ...before.data] } };
    try {
      if (from === null) return await commit(zone, `Added ${setText(wanted)}`, [step]);
      const text = `Changed ${setText(from)} to ${setText(wanted)}`;
      return await replaceSet(zone, text, { before: from, after: { ...from, data: [] } }, [step]);
    } catch (error) {
      if (conflictIn(error) !== 0 || tries === TRIES_MAX) throw error;
    }
  }
}
