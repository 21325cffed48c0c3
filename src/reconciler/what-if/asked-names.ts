// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the names that the sample clients of a trial query. Names with one policy normally get
 * equal answers, so only one of them is tried. With the picker `name` their answers differ. Then
 * each client queries one of the names, and under a wildcard an invented name.
 */
import { hashLabel, mixHash } from "../../base/common/hash.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import type { Policy, SteeredName } from "../../steering/resource/types.ts";

/** The number of names that are invented under a wildcard. */
const WILDCARD_NAMES = 500;

export interface AskedName extends SteeredName {
  /** The names among which the clients are spread. Without it, all query `owner`. */
  readonly among?: readonly string[];
}

/** Returns a predicate: whether the answers of a policy depend on the queried name. */
export function createIsByName(policies: readonly Policy[]): (policy: string) => boolean {
  if (!policies.some(({ picker }) => picker === "name")) return () => false;
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  return (id) =>
    [...collectPolicyReach(byId.get(id)!, byId).policies].some(({ picker }) => picker === "name");
}

/** Returns the name that this client queries. It is the same in every trial. */
export function chooseQueriedName({ owner, among }: AskedName, client: Uint8Array | null): string {
  if (among === undefined || client === null) return owner;
  const hash = mixHash(hashLabel(0, client, 0, client.length));
  return among[hash % among.length]!.replace(/^\*\./, `name-${mixHash(hash) % WILDCARD_NAMES}.`);
}

/** Finds the steering of a name: its own entry, or that of the nearest wildcard above it. */
export function findSteered(names: readonly SteeredName[], owner: string): SteeredName | undefined {
  const labels = owner.split(".");
  const wildcards = labels.slice(1).map((_, i) => ["*", ...labels.slice(i + 1)].join("."));
  const rows = [owner, ...wildcards].flatMap(
    (candidate) => names.find((row) => row.owner === candidate) ?? [],
  );
  return rows[0] && { ...rows[0], owner };
}
