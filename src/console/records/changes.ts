// SPDX-License-Identifier: Apache-2.0
/**
 * Sends changes of records, and keeps the last ones of this page for an undo.
 *
 * Invariant
 *   R1  Every change, also an undo, has the tag of each set as it was read. So it never overwrites what
 *       another writer has done to those sets, and nothing else in the zone can make it fail.
 */
import { useEffect, useState } from "preact/hooks";
import type { RecordSet, ZoneVersion } from "../../control/documents.ts";
import type { RecordRow } from "../../features/zones/schemas.ts";
import { Refusal, refusalOf, request } from "../data/client.ts";
import { change } from "../data/documents.ts";
import { zonePath } from "../data/zone.ts";
import { tell } from "../parts/dialog.tsx";
import type { Wanted } from "./draft.ts";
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

export const setText = ({ name, type }: SetName): string =>
  `${name.replace(/(.)\.$/, "$1")} ${type}`;
export const isSameSet = (a: SetName, b: SetName): boolean =>
  a.name === b.name && a.type === b.type;
export const setPath = (zone: string, { name, type }: SetName): string =>
  zonePath(zone, ["search"], { name, type });

async function readSet(zone: string, { name, type }: SetName): Promise<RecordRow> {
  const { data } = await request<readonly RecordRow[]>("GET", setPath(zone, { name, type }));
  return data[0] ?? { name, type, ttl: 0, data: [] };
}

/** Null if the change is saved but not served yet, which has been told. */
async function send(zone: string, steps: readonly Step[]): Promise<ZoneVersion | null> {
  const changes = steps.map(({ before, after: { name, type, ttl, data } }) => {
    return { name, type, ttl, data, ifTag: before.tag ?? "" };
  });
  try {
    const path = zonePath(zone, ["records"]);
    return (await change<ZoneVersion>("POST", path, { body: { changes } })).data;
  } catch (error) {
    const { status, message } = refusalOf(error);
    if (status !== 503 || !message.startsWith("the change was saved")) throw error;
    tell(`${setText(steps[0]!.after)}: ${message}`, undefined, true);
    return null;
  }
}

function absentText({ absent = [] }: ZoneVersion): string {
  if (absent.length === 0) return "";
  return ` Not reached: ${absent.join(", ")}. They get the change when they are back.`;
}

async function commit(zone: string, text: string, steps: readonly Step[]): Promise<void> {
  const version = await send(zone, steps);
  if (version === null) return;
  if (version.unchanged) return tell(`${setText(steps[0]!.after)} was so already.`);
  const [id, at] = [(made[0]?.id ?? 0) + 1, new Date().toISOString()];
  const one = { id, zone, text, at, steps, tags: version.tags!, isUndone: false };
  setMade([one, ...made]);
  tell(`${text}.${absentText(version)}`, () => undo(one));
}

export async function undo(one: Made): Promise<void> {
  if (one.isUndone) return;
  const steps = one.steps.map(({ before, after }, i) => {
    return { before: { ...after, tag: one.tags[i]! }, after: before };
  });
  const version = await send(one.zone, steps).catch((error) => {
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
  if (version !== null)
    tell(`Undone: ${one.text}.${absentText(version)}`, undefined, "absent" in version);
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
