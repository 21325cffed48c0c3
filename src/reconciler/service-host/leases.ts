// SPDX-License-Identifier: Apache-2.0
/**
 * Leases are rows of the store that expire unless they are renewed. A service keeps them in a scope
 * of its own, and is notified when they change or expire. Each server expires them by its own
 * clock, so expiry needs no majority and no write. Expired rows are deleted later.
 *
 * Invariants
 *   L1  The expiry of a row is a time on the cluster's clock. It is converted to the monotonic
 *       clock when the row is read, so setting the system clock changes nothing.
 *   L2  Whatever the clocks show, a row expires at the latest one duration after it was read.
 *   L3  A row is deleted only after the limit of L2, so a server with a wrong clock deletes none
 *       too early.
 *   L4  While the service pauses the rows, none expires, because they could not be renewed.
 *       Afterwards each lasts at least as long as the pause did, or for its duration if that is
 *       less.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Row, Write } from "../../state/store/transaction.ts";
import type { Host, Service } from "./service.ts";

export interface Lease<T> {
  readonly value: T;
  /** The duration of the lease. */
  readonly forMs: number;
  /** The time of expiry, on the monotonic clock. */
  readonly endsAt: number;
}

export interface Leases<T> extends Required<Pick<Service, "onStore" | "onCommand" | "tick">> {
  /** Returns undefined if the lease is missing or has expired. */
  get(key: string): Lease<T> | undefined;
  /** Lists the leases that have not expired. */
  entries(): Iterable<readonly [string, Lease<T>]>;
  /** Counts all rows, including expired ones that are not deleted yet. */
  size(): number;
  /** Returns the write for a transaction, as `remove` does. The caller commits it. */
  put(key: string, lease: Lease<T>): Write;
  remove(key: string): Write;
  /** Stops or resumes expiry (L4). */
  pause(isPaused: boolean): void;
}

/** A follower only receives the store of its cluster, so it deletes no rows. */
export type LeaseHost = Pick<Host, "store" | "log" | "now"> & { readonly isFollower: boolean };

export interface LeaseOptions<T> {
  readonly scope: string;
  /** Checks a decoded value. A row that fails counts as missing. */
  readonly isValue: (value: unknown) => value is T;
  /**
   * Called with the keys of rows that were written or have expired, but not for the rows that exist
   * at the start.
   */
  readonly onChange: (keys: readonly string[]) => void;
}

interface LeaseRow<T> extends Lease<T> {
  /** The expiry as stored: UNIX time in milliseconds, on the cluster's clock. */
  readonly until: number;
  /** When this server read the row, on the monotonic clock. */
  readonly readAt: number;
  /** The version of the store that wrote the row. */
  readonly version: number;
  endsAt: number;
  /** Whether it counts as expired. It may lag behind `endsAt` until the next tick. */
  hasEnded: boolean;
  /** After a pause, the row does not expire before this time (L4). */
  keptUntil?: number;
}

interface LeaseState<T> extends LeaseOptions<T> {
  readonly host: LeaseHost;
  readonly rows: Map<string, LeaseRow<T>>;
  /** How far the cluster's clock is ahead of this server's. */
  offsetMs: number;
  /** No row expires before this time. */
  nextEndAt: number;
  /** The start of the present pause, if there is one (L4). */
  pausedAt?: number | undefined;
}

/** The interval at which expired rows are deleted. */
export const SWEEP_MS = 60_000;
/** The most rows that one transaction deletes. */
const SWEPT_MAX = 20_000;

export function createLeaseHost(host: Host): LeaseHost {
  const { cluster = null } = host.data.node;
  const { store, log, now } = host;
  return { store, log, now, isFollower: cluster !== null && "follow" in cluster };
}

export function createLeases<T>(host: LeaseHost, options: LeaseOptions<T>): Leases<T> {
  const { scope, onChange } = options;
  const state: LeaseState<T> = { ...options, host, rows: new Map(), offsetMs: 0, nextEndAt: 0 };
  const { rows } = state;
  const remove = (key: string): Write => ({ kind: "put", scope, key, value: null });
  // Calls `onChange`, unless no key has changed.
  const announce = (keys: readonly string[]): void => void (keys.length > 0 && onChange(keys));

  let sweepAt = host.now() + SWEEP_MS;
  readAll(state);
  return {
    get(key) {
      const row = rows.get(key);
      return row?.hasEnded === false ? row : undefined;
    },
    entries: () => rows.entries().filter(([, { hasEnded }]) => !hasEnded),
    size: () => rows.size,
    put(key, { value, forMs, endsAt }) {
      // Converts `endsAt` from the monotonic clock to the cluster's (L1).
      const until = Math.round(Date.now() + state.offsetMs + endsAt - host.now());
      const text = JSON.stringify({ value, forMs, until });
      return { kind: "put", scope, key, value: new TextEncoder().encode(text) };
    },
    remove,
    pause: (isPaused) => pause(state, isPaused),
    /** Null means that all rows must be read again. */
    onStore: (changes) => announce(changes === null ? readAll(state) : applyRows(state, changes)),
    onCommand(command) {
      if (command.kind !== "cluster-clock") return;
      state.offsetMs = command.offsetMs;
      for (const row of rows.values()) row.endsAt = computeExpiry(state, row);
      announce(updateExpiries(state));
    },
    tick() {
      if (state.pausedAt !== undefined) return;
      if (host.now() >= state.nextEndAt) announce(updateExpiries(state));

      if (host.now() < sweepAt || host.isFollower) return;
      sweepAt = host.now() + SWEEP_MS;
      if (listDeletableKeys(state).length === 0) return;
      void host.store.commit(() => {
        const writes = listDeletableKeys(state).map(remove);
        return writes.length === 0 ? { declined: null } : { transaction: { reads: [], writes } };
      });
    },
  };
}

/** Begins or ends a pause. At its end, the rows get time to be renewed (L4). */
function pause<T>(state: LeaseState<T>, isPaused: boolean): void {
  const { pausedAt, rows } = state;
  const now = state.host.now();
  state.pausedAt = isPaused ? (pausedAt ?? now) : undefined;
  if (isPaused || pausedAt === undefined) return;

  for (const row of rows.values()) {
    if (row.hasEnded) continue;
    // The row lasts from now for as long as the pause did, but at most for its duration.
    row.keptUntil = Math.max(row.keptUntil ?? now, now + Math.min(row.forMs, now - pausedAt));
  }
}

/**
 * Lists the keys of the rows that may be deleted: a whole duration has passed since they were read
 * (L3).
 */
function listDeletableKeys<T>({ rows, host }: LeaseState<T>): readonly string[] {
  const now = host.now();
  // A row that a pause has extended (`keptUntil`) must outlast that too.
  const deletable = rows
    .entries()
    .filter(
      ([, { readAt, forMs, keptUntil = readAt }]) => now > Math.max(readAt + forMs, keptUntil),
    );
  return Array.from(deletable.take(SWEPT_MAX), ([key]) => key);
}

/**
 * Converts the stored expiry to the monotonic clock (L1), and limits it to one duration after the
 * reading (L2).
 */
function computeExpiry<T>(
  { host, offsetMs }: LeaseState<T>,
  { until, readAt, forMs }: Pick<LeaseRow<T>, "until" | "readAt" | "forMs">,
): number {
  return Math.min(readAt + forMs, host.now() + until - (Date.now() + offsetMs));
}

/**
 * Updates `hasEnded` of all rows. Returns the keys of those that have expired, or are valid again
 * after a correction of the clock.
 */
function updateExpiries<T>(state: LeaseState<T>): readonly string[] {
  const now = state.host.now();
  const changedKeys: string[] = [];
  state.nextEndAt = Number.POSITIVE_INFINITY;
  for (const [key, row] of state.rows) {
    const endsAt = Math.max(row.endsAt, row.keptUntil ?? row.endsAt);
    // During a pause no row expires, but one that has expired stays so (L4).
    const hasEnded = endsAt <= now && (row.hasEnded || state.pausedAt === undefined);
    if (hasEnded !== row.hasEnded) changedKeys.push(key);
    row.hasEnded = hasEnded;
    if (!hasEnded) state.nextEndAt = Math.min(state.nextEndAt, endsAt);
  }
  return changedKeys;
}

/**
 * Reads all rows, and returns the keys that have changed. If the store cannot be read, the known
 * rows stay until they expire.
 */
function readAll<T>(state: LeaseState<T>): readonly string[] {
  const { host, scope, rows } = state;
  try {
    const storedRows = host.store.reader.list(scope);
    const present = new Set(storedRows.map(({ key }) => key));
    const gone = [...rows.keys()].filter((key) => !present.has(key));
    for (const key of gone) rows.delete(key);
    const changed = storedRows.filter(({ key, version }) => rows.get(key)?.version !== version);
    return [...gone, ...applyRows(state, changed)];
  } catch (error) {
    host.log.error({ scope, reason: reasonOf(error) }, "rows of the store cannot be read");
    return [];
  }
}

function applyRows<T>(state: LeaseState<T>, changes: readonly Row[]): readonly string[] {
  const readAt = state.host.now();
  const ownRows = changes.filter(({ scope }) => scope === state.scope);
  for (const { key, value, version } of ownRows) {
    const decoded = value === null ? null : decode(value, state.isValue);
    if (decoded === null) {
      state.rows.delete(key);
      continue;
    }

    const endsAt = computeExpiry(state, { ...decoded, readAt });
    state.rows.set(key, { ...decoded, readAt, version, endsAt, hasEnded: endsAt <= readAt });
    if (endsAt > readAt) state.nextEndAt = Math.min(state.nextEndAt, endsAt);
  }
  return ownRows.map(({ key }) => key);
}

/** Null for a row that this version cannot read. */
function decode<T>(
  octets: Uint8Array,
  isValue: LeaseOptions<T>["isValue"],
): Pick<LeaseRow<T>, "value" | "forMs" | "until"> | null {
  try {
    const { value, forMs, until } = JSON.parse(new TextDecoder().decode(octets));
    return isValue(value) && forMs > 0 && until > 0 ? { value, forMs, until } : null;
  } catch {
    return null;
  }
}
