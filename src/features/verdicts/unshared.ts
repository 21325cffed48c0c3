// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the `push` verdicts that were sent to this server while it was cut off from its cluster.
 * They override the stored ones on this server, and are never written to the store, since the
 * majority may have later ones.
 *
 * Invariants
 *   U1  A local verdict expires only when other verdicts of its probe arrive after its lease.
 *       Silence means nothing, since the sender got an error and may have turned to another server.
 *   U2  A local verdict is forgotten when its row is written, or RETURN_MS after the cluster is
 *       back. But it keeps hiding an overdue stored lease, which only the pause of expiry has kept,
 *       until that has ended too.
 */
import type { Lease, Leases } from "../../reconciler/service-host/leases.ts";
import type { Changes, StoredVerdict } from "./writer.ts";

/** Time for senders to repeat their verdicts. Milliseconds. */
export const RETURN_MS = 15_000;

export interface UnsharedVerdicts {
  /** The verdict that counts here, stored or not. */
  get(key: string): Lease<StoredVerdict> | undefined;
  entries(): Iterable<readonly [string, Lease<StoredVerdict>]>;
  size(): number;
  /**
   * Records local verdicts. `prefix` is that of the keys of their probe. Returns the keys whose
   * verdict may have changed.
   */
  take(prefix: string, changes: Changes): readonly string[];
  written(keys: Iterable<string>): void;
  /** Returns the keys that were forgotten. */
  tick(isCutOff: boolean): readonly string[];
}

export function createUnshared(
  stored: Pick<Leases<StoredVerdict>, "get" | "entries">,
  now: () => number,
): UnsharedVerdicts {
  /** The local verdicts. Null marks one that has ended, and hides the stored one. */
  const local = new Map<string, Lease<StoredVerdict> | null>();
  let cutOffAt = now();
  return {
    get: (key) => (local.has(key) ? (local.get(key) ?? undefined) : stored.get(key)),
    *entries() {
      for (const entry of stored.entries()) if (!local.has(entry[0])) yield entry;
      for (const [key, lease] of local) if (lease !== null) yield [key, lease];
    },
    size: () => local.size,
    take(prefix, changes) {
      const keys = [...changes.keys()];
      for (const [key, lease] of changes) {
        if (lease !== null || stored.get(key) !== undefined) local.set(key, lease);
        else local.delete(key);
      }

      const at = now();
      // The sender is still active, so the overdue verdicts of its probe expire (U1).
      for (const [key, lease] of local) {
        if (lease === null || lease.endsAt > at || !key.startsWith(prefix)) continue;
        local.set(key, null);
        keys.push(key);
      }
      return keys;
    },
    written(keys) {
      for (const key of keys) local.delete(key);
    },
    tick(isCutOff) {
      const at = now();
      if (isCutOff) cutOffAt = at;
      if (at < cutOffAt + RETURN_MS) return [];

      const keys = [...local.keys()].filter((key) => (stored.get(key)?.endsAt ?? at) >= at);
      for (const key of keys) local.delete(key);
      return keys;
    },
  };
}
