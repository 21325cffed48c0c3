// SPDX-License-Identifier: Apache-2.0
/**
 * The store in the control thread: passes its changes to the services, reports how much of it is
 * served, and commits the changes of services.
 *
 * Invariant
 *   S1  Services get the rows from the file, not from the writer. So a change of this server, one of
 *       another server and one that was missed during a restart all take the same way.
 */

import { reasonOf } from "../base/reason.ts";
import { EMPTY_HEAD, type LocalHead } from "../store/database.ts";
import type { Lag, Made, Progress, Unserved } from "../store/progress.ts";
import { openServedStore, type StoreReader } from "../store/reader.ts";
import { horizonOf, type Row, type Transaction } from "../store/transaction.ts";
import { attempts } from "../system/attempts.ts";
import type { Log } from "../telemetry/log.ts";
import type { Joining } from "./joining.ts";
import type { ControlTransfer } from "./transfer.ts";
import { JOINING } from "./unserved-text.ts";

/** Rows that were written, in order; null if any row may have changed, as after a copy. */
export type StoreChanges = readonly Row[] | null;

/** The part of a service that keeps rows in the store. It reads them by itself when it is created. */
export interface StoreUser {
  /** The store has changed. */
  onStore?(changes: StoreChanges): void;
  /** Changes that it has got and that are not served yet. Asked after each publication and tick. */
  storeLags?(): readonly Lag[];
}

export type Committed<T> =
  /** `unserved` is empty if every server and follower serves it. */
  | {
      readonly kind: "done";
      readonly version: number;
      readonly counters: readonly number[];
      readonly unserved: readonly Unserved[];
    }
  /** `prepare` has given no transaction. */
  | { readonly kind: "declined"; readonly value: T }
  /** Nothing can be changed at the moment. `reason` states if the change may still be made. */
  | { readonly kind: "unavailable"; readonly reason: string };

/** What `prepare` gives: a transaction without its base, or any other result, such as a refusal. */
export type Prepared<T> =
  /** `awaits`: scopes to wait for besides those that it writes. */
  | { readonly transaction: Omit<Transaction, "base">; readonly awaits?: readonly string[] }
  /** An earlier change has written the same. It may not be served yet, so it is waited for. */
  | { readonly repeats: Made }
  | { readonly declined: T };

export interface ControlStore {
  readonly reader: StoreReader;
  /** The head that the services have got. */
  head(): LocalHead;
  /** Why the store cannot be read; "" if it can. */
  trouble(): string;
  /**
   * Makes the change that `prepare` gives, and waits until it is served. `prepare` sees all changes that
   * were acknowledged before, and is called again after a conflict.
   */
  commit<T>(prepare: () => Prepared<T> | Promise<Prepared<T>>): Promise<Committed<T>>;
  /** Passes on what has changed in the file. */
  poll(): void;
  /** Reports the progress if it has changed; `again`: in any case. */
  report(again?: boolean): void;
  close(): void;
}

export interface ControlStoreOptions {
  readonly stateFolder: string;
  readonly log: Log;
  readonly services: Required<StoreUser>;
  readonly transfer: () => Pick<ControlTransfer, "store">;
  readonly joining?: Pick<Joining, "holds" | "isHolding">;
  /** Nothing is reported before the configuration is in force. */
  readonly isServing: () => boolean;
  readonly onProgress: (progress: Progress) => void;
}

/** With more changed rows the services read what they need by themselves. */
const ROWS_MAX = 100_000;
/** A change that has a conflict is prepared again for so long. Milliseconds. */
const CONFLICTS_MS_MAX = 10_000;
const PASSING_MS = 5;

export function createControlStore(options: ControlStoreOptions): ControlStore {
  const { services, log, joining } = options;
  const reader = openServedStore(options.stateFolder);
  let trouble = "";
  const attempt = <T>(read: () => T): T | null => {
    try {
      const result = reader.consistently(read);
      trouble = "";
      return result;
    } catch (error) {
      if (trouble === "") log.error({ reason: reasonOf(error) }, "the store cannot be read");
      trouble = reasonOf(error);
      return null;
    }
  };
  let seen = attempt(reader.head) ?? { ...EMPTY_HEAD, resets: -1 };
  let reported = "";
  const report: ControlStore["report"] = (again = false) => {
    if (!options.isServing()) return;
    const progress = {
      version: joining?.isHolding() ? 0 : seen.version,
      lagging: services.storeLags(),
    };
    const text = JSON.stringify(progress);
    if (again || text !== reported) options.onProgress(progress);
    reported = text;
  };
  const poll = (): void => {
    const wasUnreadable = trouble !== "";
    const found = joining?.isHolding() ? null : attempt(() => changesSince(reader, seen));
    if (found !== null && !(found.changes === null && joining?.holds(false))) {
      seen = found.head;
      // What the services have read by themselves meanwhile may have failed too.
      if (wasUnreadable) services.onStore(null);
      else if (found.changes?.length !== 0) services.onStore(found.changes);
    }
    report();
  };
  return {
    reader,
    head: () => seen,
    trouble: () => trouble,
    commit: (prepare) =>
      commit(options.transfer(), prepare, () => {
        poll();
        if (trouble !== "") throw new Error(`the store cannot be read: ${trouble}`);
        if (joining?.isHolding()) throw new Error(JOINING);
        return seen.version;
      }).catch((error) => ({ kind: "unavailable", reason: reasonOf(error) })),
    poll,
    report,
    close: reader.close,
  };
}

/**
 * Holds a report with lags back for a moment. Most end with the next publication, and each report
 * wakes the transfer thread and goes to all servers.
 */
export function withoutPassingLags(send: (progress: Progress) => void): typeof send {
  let latest: Progress;
  let timer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    clearTimeout(timer);
    timer = undefined;
    send(latest);
  };
  return (progress) => {
    latest = progress;
    if (progress.lagging.every(({ reason }) => reason !== undefined)) flush();
    else timer ??= setTimeout(() => setImmediate(() => timer && flush()), PASSING_MS).unref();
  };
}

function changesSince(
  reader: StoreReader,
  seen: LocalHead,
): { readonly head: LocalHead; readonly changes: StoreChanges } {
  const head = reader.head();
  const isLost = head.resets !== seen.resets || seen.version < horizonOf(head.version);
  if (isLost) return { head, changes: null };
  const rows = head.version === seen.version ? [] : reader.changes(seen.version, ROWS_MAX);
  return { head, changes: rows.length < ROWS_MAX ? rows : null };
}

async function commit<T>(
  { store }: Pick<ControlTransfer, "store">,
  prepare: () => Prepared<T> | Promise<Prepared<T>>,
  catchUp: () => number,
): Promise<Committed<T>> {
  for await (const _ of attempts({ ms: CONFLICTS_MS_MAX })) {
    await store({ method: "confirm" });
    const base = catchUp();
    const prepared = await prepare();
    if ("declined" in prepared) return { kind: "declined", value: prepared.declined };
    if ("repeats" in prepared) {
      const unserved = await store({ method: "served", change: prepared.repeats });
      return { kind: "done", version: prepared.repeats.version, counters: [], unserved };
    }
    const transaction = { ...prepared.transaction, base };
    const result = await store({ method: "submit", transaction });
    if (result.kind === "done") {
      const written = new Set(transaction.writes.map(({ scope }) => scope));
      const scopes = [...written, ...(prepared.awaits ?? [])];
      const change = { version: result.version, scopes };
      return { ...result, unserved: await store({ method: "served", change }) };
    }
  }
  return { kind: "unavailable", reason: "it kept conflicting with other changes: try again" };
}
