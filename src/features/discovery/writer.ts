// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the results of this server's lookups (its watches) to the store, wherever the stored rows
 * differ from them.
 *
 * Only one transaction runs at a time, and each is small, so that changes of records do not wait
 * behind a long list. The next one waits until all servers serve the previous one. Otherwise new
 * steering would never come into force where the source changes faster than zones are signed.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import {
  LOOKUP_SCOPE,
  type LookupBook,
  planTargetWrites,
  putLookupHead,
  type StoredLookup,
  writesOfRemovedLookup,
} from "../../state/store/lookup-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import type { Watch } from "../../steering/discovery/watch.ts";
import { mayWrite, type Self, STAND_IN_RENEWAL_MS } from "./duty.ts";
import { createPace } from "./pace.ts";

export interface RowWriter {
  /** Queues a lookup whose watch may differ from its rows. */
  note(key: string): void;
  /** Removes the rows of a lookup, unless it is watched by then. */
  remove(key: string): void;
  /** Whether no lookup waits to be written. */
  isIdle(): boolean;
  /** Why the rows are behind; null if they are not. */
  trouble(): string | null;
  close(): void;
}

export interface RowWriterOptions {
  readonly host: Pick<Host, "store" | "transfer" | "now">;
  readonly book: () => LookupBook;
  readonly watches: ReadonlyMap<string, Watch>;
  readonly self: () => Self;
}

/** A transaction is full at this many writes. */
const WRITES_MAX = 2000;
/**
 * Transactions allowed at once. A source may list a host name, whose addresses then follow
 * immediately.
 */
const BURST = 3;
/** Average time between two transactions. All times are in milliseconds. */
const PERIOD_MS = 1000;
/** The longest wait for all servers to serve a transaction. */
const SERVED_MS_MAX = 10_000;
/** A store that takes longer to reply is reported as trouble. */
const SLOW_MS = 3000;
/** The pause after a failed write. */
const RETRY_MS = 2000;
/**
 * Least time between writes that change only the reason of a failure, since some reasons differ at
 * each attempt.
 */
const REASON_MS = 30_000;

export function createRowWriter(options: RowWriterOptions): RowWriter {
  const { store, transfer, now } = options.host;
  // Keys of the lookups whose rows must be updated, and of those whose rows must be removed.
  const [pending, unwanted] = [new Set<string>(), new Set<string>()];
  const pace = createPace(PERIOD_MS, BURST);
  const stop = new AbortController();
  const wait = (ms: number) => pause(ms, null, { signal: stop.signal, ref: false }).catch(() => {});
  let failure: string | null = null;
  // When the transaction in progress was sent; null if there is none.
  let sentAt: number | null = null;
  let isRunning = false;

  const submitWrites = async (writes: readonly Write[]): Promise<void> => {
    const transaction = { base: store.head().version, reads: [], writes };
    sentAt = now();
    const result = await transfer.store({ method: "submit", transaction }).finally(() => {
      sentAt = null;
    });
    if (stop.signal.aborted) return;

    store.poll();
    failure = null;
    // The rest of a long list follows without a pause.
    if (result.kind === "done" && writes.length >= WRITES_MAX) return;
    pace.taken(now());
    if (result.kind === "conflict") return;

    const change = { version: result.version, scopes: [LOOKUP_SCOPE] };
    const served = transfer.store({ method: "served", change }).catch(() => {});
    await Promise.race([served, wait(SERVED_MS_MAX)]);
  };

  const writeUntilDone = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      await wait(failure === null ? pace.waitMs(now()) : RETRY_MS);
      const writes = stop.signal.aborted ? [] : collectNextWrites(options, pending, unwanted);
      if (writes.length === 0) break;
      await submitWrites(writes).catch((error) => {
        failure = reasonOf(error);
      });
    }
    [isRunning, failure] = [false, null];
  };

  const createEnqueuer = (keys: Set<string>) => (key: string) => {
    keys.add(key);
    if (!isRunning) void writeUntilDone();
    isRunning = true;
  };

  return {
    note: createEnqueuer(pending),
    remove: createEnqueuer(unwanted),
    isIdle: () => pending.size === 0,
    trouble: () =>
      failure ?? (sentAt !== null && now() > sentAt + SLOW_MS ? "the store does not answer" : null),
    close: () => stop.abort(),
  };
}

/**
 * Collects the writes of the next transaction. A key stays in `pending` until its rows are seen to
 * be right.
 */
function collectNextWrites(
  { book, watches, self: selfNow }: RowWriterOptions,
  pending: Set<string>,
  unwanted: Set<string>,
): Write[] {
  const self = selfNow();
  const writes: Write[] = [];

  for (const key of [...pending]) {
    if (writes.length >= WRITES_MAX) break;
    const [watch, stored] = [watches.get(key), book().lookups.get(key)];
    const isDue = watch !== undefined && mayWrite(self, watch, stored);
    const lookupWrites = isDue
      ? buildLookupWrites(key, watch, stored, self, WRITES_MAX - writes.length)
      : [];
    writes.push(...lookupWrites);
    // The key moves to the end of the queue, so that a busy lookup does not starve others.
    pending.delete(key);
    if (lookupWrites.length > 0) pending.add(key);
  }

  for (const key of unwanted) {
    const size = book().lookups.get(key)?.targets.size;
    // A key leaves `unwanted` when its rows are gone, it is watched again, or this server no longer
    // leads. Otherwise its removal is added, and its targets count towards WRITES_MAX.
    if (size === undefined || watches.has(key) || self.duty !== "leader") unwanted.delete(key);
    else if (writes.push(...writesOfRemovedLookup(key)) + size >= WRITES_MAX) break;
  }
  return writes;
}

/**
 * Returns the writes that bring the rows of one lookup up to date, with at most `limit` for its
 * targets.
 */
function buildLookupWrites(
  key: string,
  watch: Watch,
  stored: Readonly<StoredLookup> | undefined,
  { name, duty, nowMs }: Self,
  limit: number,
): Write[] {
  const rows = planTargetWrites(key, stored, watch, limit);
  // A stand-in is a member that makes a lookup which fails on the leader. The value is true or
  // undefined, as in the stored row.
  const isStandIn = (duty === "member" && watch.state.failure === undefined) || undefined;
  // If no target has changed, only the head row, with the lookup's state and writer, may be due. It
  // is skipped if the state is the same, unless a stand-in must renew it. For REASON_MS after a
  // write, the comparison ignores `reason`.
  if (rows.length === 0 && stored !== undefined && stored.writer.isStandIn === isStandIn) {
    const ageMs = Math.abs(nowMs - stored.writer.atMs);
    const isSame = sameValue(stored.state, watch.state, ageMs < REASON_MS ? "reason" : undefined);
    if (isSame && !(isStandIn && ageMs >= STAND_IN_RENEWAL_MS)) return [];
  }
  return [putLookupHead(key, watch.state, { by: name, isStandIn, atMs: nowMs }), ...rows];
}
