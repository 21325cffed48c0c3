// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the verdicts of `push` probes to the store, with as few transactions as possible. A
 * verdict is a lease, which the sender renews by sending it again.
 *
 * Invariants
 *   W1  A request that changes a verdict returns when all servers have it. Requests that arrive while one is
 *       written share the next transaction.
 *   W2  A renewal waits in memory until half of the stored lease is over. Due renewals are written
 *       together, at most once in RENEWALS_MS. If the server dies before that, the lease ends
 *       earlier, never later.
 *   W3  A waiting renewal is dropped if the verdict was changed or removed meanwhile, on any server.
 */

import { setTimeout as pause } from "node:timers/promises";
import { listAbsent } from "../../base/common/absent-text.ts";
import type { Committed } from "../../reconciler/desired/store.ts";
import type { Lease, LeaseHost, Leases } from "../../reconciler/service-host/leases.ts";
import type { Verdict } from "../../steering/health/outside.ts";

export interface StoredVerdict extends Verdict {
  /** The token or certificate that has sent it; "" for none. */
  readonly by: string;
}

/** Leases by key; null removes one. */
export type Changes = ReadonlyMap<string, Lease<StoredVerdict> | null>;

export type Written =
  /**
   * `changed` counts the verdicts that were not merely renewed. `absent` names the servers that do
   * not have them yet.
   */
  ({ readonly changed: number } & ReturnType<typeof listAbsent>) | { readonly refusal: string };

export interface Writer {
  write(changes: Changes): Promise<Written>;
  /** When a lease ends, including a renewal that is not written yet. */
  endOf(key: string): number | undefined;
  tick(): void;
  /** Writes all renewals. */
  flush(): Promise<void>;
}

/** Least time between two transactions of renewals (W2). All times are in milliseconds. */
export const RENEWALS_MS = 2000;
/** A lease with less time left is renewed at once. */
const URGENT_MS = 2 * RENEWALS_MS + 1000;
/** The pause between two transactions of requests. */
const GAP_MS = 50;

interface State {
  readonly host: LeaseHost;
  readonly leases: Leases<StoredVerdict>;
  readonly renewals: Map<string, Lease<StoredVerdict>>;
  /** The changes of the requests that wait for the next transaction, and its result. */
  next: {
    changes: Map<string, Lease<StoredVerdict> | null>;
    done: Promise<Committed<null>>;
  } | null;
  /** Resolves when the next transaction may begin. */
  turn: Promise<unknown>;
  /** For each key, the number of unfinished requests that write it. */
  readonly underWay: Map<string, number>;
  /**
   * The last transaction has failed. Renewals are then written at once, so that their senders learn
   * of a failure.
   */
  isFailing: boolean;
}

export function createWriter(host: LeaseHost, leases: Leases<StoredVerdict>): Writer {
  const state: State = {
    host,
    leases,
    renewals: new Map(),
    next: null,
    turn: Promise.resolve(),
    underWay: new Map(),
    /** A follower cannot write. */
    isFailing: host.isFollower,
  };
  let renewAt = 0;
  return {
    write: (changes) => writeChanges(state, changes),
    endOf(key) {
      const renewal = state.renewals.get(key);
      const stored = leases.get(key);
      return renewal && isRenewal(stored, renewal) ? renewal.endsAt : stored?.endsAt;
    },
    tick() {
      if (state.renewals.size === 0 || host.now() < renewAt) return;
      // No other write of renewals starts until this one has ended.
      renewAt = Number.POSITIVE_INFINITY;
      const isDue = ({ endsAt, forMs }: Lease<StoredVerdict>): boolean =>
        endsAt - host.now() < Math.max(forMs / 2, URGENT_MS);
      void writeRenewals(state, isDue).then(() => {
        renewAt = host.now() + RENEWALS_MS;
      });
    },
    flush: () => writeRenewals(state, () => true),
  };
}

/**
 * Whether only the end of the lease differs. The reason is ignored, since it often contains a
 * number that keeps changing.
 */
function isRenewal(stored: Lease<StoredVerdict> | undefined, next: Lease<StoredVerdict>): boolean {
  return stored?.value.state === next.value.state && stored.forMs === next.forMs;
}

async function writeChanges(state: State, changes: Changes): Promise<Written> {
  const { host, leases, renewals, underWay } = state;
  const urgent = new Map<string, Lease<StoredVerdict> | null>();
  let changed = 0;
  host.store.poll();

  // A change waits in memory if it only renews a lease with enough time left, no other request is
  // writing its key, and the last write has worked (W2). All others are urgent.
  for (const [key, lease] of changes) {
    const stored = leases.get(key);
    if (stored?.value.state !== lease?.value.state) changed += 1;
    const canWait = !state.isFailing && !underWay.has(key) && lease && isRenewal(stored, lease);
    renewals.delete(key);
    if (canWait && stored!.endsAt - host.now() > URGENT_MS) renewals.set(key, lease);
    else urgent.set(key, lease);
  }
  if (urgent.size === 0) return { changed, absent: [] };

  for (const key of urgent.keys()) underWay.set(key, (underWay.get(key) ?? 0) + 1);
  const result = await joinNextTransaction(state, urgent);
  for (const key of urgent.keys()) {
    const left = underWay.get(key)! - 1;
    if (left === 0) underWay.delete(key);
    else underWay.set(key, left);
  }

  if (result.kind === "unavailable") return { refusal: result.reason };
  return { changed, ...listAbsent(result.kind === "done" ? result.unserved : []) };
}

function joinNextTransaction(state: State, changes: Changes): Promise<Committed<null>> {
  if (state.next === null) {
    const batch = new Map<string, Lease<StoredVerdict> | null>();
    const done = state.turn.then(() => {
      state.next = null;
      return commit(state, () => batch);
    });
    state.next = { changes: batch, done };
    state.turn = done.then(() => pause(GAP_MS));
  }
  for (const [key, lease] of changes) state.next.changes.set(key, lease);
  return state.next.done;
}

async function writeRenewals(state: State, isDue: (stored: Lease<StoredVerdict>) => boolean) {
  const { leases, renewals } = state;
  const collectDue = (): Changes => {
    const dueRenewals = new Map<string, Lease<StoredVerdict>>();
    for (const [key, renewal] of renewals) {
      const stored = leases.get(key);
      // Ends are stored in whole milliseconds, so a renewal that gains almost nothing counts as
      // written.
      if (!isRenewal(stored, renewal) || stored!.endsAt + 10 > renewal.endsAt) renewals.delete(key);
      else if (isDue(stored!)) dueRenewals.set(key, renewal);
    }
    return dueRenewals;
  };

  // The first collection only tests whether anything is due. The commit collects again.
  let written = collectDue();
  if (written.size === 0) return;
  const result = await commit(state, () => (written = collectDue()));
  if (result.kind !== "done") return;
  for (const [key, lease] of written) if (renewals.get(key) === lease) renewals.delete(key);
}

/** `changes` is called when all earlier transactions were read, and again after a conflict. */
async function commit(state: State, changes: () => Changes): Promise<Committed<null>> {
  const { host, leases } = state;
  const result = await host.store.commit<null>(() => {
    const writes = [...changes()].flatMap(([key, lease]) => {
      if (lease !== null) return leases.put(key, lease);
      return leases.get(key) === undefined ? [] : leases.remove(key);
    });
    return writes.length === 0 ? { declined: null } : { transaction: { reads: [], writes } };
  });
  state.isFailing = result.kind === "unavailable";
  return result;
}
