// SPDX-License-Identifier: Apache-2.0
/**
 * The names that sample clients ask for. Names of one policy are tried as one, because their answers are
 * equal. With the picker `name` they are not, so there each client asks for one of them, and for a name
 * of its own under a wildcard.
 */
import { hashLabel, mixHash } from "../../base/common/hash.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import type { Policy, SteeredName } from "../../steering/resource/types.ts";

/** Names that stand for all those under a wildcard. */
const WILDCARD_NAMES = 500;

export interface AskedName extends SteeredName {
  /** Owners among which the clients are spread; not given: all ask for `owner`. */
  readonly among?: readonly string[];
}

/** Gives whether the name has a part in the answers of a policy. */
export function createIsByName(policies: readonly Policy[]): (policy: string) => boolean {
  if (!policies.some(({ picker }) => picker === "name")) return () => false;
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  return (id) => [...reachOf(byId.get(id)!, byId).policies].some(({ picker }) => picker === "name");
}

/** The name that this client asks for: the same in every trial. */
export function ownerFor({ owner, among }: AskedName, client: Uint8Array | null): string {
  if (among === undefined || client === null) return owner;
  const hash = mixHash(hashLabel(0, client, 0, client.length));
  return among[hash % among.length]!.replace(/^\*\./, `name-${mixHash(hash) % WILDCARD_NAMES}.`);
}

/** The row of a steered name: its own, or that of the nearest wildcard above it. */
export function findSteered(names: readonly SteeredName[], owner: string): SteeredName | undefined {
  const labels = owner.split(".");
  const wildcards = labels.slice(1).map((_, i) => ["*", ...labels.slice(i + 1)].join("."));
  const rows = [owner, ...wildcards].flatMap((one) => names.find((row) => row.owner === one) ?? []);
  return rows[0] && { ...rows[0], owner };
}
