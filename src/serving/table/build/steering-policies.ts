// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the policies of the Steering segment: a list of fixed-size entries, and further back the
 * "tail" of each, which is its data of variable size. A tail has the policy's id, and for some
 * policies a hash in front of it.
 *
 * A new segment mostly differs from the one before in a few policies. The octets of the others are
 * copied, and only the offsets of their ids are corrected.
 *
 * Invariant
 *   same-as-fresh  The earlier segment saves work, and never changes the result.
 */

import { nameHash } from "../../../base/common/hash.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import {
  alignRows,
  arrayWithChanges,
  diffSortedLists,
  findLowerBound,
} from "../../../base/common/sorted-list.ts";
import { plainId } from "../../../base/common/staged-id.ts";
import {
  POLICY_FLAG_BUNDLED_V4,
  POLICY_FLAG_IGNORE_ECS,
  POLICY_FLAG_SITE,
  POLICY_FLAG_TARGET_HASH,
} from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { listOuterPolicies } from "../../../steering/resource/chain.ts";
import { listPolicyKinds } from "../../../steering/resource/equal-policies.ts";
import { withBranches } from "../../../steering/resource/shares.ts";
import type { DesiredState, Policy } from "../../../steering/resource/types.ts";
import { createBundledFamiliesFinder, mayBundle } from "../../../steering/rules/bundles.ts";
import type { Digest } from "../digest.ts";
import { put8, put16, put32, putOctets, putText, skip, type Writer } from "./writer.ts";

/** What steering needs of a map: its id and its number of regions. */
export type MapSize = Readonly<{ id: string; regionCount: number }>;

/** The policies of one segment, for the next one to copy. */
export interface WrittenPolicies {
  /** Sorted by id. They include the "branches", which are generated for policies with shares. */
  readonly policies: readonly Policy[];
  /** The number of regions of each policy, which is its number of plan rows. */
  readonly rows: readonly number[];
  /**
   * Everything that an entry depends on, apart from its own policy and the policies which that one
   * names. If it changes, no entry is copied.
   */
  readonly basis: unknown;
  /** Offset of the list of entries. */
  readonly listAt: number;
  /** The offset of each policy's tail, and the end of the last. */
  readonly tails: Uint32Array;
}

export interface PolicyInput {
  readonly state: Pick<DesiredState, "pools" | "policies">;
  /** Sorted by id. The map of each policy is among them. */
  readonly maps: readonly MapSize[];
  readonly digest: Digest;
  /** The earlier segment. */
  readonly before?: { readonly octets: Uint8Array; readonly written: WrittenPolicies } | undefined;
}

const idOf = ({ id }: Policy): string => id;

/** Fills the list at `listAt`, and appends the ids. */
export function putPolicies(w: Writer, listAt: number, input: PolicyInput): WrittenPolicies {
  const { state, maps, before } = input;
  const old = before?.written.policies ?? [];
  // Sorts the new policies by applying their differences to the earlier list, which is sorted
  // already.
  const policies = arrayWithChanges(
    old,
    diffSortedLists(old, withBranches(state.policies), idOf),
    idOf,
  );
  // Only the picker `name` reads the hash of a policy's target, so without it none is stored.
  const picksByName = listPolicyKinds(state.policies).some(
    ({ sample }) => sample.picker === "name",
  );
  const mapSizes = maps.map(({ id, regionCount }) => [id, regionCount]);
  // The pools matter only if some policy may use bundles: fixed sets of endpoints that are answered
  // together, so that there are fewer answers to sign (bundles.ts).
  const basis = [picksByName, mapSizes, mayBundle(state.policies) && state.pools];

  // For each policy its index in the earlier segment, or −1 if it must be written anew.
  const oldIndices = alignRows(sameValue(basis, before?.written.basis) ? old : [], policies, idOf);
  // A policy that hands queries on to other policies is always written anew, because its flags
  // depend on them too.
  for (const { id } of listOuterPolicies(state.policies))
    oldIndices[findLowerBound(policies, id, idOf)] = -1;

  const rows: number[] = [];
  const written = { policies, rows, basis, listAt, tails: new Uint32Array(policies.length + 1) };
  const putPolicy = createPolicyWriter(w, input, picksByName);
  // Each round writes one policy, or copies a run of unchanged ones. Both append to `rows`, so its
  // length is the next index.
  for (let i = 0; i < policies.length; i = rows.length) {
    const from = oldIndices[i]!;
    if (from < 0) {
      written.tails[i] = w.at;
      rows.push(putPolicy(listAt + i * layout.POLICY_SIZE, policies[i]!));
      continue;
    }

    let count = 1;
    while (oldIndices[i + count] === from + count) count += 1;
    copyPolicies(w, written, before!, from, count);
  }
  written.tails[policies.length] = w.at;
  return written;
}

/**
 * Copies `count` consecutive policies of the earlier segment, beginning at its index `from`. It
 * appends them to the new segment's `rows` and `tails`.
 */
function copyPolicies(
  w: Writer,
  { rows, listAt, tails }: WrittenPolicies & { readonly rows: number[] },
  { octets, written: old }: NonNullable<PolicyInput["before"]>,
  from: number,
  count: number,
): void {
  const to = rows.length;
  const source = old.listAt + from * layout.POLICY_SIZE;
  const entries = octets.subarray(source, source + count * layout.POLICY_SIZE);
  w.octets.set(entries, listAt + to * layout.POLICY_SIZE);
  const tail = old.tails[from]!;
  // How far the ids have moved from their place in the earlier segment.
  const shift = putOctets(w, octets.subarray(tail, old.tails[from + count])) - tail;

  for (let i = 0; i < count; i += 1) {
    const nameField = listAt + (to + i) * layout.POLICY_SIZE + layout.POLICY_NAME;
    put32(w, nameField, w.view.getUint32(nameField, true) + shift);
    tails[to + i] = old.tails[from + i]! + shift;
    rows.push(old.rows[from + i]!);
  }
}

/**
 * The flag for each value of `Policy.client`, which decides what locates a client: its ECS subnet,
 * its resolver's address, or the server's own site.
 */
const CLIENT_FLAGS = { ecs: 0, resolver: POLICY_FLAG_IGNORE_ECS, site: POLICY_FLAG_SITE } as const;

/** Returns a function that writes one policy at an offset and returns its number of regions. */
function createPolicyWriter(w: Writer, { state, maps, digest }: PolicyInput, picksByName: boolean) {
  const mapIndex = new Map(maps.map(({ id }, i) => [id, i]));
  const bundledOf = createBundledFamiliesFinder(state);

  return (at: number, policy: Policy): number => {
    // The policy of an ALIAS has a `target`. The picker `name` hashes that name, so its hash is
    // stored right in front of the id.
    const target = picksByName && policy.target !== undefined ? nameFromText(policy.target) : null;
    if (target !== null) put32(w, skip(w, 4), nameHash(target, 0, target.length) >>> 0);

    const map = mapIndex.get(policy.map)!;
    const regionCount = countRegions(policy, maps[map]);
    // `bundledOf` gives one bit for each address family. The product shifts them to the flags that
    // begin at POLICY_FLAG_BUNDLED_V4.
    const bundled = bundledOf(policy) * POLICY_FLAG_BUNDLED_V4;
    const targetFlag = target === null ? 0 : POLICY_FLAG_TARGET_HASH;
    put16(w, at + layout.POLICY_MAP, map);
    put16(w, at + layout.POLICY_FLAGS, CLIENT_FLAGS[policy.client] | bundled | targetFlag);
    put32(w, at + layout.POLICY_HASH_SEED, findSeed(policy, digest));
    put32(w, at + layout.POLICY_REGION_COUNT, regionCount);
    put8(w, at + layout.POLICY_STICKY_V4_BITS, policy.stickyV4Bits);
    put8(w, at + layout.POLICY_STICKY_V6_BITS, policy.stickyV6Bits);
    put16(w, at + layout.POLICY_NEGATIVE_TTL_SECS, Math.min(policy.negativeTtlSecs, 0xffff));
    put32(w, at + layout.POLICY_NAME, putText(w, policy.id));
    return regionCount;
  };
}

/**
 * The regions of a policy: those of its map, and with `client: site` one more for the site of the
 * server.
 */
export function countRegions({ client }: Pick<Policy, "client">, map: MapSize | undefined): number {
  return (map?.regionCount ?? 0) + (client === "site" ? 1 : 0);
}

const seeds = new WeakMap<Policy, number>();

/**
 * The seed is cached: a change of pools or maps may rewrite all policies, and ALIAS records may
 * have thousands.
 */
function findSeed(policy: Policy, digest: Digest): number {
  // `copyOf` names the original of a policy that was copied for an ALIAS, and `plainId` removes the
  // mark of a staged rollout. So both have the seed of their original, and pick alike.
  return getOrCompute(seeds, policy, () => hashSeed(plainId(policy.copyOf ?? policy.id), digest));
}

/**
 * The first 4 octets of SHA-256 of an id, as a little-endian number. It depends on nothing else, so
 * it stays the same when other policies or endpoints change.
 */
export function hashSeed(id: string, digest: Digest): number {
  const octets = digest(new TextEncoder().encode(id));
  return (octets[0]! | (octets[1]! << 8) | (octets[2]! << 16) | (octets[3]! << 24)) >>> 0;
}
