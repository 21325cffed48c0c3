// SPDX-License-Identifier: Apache-2.0
/**
 * Raises the serial of an unsigned zone when its transfers would contain other addresses although
 * no record was edited, so that secondaries fetch it again. Transfers contain ALIAS records and
 * steered names flattened into fixed addresses. Those change with the lookups of ALIAS targets and
 * host names, with sources of endpoints, and with drains and schedules. For a signed zone the
 * signer raises the serial (src/serving/sign/windows.ts).
 *
 * The serial is raised in the store, so it is the same on all servers. A row beside it has a digest
 * of the addresses that belong to this serial, so no change is missed across a restart or a change
 * of the leader.
 */

import { indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { listTransferredAliases } from "../../reconciler/desired/wanted-transfers.ts";
import type { Aliases } from "../../reconciler/jobs/aliases.ts";
import type { Host, OtherRows } from "../../reconciler/service-host/service.ts";
import { textDigest } from "../../serving/sign/offers.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Pool, Zone } from "../../steering/resource/types.ts";
import { createFlattenedChoice, isFlattened } from "../../steering/rules/flatten.ts";
import { listOrders, NO_ORDERS, type Orders } from "../../steering/rules/orders.ts";

export interface Serials {
  tick(): void;
  /**
   * Returns the write that deletes the digest of a zone, for the transaction that deletes the zone.
   */
  rowsOfDeletion(apex: string): OtherRows;
}

const SCOPE = "alias-serials";
/** The most serials being raised at once. */
const RUNNING_MAX = 64;
/**
 * The pause between two walks over the zones, and before a failed change is repeated. Milliseconds.
 */
const WALK_MS = 1000;
/**
 * The digest of a zone without ALIAS records, looked-up addresses and drained endpoints. It needs
 * no row.
 */
const EMPTY_DIGEST = "";

/**
 * `isWriter` says whether this server raises the serials now. A walk compares the digest of each
 * zone with the stored one.
 */
export function createSerials(host: Host, aliases: Aliases, isWriter: () => boolean): Serials {
  const { core, signing, last } = host.loop;
  /** The digest that each zone's row is known to have, by apex. */
  const storedDigests = new Map<string, string>();
  // The new digests that wait to be stored, by apex.
  const queue = new Map<string, string>();
  // `walkedPublication` is the number of publications at the last walk; −1 forces another walk.
  // `walkAt` is the earliest time of the next walk, and `running` counts the running calls of
  // `drainQueue`.
  let [walkedPublication, walkAt, running] = [-1, 0, 0];
  /** The configuration of the last walk. A drain in it changes transfers without a publication. */
  let walkedState: DesiredState | null = null;

  // Several calls run at once, and each takes the next zone from the shared queue.
  const drainQueue = async (): Promise<void> => {
    running += 1;
    for (const [apex, digest] of queue) {
      queue.delete(apex);
      if (await raiseSerial(host, apex, digest).catch(() => false)) storedDigests.set(apex, digest);
      else walkedPublication = -1;
    }
    running -= 1;
  };

  // Selects the zones whose steered names are transferred as fixed records.
  const flattened = createFilter(apexOf, isFlattened);

  const listApexes = (): Set<string> =>
    new Set([
      ...aliases.zones.keys(),
      ...flattened(servingConfiguration(core).desired.zones).keys(),
    ]);

  let orders = NO_ORDERS;
  // Follows the orders: the drains and other forced states that take endpoints out of transfers.
  const followOrders = (): void => {
    const next = listOrders(core.desired.pops, host.loop.followedStates());
    const isSame = next === orders || sameValue([...next], [...orders]);
    orders = next;
    if (isSame) return;

    // Give the transfer thread and the signer the new orders.
    host.transfer.configured();
    signing.changed(
      listApexes()
        .values()
        .filter((apex) => signing.factsOf(apex) !== null),
    );
    // The other servers get this time to follow, so that none sends the old records with the new serial.
    [walkedPublication, walkAt] = [-1, host.now() + WALK_MS];
  };

  // Queues each primary zone that allows transfers, and whose digest differs from the stored one.
  const walkZones = (): void => {
    const computeDigest = createZoneDigester(servingConfiguration(core).desired, orders, aliases);
    const apexes = listApexes();
    for (const apex of storedDigests.keys()) if (!apexes.has(apex)) storedDigests.delete(apex);

    for (const apex of apexes) {
      const record = core.zones.get(apex);
      if (!record?.inForce || record.zone.transfer.allowTransfer.length === 0) continue;
      if (!isPrimary(record.zone)) continue;

      // A zone with a version that waits for publication is left for a later walk.
      const digest = record.waiting === null ? computeDigest(record.zone) : null;
      if (digest === null || digest === storedDigests.get(apex)) continue;
      // A zone with signing windows is signed, and the signer raises its serial.
      if (signing.factsOf(apex)?.windows.length) continue;
      queue.set(apex, digest);
    }
  };

  return {
    tick() {
      const isIdle =
        aliases.zones.size + flattened(servingConfiguration(core).desired.zones).size === 0;
      if (!isIdle) followOrders();
      if (isIdle || !isWriter()) {
        walkedPublication = -1;
        walkedState = null;
        storedDigests.clear();
        return queue.clear();
      }

      const now = host.now();
      const { desired } = servingConfiguration(core);
      const isUnchanged = walkedPublication === last.publications && walkedState === desired;
      if (running > 0 || now < walkAt || isUnchanged || core.policies.size === 0) return;

      [walkedPublication, walkedState, walkAt] = [last.publications, desired, now + WALK_MS];
      walkZones();
      while (running < RUNNING_MAX && queue.size > 0) void drainQueue();
    },
    rowsOfDeletion(apex) {
      const key = { scope: SCOPE, key: apex };
      const hasRow = Boolean(host.store.reader.get(key)?.value);
      return { reads: [], writes: hasRow ? [{ kind: "put", ...key, value: null }] : [] };
    },
  };
}

/** Whether the pool gets addresses from a source of endpoints or from the lookup of host names. */
function hasDiscoveredAddresses({ discover, endpoints }: Pool): boolean {
  return discover !== undefined || endpoints.some(({ host }) => host !== undefined);
}

const zonePolicies = new WeakMap<Zone, readonly string[]>();

function listFlattenedPolicies(zone: Zone): readonly string[] {
  if (!zonePolicies.has(zone)) {
    const names = isFlattened(zone)
      ? iterateSteeredNames(zone.steered).map(({ policy }) => policy)
      : [];
    zonePolicies.set(zone, [...new Set(names)].sort());
  }
  return zonePolicies.get(zone)!;
}

/**
 * Returns a function that computes the digest of a zone's changing addresses. That function returns
 * null while the zone waits for the first lookup of an ALIAS.
 */
function createZoneDigester(state: DesiredState, orders: Orders, aliases: Aliases) {
  const records = listTransferredAliases(state, orders);
  const digestDiscovered = createDiscoveryDigester(state);
  // Lists the endpoints of a policy that the orders keep out of transfers.
  const listWithheld = (id: string): readonly string[] =>
    createFlattenedChoice(
      { pools: state.pools, orders },
      indexById(state.policies),
      id,
    ).listWithheld();

  // Zones with the same ALIAS records and policies share their digest.
  const cache = new Map<string, string | null>();
  return (zone: Zone): string | null => {
    const [ids, policies] = [aliases.zones.get(zone.apex) ?? [], listFlattenedPolicies(zone)];
    const key = [...ids, ...policies].join(" ");
    if (!cache.has(key)) {
      const isWaiting = ids.some((id) => aliases.resolved().get(id)?.state === "waiting");
      const parts = [
        ...ids.toSorted().map((id) => records.get(id) ?? null),
        ...policies.flatMap(digestDiscovered),
        ...policies.flatMap(listWithheld),
      ];
      const digest = parts.length === 0 ? EMPTY_DIGEST : textDigest(parts);
      cache.set(key, isWaiting ? null : digest);
    }
    return cache.get(key)!;
  };
}

/**
 * Returns a function that computes the digest of the addresses and records in a policy's pools with
 * discovered addresses. Its result is a list of that one digest, or empty if the policy has no such
 * pool.
 */
function createDiscoveryDigester(state: DesiredState): (policy: string) => readonly string[] {
  const pools = state.pools.filter(hasDiscoveredAddresses);
  const byId = new Map(state.policies.map((policy) => [policy.id, policy]));
  const cache = new Map<string, readonly string[]>();

  const computeDigest = (id: string): readonly string[] => {
    const policy = byId.get(id);
    const reached = policy && collectPolicyReach(policy, byId).pools;
    const policyPools = pools.filter((pool) => reached?.has(pool.id));
    const values = policyPools
      .flatMap(({ endpoints }) => endpoints)
      .flatMap(({ v4, v6, records = [] }) =>
        [v4 ?? [], v6 ?? [], ...records.map((record) => record.data)].flat(),
      );
    return policyPools.length === 0 ? [] : [textDigest([...new Set(values)].sort())];
  };

  return (id) => {
    if (!cache.has(id)) cache.set(id, computeDigest(id));
    return cache.get(id)!;
  };
}

/**
 * Stores a new digest, and raises the zone's serial in the same transaction. Returns false if that
 * must be tried again.
 */
async function raiseSerial({ store, loop, transfer }: Host, apex: string, digest: string) {
  const key = { scope: SCOPE, key: apex };
  const base = store.reader.head().version;
  const stored = store.reader.get(key)?.value;
  if ((stored ? new TextDecoder().decode(stored) : EMPTY_DIGEST) === digest) return true;

  const value = digest === EMPTY_DIGEST ? null : new TextEncoder().encode(digest);
  const serialAbove = loop.signing.sourceSerial(apex);
  if (serialAbove === null) return true;

  // The change has no records. `serialAbove` raises the serial, and `also` writes the digest.
  // `isSaved` means stored, but not served yet.
  const also = { base, reads: [key], writes: [{ kind: "put", ...key, value } as const] };
  const change = { serial: null, sets: [], records: [], by: "lookups", serialAbove, also };
  const { outcome, isSaved = false } = await transfer.change(apex, change);
  return outcome === "done" || isSaved;
}
