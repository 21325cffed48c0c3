// SPDX-License-Identifier: Apache-2.0
/**
 * Verdicts that were sent to this server while it was cut off from its cluster. They count here, in
 * place of the stored ones, and are never written: the majority may have later ones.
 *
 * Invariants
 *   U1  One ends only if other verdicts of its probe arrive after its lease. Silence means nothing, since
 *       the sender was refused and may have turned to another server.
 *   U2  One is forgotten when its row is written, or RETURN_MS after the cluster is back. Until a stored
 *       lease that is only kept by the pause has ended too, the later verdict still hides it.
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
  /** `prefix`: of the keys of one probe. Returns the keys whose verdict may be another one now. */
  take(prefix: string, changes: Changes): readonly string[];
  written(keys: Iterable<string>): void;
  /** Returns the keys that were forgotten. */
  tick(isCutOff: boolean): readonly string[];
}

export function createUnshared(
  stored: Pick<Leases<StoredVerdict>, "get" | "entries">,
  now: () => number,
): UnsharedVerdicts {
  /** Null: it has ended. */
  const own = new Map<string, Lease<StoredVerdict> | null>();
  let cutOffAt = now();
  return {
    get: (key) => (own.has(key) ? (own.get(key) ?? undefined) : stored.get(key)),
    *entries() {
      for (const entry of stored.entries()) if (!own.has(entry[0])) yield entry;
      for (const [key, lease] of own) if (lease !== null) yield [key, lease];
    },
    size: () => own.size,
    take(prefix, changes) {
      const keys = [...changes.keys()];
      for (const [key, lease] of changes) {
        if (lease !== null || stored.get(key) !== undefined) own.set(key, lease);
        else own.delete(key);
      }
      const at = now();
      // U1.
      for (const [key, lease] of own) {
        if (lease === null || lease.endsAt > at || !key.startsWith(prefix)) continue;
        own.set(key, null);
        keys.push(key);
      }
      return keys;
    },
    written(keys) {
      for (const key of keys) own.delete(key);
    },
    tick(isCutOff) {
      const at = now();
      if (isCutOff) cutOffAt = at;
      if (at < cutOffAt + RETURN_MS) return [];
      // U2.
      const keys = [...own.keys()].filter((key) => (stored.get(key)?.endsAt ?? at) >= at);
      for (const key of keys) own.delete(key);
      return keys;
    },
  };
}
