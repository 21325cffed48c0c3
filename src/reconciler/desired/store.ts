// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's access to the store, the database of all changes made at run time. It passes
 * changed rows to the services, reports up to which version they are served, and commits the
 * services' own changes. The transfer thread does the writing. A lag is a change that is stored but
 * not served yet.
 *
 * Invariant
 *   one-way-in  Services get the rows from the database file, not from the writer. So a change of this server, one
 *       of another server and one that was missed during a restart all take the same path.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { attempts } from "../../base/system/attempts.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { EMPTY_HEAD, type LocalHead } from "../../state/store/database.ts";
import type { Lag, Progress, StoredChange, Unserved } from "../../state/store/progress.ts";
import { openServedStore, type StoreReader } from "../../state/store/reader.ts";
import { horizonOf, type Row, type Transaction } from "../../state/store/transaction.ts";
import type { Joining } from "./joining.ts";
import type { ControlTransfer } from "./transfer.ts";
import { JOINING } from "./unserved-text.ts";

/** Rows that were written, in order; null if any row may have changed, as after the store was replaced by a copy. */
export type StoreChanges = readonly Row[] | null;

/** Implemented by a service that keeps rows in the store. The service reads them by itself when it is created. */
export interface StoreUser {
  /** The store has changed. */
  onStore?(changes: StoreChanges): void;
  /** The changes that the service has received and that are not served yet. Called after each publication and tick. */
  storeLags?(): readonly Lag[];
}

export type Committed<T> =
  /**
   * `unserved` is empty if every server serves the change. `counters` has the new values of the
   * counters that it has incremented.
   */
  | {
      readonly kind: "done";
      readonly version: number;
      readonly counters: readonly number[];
      readonly unserved: readonly Unserved[];
    }
  /** `prepare` has returned no transaction. */
  | { readonly kind: "declined"; readonly value: T }
  /** Nothing can be changed now. `reason` also mentions whether the change may have been made anyway. */
  | { readonly kind: "unavailable"; readonly reason: string };

/**
 * The result of `prepare`: a transaction, or any other result, such as a refusal. `commit` adds the
 * transaction's base, the version of the store that it was prepared against.
 */
export type Prepared<T> =
  /** `awaits`: scopes to wait for besides those that it writes. */
  | { readonly transaction: Omit<Transaction, "base">; readonly awaits?: readonly string[] }
  /** An earlier change has written the same. It may not be served yet, so it is waited for. */
  | { readonly repeats: StoredChange }
  | { readonly declined: T };

export interface ControlStore {
  readonly reader: StoreReader;
  /** The state of the store up to which the services have received its changes. */
  head(): LocalHead;
  /** Whether the file has the store of a cluster already, which the services must not use yet (joining.ts). */
  isHeldBack(): boolean;
  /** Why the store cannot be read; "" if it can. */
  trouble(): string;
  /**
   * Makes the change that `prepare` returns, and waits until it is served. `prepare` sees all changes that
   * were acknowledged before, and is called again after a conflict.
   */
  commit<T>(prepare: () => Prepared<T> | Promise<Prepared<T>>): Promise<Committed<T>>;
  /** Passes the rows that are new in the database file to the services. */
  poll(): void;
  /** Reports the progress if it has changed, or in any case if `again` is true. */
  report(again?: boolean): void;
  close(): void;
}

export interface ControlStoreOptions {
  readonly stateFolder: string;
  readonly log: Log;
  readonly services: Required<StoreUser>;
  readonly transfer: () => Pick<ControlTransfer, "store">;
  /** While a server joins a cluster, changes are held until its own rows are merged (joining.ts). */
  readonly joining?: Pick<Joining, "holds" | "isHolding">;
  /** Nothing is reported before the configuration is in force. */
  readonly isServing: () => boolean;
  /** Gets the version of the store that the services have, and their lags. */
  readonly onProgress: (progress: Progress) => void;
}

/** With more changed rows the services read what they need by themselves. */
const ROWS_MAX = 100_000;
/** A change that has a conflict is prepared again for so long. Milliseconds. */
const CONFLICTS_MS_MAX = 10_000;
/** How long a report is delayed if its lags may end soon. */
const PASSING_MS = 5;

export function createControlStore(options: ControlStoreOptions): ControlStore {
  const { services, log, joining } = options;
  const reader = openServedStore(options.stateFolder);
  let trouble = "";

  /** Null if the store cannot be read. Only the first of a series of failures is logged. */
  const tryReading = <T>(read: () => T): T | null => {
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

  // `resets` counts how often the store was replaced by a copy. No store has -1, so after a failure
  // here the services read everything again.
  let seenHead = tryReading(reader.head) ?? { ...EMPTY_HEAD, resets: -1 };
  // The last report as JSON, so that an equal one is not sent again.
  let reported = "";

  const report: ControlStore["report"] = (again = false) => {
    if (!options.isServing()) return;

    // While changes are held, the server reports version 0: it serves nothing of the cluster's
    // store yet.
    const progress = {
      version: joining?.isHolding() ? 0 : seenHead.version,
      lagging: services.storeLags(),
    };
    const text = JSON.stringify(progress);
    if (again || text !== reported) options.onProgress(progress);
    reported = text;
  };

  const passChanges = (): void => {
    if (joining?.isHolding()) return;

    const wasUnreadable = trouble !== "";
    const news = tryReading(() => readChanges(reader, seenHead));
    if (news === null) return;
    // The cluster may have replaced the store before this server's own rows are merged into it.
    const isRevision = false;
    if (news.changes === null && joining?.holds(isRevision)) return;

    seenHead = news.head;
    // The services' own reads may have failed too, so they read everything again.
    if (wasUnreadable) services.onStore(null);
    else if (news.changes === null || news.changes.length > 0) services.onStore(news.changes);
  };

  const poll = (): void => {
    passChanges();
    report();
  };

  /** Polls the store, and returns the version that the services then have. Throws if no change can be made now. */
  const catchUp = (): number => {
    poll();
    if (trouble !== "") throw new Error(`the store cannot be read: ${trouble}`);
    if (joining?.isHolding()) throw new Error(JOINING);
    return seenHead.version;
  };

  return {
    reader,
    head: () => seenHead,
    isHeldBack: () =>
      joining?.isHolding() === true && tryReading(reader.head)?.resets !== seenHead.resets,
    trouble: () => trouble,
    commit: (prepare) =>
      commit(options.transfer(), prepare, catchUp).catch((error) => ({
        kind: "unavailable",
        reason: reasonOf(error),
      })),
    poll,
    report,
    close: reader.close,
  };
}

/**
 * Holds a report with lags back for a moment. Most end with the next publication, and each report
 * wakes the transfer thread and goes to all servers.
 */
export function delayShortLivedLags(send: (progress: Progress) => void): typeof send {
  let latest: Progress;
  let timer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    clearTimeout(timer);
    timer = undefined;
    send(latest);
  };
  const flushIfPending = (): void => {
    if (timer !== undefined) flush();
  };

  return (progress) => {
    latest = progress;
    // A lag with a reason is a failure, and will not pass by itself.
    const mayPass = progress.lagging.some(({ reason }) => reason === undefined);
    if (mayPass) timer ??= setTimeout(() => setImmediate(flushIfPending), PASSING_MS).unref();
    else flush();
  };
}

/**
 * Holds each report back until its changes would outlast a crash, because all acknowledgements follow
 * from it. A report of the store as it was at the start, `startVersion`, acknowledges nothing new, and
 * must not wait for the first save.
 */
export function delayUntilSaved(
  send: (progress: Progress) => void,
  awaitSaved: () => Promise<void>,
  startVersion: number,
): typeof send {
  let count = 0;
  let lastSent = 0;

  return (progress) => {
    count += 1;
    const number = count;
    const sendUnlessOvertaken = (): void => {
      if (number < lastSent) return;
      lastSent = number;
      send(progress);
    };

    if (progress.version === startVersion) sendUnlessOvertaken();
    else void awaitSaved().then(sendUnlessOvertaken);
  };
}

/**
 * Returns the rows written since `seen`. `changes` is null if they cannot be listed: the store was
 * replaced, `seen` is too old, or they are too many.
 */
function readChanges(
  reader: StoreReader,
  seen: LocalHead,
): { readonly head: LocalHead; readonly changes: StoreChanges } {
  const head = reader.head();
  const wasReplaced = head.resets !== seen.resets;
  // The store forgets deletions that are older than its horizon, so a reader that is further behind
  // would miss them.
  const isTooOld = seen.version < horizonOf(head.version);
  if (wasReplaced || isTooOld) return { head, changes: null };

  const rows = head.version === seen.version ? [] : reader.changes(seen.version, ROWS_MAX);
  return { head, changes: rows.length < ROWS_MAX ? rows : null };
}

/**
 * Prepares and submits a change, and repeats that after a conflict with another change, for at most
 * CONFLICTS_MS_MAX. Then it waits until the change is served.
 */
async function commit<T>(
  { store }: Pick<ControlTransfer, "store">,
  prepare: () => Prepared<T> | Promise<Prepared<T>>,
  catchUp: () => number,
): Promise<Committed<T>> {
  for await (const _ of attempts({ ms: CONFLICTS_MS_MAX })) {
    // After this, the file has every change that any server has acknowledged.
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
