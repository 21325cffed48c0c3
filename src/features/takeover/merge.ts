// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for merging a replaced store, the one that a server had before it joined a cluster, into
 * the cluster's store (replaced-store.ts): the shared context, writes with retries, batching, and
 * notes on rows that are left out.
 */
import { setTimeout as pause } from "node:timers/promises";
import { TSIG_SCOPE } from "../../reconciler/desired/stored-keys.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import type { Unmerged } from "./unmerged.ts";

export interface Takeover {
  readonly host: Host;
  readonly unmerged: Unmerged;
  readonly isFollower: boolean;
  /** On a follower, by zone: the serial that the cluster has to exceed. */
  readonly serials: Map<string, number>;
}

export interface Merge extends Takeover {
  /** The file name of the replaced store. `old` is its reader. */
  readonly name: string;
  readonly old: StoreReader;
  /** The configuration of the cluster, which is not in force here yet (src/reconciler/desired/joining.ts). */
  readonly loaded: LastGood;
  /** Lines for the operator about the changes that are not merged. */
  readonly lost: string[];
}

/** One transaction of a merge. Without `base` it counts as prepared against the present store. */
export type Step = Pick<Transaction, "reads" | "writes"> & { readonly base?: number };

const TRIES_MAX = 3;

/**
 * Commits a step, and prepares it again after a conflict. Unlike `host.store.commit`, it does not
 * wait until the change is served. Rejects if the step cannot be committed now, or if `loaded` is
 * not the revision in force.
 */
export async function commitMergeStep({ host, loaded }: Merge, prepare: () => Step): Promise<void> {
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

/** A batch is closed when it reaches this many rows or bytes. */
const ROWS_MAX = 2000;
const SIZE_MAX = 1024 * 1024;

/**
 * Joins steps into batches that are small enough for one transaction of a cluster. A step is never
 * divided.
 */
export function* batchMergeSteps(steps: Iterable<Step>): Generator<Step> {
  let batch: Step[] = [];
  let [rows, size] = [0, 0];
  const joinBatch = (): Step => ({
    reads: batch.flatMap(({ reads }) => reads),
    writes: batch.flatMap(({ writes }) => writes),
  });

  for (const step of steps) {
    batch.push(step);
    rows += step.writes.length;
    for (const change of step.writes)
      size += change.kind === "put" ? (change.value?.length ?? 0) : 0;

    if (rows < ROWS_MAX && size < SIZE_MAX) continue;
    yield joinBatch();
    [batch, rows, size] = [[], 0, 0];
  }
  if (batch.length > 0) yield joinBatch();
}

/**
 * Notes a row of the old store for the operator, unless the cluster has the same. Such rows are
 * JSON.
 */
export function noteLost({ host, old, lost }: Merge, scope: string, key: string): void {
  const value = old.get({ scope, key })!.value!;
  const present = host.store.reader.get({ scope, key })?.value ?? null;
  if (present !== null && Buffer.compare(present, value) === 0) return;
  lost.push(`; ${scope} ${key}: ${scope === TSIG_SCOPE ? "(secret)" : Buffer.from(value)}\n`);
}
