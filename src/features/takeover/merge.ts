// SPDX-License-Identifier: Apache-2.0
/** What the steps of merging a replaced store share, and their way of writing. */
import { setTimeout as pause } from "node:timers/promises";
import { TSIG_SCOPE } from "../../reconciler/desired/stored-keys.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import type { Takeover } from "./journals.ts";

export interface Merge extends Takeover {
  /** The file of the replaced store, and its reader. */
  readonly name: string;
  readonly old: StoreReader;
  /** The configuration of the cluster, which is not in force here yet (src/reconciler/desired/joining.ts). */
  readonly loaded: LastGood;
  /** Lines for the operator. */
  readonly lost: string[];
}

/** Without `base` it was prepared against the store as it is now. */
export type Step = Pick<Transaction, "reads" | "writes"> & { readonly base?: number };

const TRIES_MAX = 3;

/**
 * Does not wait until it is served, as `host.store.commit` would. Rejects if it cannot be made now, or if
 * `loaded` is not the revision in force.
 */
export async function write({ host, loaded }: Merge, prepare: () => Step): Promise<void> {
  const { store, transfer, joining } = host;
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    await transfer.store({ method: "confirm" });
    const base = store.reader.head().version;
    const transaction = { base, ...prepare(), revision: loaded.revision ?? 0 };
    const { kind } = await transfer.store({ method: "submit", transaction });
    if (kind === "done") return void (transaction.writes.length > 0 && joining.progressed());
    await pause(Math.random() * 100);
  }
  throw new Error("it conflicted with other changes, or the revision in force is not here yet");
}

/** Rows and octets after which a transaction takes no more. */
const ROWS_MAX = 2000;
const SIZE_MAX = 1024 * 1024;

/** Joins steps to some that a cluster takes at a time. A step is never divided. */
export function* batched(steps: Iterable<Step>): Generator<Step> {
  let part: Step[] = [];
  let [rows, size] = [0, 0];
  const joined = (): Step => ({
    reads: part.flatMap(({ reads }) => reads),
    writes: part.flatMap(({ writes }) => writes),
  });
  for (const step of steps) {
    part.push(step);
    rows += step.writes.length;
    for (const one of step.writes) size += one.kind === "put" ? (one.value?.length ?? 0) : 0;
    if (rows < ROWS_MAX && size < SIZE_MAX) continue;
    yield joined();
    [part, rows, size] = [[], 0, 0];
  }
  if (part.length > 0) yield joined();
}

/** Notes a row that is left out, unless the cluster has the same. Such rows are JSON. */
export function noteLost({ host, old, lost }: Merge, scope: string, key: string): void {
  const value = old.get({ scope, key })!.value!;
  const present = host.store.reader.get({ scope, key })?.value ?? null;
  if (present !== null && Buffer.compare(present, value) === 0) return;
  lost.push(`; ${scope} ${key}: ${scope === TSIG_SCOPE ? "(secret)" : Buffer.from(value)}\n`);
}
