// SPDX-License-Identifier: Apache-2.0
/**
 * Rows of the store that end by themselves. Each server ends them by its own clock, so that needs no
 * majority and no write.
 *
 * Invariants
 *   L1  The end of a row is a time of the cluster's clock. It is converted to the monotonic clock when the
 *       row is read, so setting the system clock changes nothing.
 *   L2  Whatever the clocks show, a row ends at most its duration after it was read.
 *   L3  A row is deleted only by L2, so a server with a wrong clock deletes none too early.
 *   L4  While the owner pauses the rows, none ends: they could not be renewed. Afterwards each lasts at
 *       least as long as the pause did, or its duration if that is less.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Row, Write } from "../../state/store/transaction.ts";
import type { Host, Service } from "./service.ts";

export interface Lease<T> {
  readonly value: T;
  readonly forMs: number;
  /** On the monotonic clock. */
  readonly endsAt: number;
}

export interface Leases<T> extends Required<Pick<Service, "onStore" | "onCommand" | "tick">> {
  /** Undefined also if it has ended. */
  get(key: string): Lease<T> | undefined;
  /** Those that have not ended. */
  entries(): Iterable<readonly [string, Lease<T>]>;
  /** With the rows that have ended and are not deleted yet. */
  size(): number;
  put(key: string, lease: Lease<T>): Write;
  remove(key: string): Write;
  /** L4. */
  pause(isPaused: boolean): void;
}

export type LeaseHost = Pick<Host, "store" | "log" | "now"> & { readonly isFollower: boolean };

export interface LeaseOptions<T> {
  readonly scope: string;
  readonly isValue: (value: unknown) => value is T;
  /** These rows were written or have ended. Not called for the rows that exist at the start. */
  readonly onChange: (keys: readonly string[]) => void;
}

interface Held<T> extends Lease<T> {
  /** UNIX time of the cluster, milliseconds. */
  readonly until: number;
  readonly readAt: number;
  readonly version: number;
  endsAt: number;
  hasEnded: boolean;
  /** L4: it ends no earlier. */
  keptUntil?: number;
}

interface State<T> extends LeaseOptions<T> {
  readonly host: LeaseHost;
  readonly rows: Map<string, Held<T>>;
  /** The clock of the cluster is so much ahead of that of this server. */
  offsetMs: number;
  /** No row ends earlier. */
  nextEndAt: number;
  /** L4; not given: they are not paused. */
  pausedAt?: number | undefined;
}

/** Between two deletions of rows that have ended. Milliseconds. */
export const SWEEP_MS = 60_000;
const SWEPT_MAX = 20_000;

export function leaseHost(host: Host): LeaseHost {
  const { cluster = null } = host.data.node;
  const { store, log, now } = host;
  return { store, log, now, isFollower: cluster !== null && "follow" in cluster };
}

export function createLeases<T>(host: LeaseHost, options: LeaseOptions<T>): Leases<T> {
  const { scope, onChange } = options;
  const state: State<T> = { ...options, host, rows: new Map(), offsetMs: 0, nextEndAt: 0 };
  const { rows } = state;
  const remove = (key: string): Write => ({ kind: "put", scope, key, value: null });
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
      const until = Math.round(Date.now() + state.offsetMs + endsAt - host.now());
      const text = JSON.stringify({ value, forMs, until });
      return { kind: "put", scope, key, value: new TextEncoder().encode(text) };
    },
    remove,
    pause: (isPaused) => pause(state, isPaused),
    onStore: (changes) => announce(changes === null ? readAll(state) : take(state, changes)),
    onCommand(command) {
      if (command.kind !== "cluster-clock") return;
      state.offsetMs = command.offsetMs;
      for (const row of rows.values()) row.endsAt = endOf(state, row);
      announce(checkEnds(state));
    },
    tick() {
      if (state.pausedAt !== undefined) return;
      if (host.now() >= state.nextEndAt) announce(checkEnds(state));
      if (host.now() < sweepAt || host.isFollower) return;
      sweepAt = host.now() + SWEEP_MS;
      if (outlived(state).length === 0) return;
      void host.store.commit(() => {
        const writes = outlived(state).map(remove);
        return writes.length === 0 ? { declined: null } : { transaction: { reads: [], writes } };
      });
    },
  };
}

/** L4. */
function pause<T>(state: State<T>, isPaused: boolean): void {
  const { pausedAt, rows } = state;
  const now = state.host.now();
  state.pausedAt = isPaused ? (pausedAt ?? now) : undefined;
  if (isPaused || pausedAt === undefined) return;
  for (const row of rows.values()) {
    if (row.hasEnded) continue;
    row.keptUntil = Math.max(row.keptUntil ?? now, now + Math.min(row.forMs, now - pausedAt));
  }
}

/** L3. */
function outlived<T>({ rows, host }: State<T>): readonly string[] {
  const now = host.now();
  const old = rows
    .entries()
    .filter(
      ([, { readAt, forMs, keptUntil = readAt }]) => now > Math.max(readAt + forMs, keptUntil),
    );
  return Array.from(old.take(SWEPT_MAX), ([key]) => key);
}

/** L1, L2. */
function endOf<T>(
  { host, offsetMs }: State<T>,
  { until, readAt, forMs }: Pick<Held<T>, "until" | "readAt" | "forMs">,
): number {
  return Math.min(readAt + forMs, host.now() + until - (Date.now() + offsetMs));
}

/** Returns the keys of the rows that have ended, or count again by a corrected clock. */
function checkEnds<T>(state: State<T>): readonly string[] {
  const now = state.host.now();
  const turned: string[] = [];
  state.nextEndAt = Number.POSITIVE_INFINITY;
  for (const [key, row] of state.rows) {
    const endsAt = Math.max(row.endsAt, row.keptUntil ?? row.endsAt);
    const hasEnded = endsAt <= now && (row.hasEnded || state.pausedAt === undefined);
    if (hasEnded !== row.hasEnded) turned.push(key);
    row.hasEnded = hasEnded;
    if (!hasEnded) state.nextEndAt = Math.min(state.nextEndAt, endsAt);
  }
  return turned;
}

/** If the store cannot be read, the known rows stay until they end. */
function readAll<T>(state: State<T>): readonly string[] {
  const { host, scope, rows } = state;
  try {
    const all = host.store.reader.list(scope);
    const present = new Set(all.map(({ key }) => key));
    const gone = [...rows.keys()].filter((key) => !present.has(key));
    for (const key of gone) rows.delete(key);
    const changed = all.filter(({ key, version }) => rows.get(key)?.version !== version);
    return [...gone, ...take(state, changed)];
  } catch (error) {
    host.log.error({ scope, reason: reasonOf(error) }, "rows of the store cannot be read");
    return [];
  }
}

function take<T>(state: State<T>, changes: readonly Row[]): readonly string[] {
  const readAt = state.host.now();
  const own = changes.filter(({ scope }) => scope === state.scope);
  for (const { key, value, version } of own) {
    const found = value === null ? null : decode(value, state.isValue);
    if (found === null) {
      state.rows.delete(key);
      continue;
    }
    const endsAt = endOf(state, { ...found, readAt });
    state.rows.set(key, { ...found, readAt, version, endsAt, hasEnded: endsAt <= readAt });
    if (endsAt > readAt) state.nextEndAt = Math.min(state.nextEndAt, endsAt);
  }
  return own.map(({ key }) => key);
}

/** Null for a row that this version cannot read. */
function decode<T>(
  octets: Uint8Array,
  isValue: LeaseOptions<T>["isValue"],
): Pick<Held<T>, "value" | "forMs" | "until"> | null {
  try {
    const { value, forMs, until } = JSON.parse(new TextDecoder().decode(octets));
    return isValue(value) && forMs > 0 && until > 0 ? { value, forMs, until } : null;
  } catch {
    return null;
  }
}
