// SPDX-License-Identifier: Apache-2.0
/**
 * Raises the serial of an unsigned zone when transfers get other addresses without an edit: for its ALIAS records, and
 * for flattened names by host names, sources, drains and schedules. A signer does that by itself (src/serving/sign/windows.ts).
 *
 * The serial is raised in the store, so it is the same on all servers. A row beside it has a digest of the
 * addresses that it stands for: no change is missed across a restart or a change of the leader.
 */

import { indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { transferredAliases } from "../../reconciler/desired/wanted-transfers.ts";
import type { Aliases } from "../../reconciler/jobs/aliases.ts";
import type { Host, OtherRows } from "../../reconciler/service-host/service.ts";
import { textDigest } from "../../serving/sign/offers.ts";
import { served } from "../../steering/planning/state.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { namesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Pool, Zone } from "../../steering/resource/types.ts";
import { choiceOf, isFlattened } from "../../steering/rules/flatten.ts";
import { listOrders, NO_ORDERS, type Orders } from "../../steering/rules/orders.ts";

export interface Serials {
  tick(): void;
  rowsOfDeletion(apex: string): OtherRows;
}

const SCOPE = "alias-serials";
/** Changes that are under way at a time. */
const RUNNING_MAX = 64;
/** Between two walks over the zones, and before a failed change is repeated. Milliseconds. */
const WALK_MS = 1000;
/** The digest of a zone that has nothing from outside and no drained endpoint. It needs no row. */
const AS_WRITTEN = "";

export function createSerials(host: Host, aliases: Aliases, isWriter: () => boolean): Serials {
  const { core, signing, last } = host.loop;
  /** By apex: what its row is known to have. */
  const written = new Map<string, string>();
  const queue = new Map<string, string>();
  let [walked, walkAt, running] = [-1, 0, 0];
  /** The configuration of the last walk. A drain in it changes transfers without a publication. */
  let walkedState: DesiredState | null = null;

  const work = async (): Promise<void> => {
    running += 1;
    for (const [apex, digest] of queue) {
      queue.delete(apex);
      if (await raise(host, apex, digest).catch(() => false)) written.set(apex, digest);
      else walked = -1;
    }
    running -= 1;
  };

  const flattened = createFilter(apexOf, isFlattened);

  const listApexes = (): Set<string> =>
    new Set([...aliases.zones.keys(), ...flattened(served(core).desired.zones).keys()]);

  let orders = NO_ORDERS;
  const followOrders = (): void => {
    const next = listOrders(core.desired.pops, host.loop.followedStates());
    const isSame = next === orders || sameValue([...next], [...orders]);
    orders = next;
    if (isSame) return;

    host.transfer.configured();
    signing.changed(
      listApexes()
        .values()
        .filter((apex) => signing.factsOf(apex) !== null),
    );
    // The other servers get this time to follow, so that none sends the old records with the new serial.
    [walked, walkAt] = [-1, host.now() + WALK_MS];
  };

  const walk = (): void => {
    const digestOf = createDigests(served(core).desired, orders, aliases);
    const apexes = listApexes();
    for (const apex of written.keys()) if (!apexes.has(apex)) written.delete(apex);
    for (const apex of apexes) {
      const record = core.zones.get(apex);
      if (!record?.inForce || record.zone.transfer.allowTransfer.length === 0) continue;
      if (!isPrimary(record.zone)) continue;

      const digest = record.waiting === null ? digestOf(record.zone) : null;
      if (digest === null || digest === written.get(apex)) continue;
      if (signing.factsOf(apex)?.windows.length) continue;
      queue.set(apex, digest);
    }
  };

  return {
    tick() {
      const isIdle = aliases.zones.size + flattened(served(core).desired.zones).size === 0;
      if (!isIdle) followOrders();
      if (isIdle || !isWriter()) {
        walked = -1;
        walkedState = null;
        written.clear();
        return queue.clear();
      }
      const now = host.now();
      const { desired } = served(core);
      const isUnchanged = walked === last.publications && walkedState === desired;
      if (running > 0 || now < walkAt || isUnchanged || core.policies.size === 0) return;

      [walked, walkedState, walkAt] = [last.publications, desired, now + WALK_MS];
      walk();
      while (running < RUNNING_MAX && queue.size > 0) void work();
    },
    rowsOfDeletion(apex) {
      const key = { scope: SCOPE, key: apex };
      const hasRow = Boolean(host.store.reader.get(key)?.value);
      return { reads: [], writes: hasRow ? [{ kind: "put", ...key, value: null }] : [] };
    },
  };
}

function isFromOutside({ discover, endpoints }: Pool): boolean {
  return discover !== undefined || endpoints.some(({ host }) => host !== undefined);
}

const zonePolicies = new WeakMap<Zone, readonly string[]>();

function flattenedPolicies(zone: Zone): readonly string[] {
  if (!zonePolicies.has(zone)) {
    const names = isFlattened(zone) ? namesIn(zone.steered).map(({ policy }) => policy) : [];
    zonePolicies.set(zone, [...new Set(names)].sort());
  }
  return zonePolicies.get(zone)!;
}

/** The function gives null for a zone that awaits the first answer for an ALIAS. */
function createDigests(state: DesiredState, orders: Orders, aliases: Aliases) {
  const records = transferredAliases(state, orders);
  const outsideOf = createOutside(state);
  const listWithheld = (id: string): readonly string[] =>
    choiceOf({ pools: state.pools, orders }, indexById(state.policies), id).listWithheld();
  const known = new Map<string, string | null>();
  return (zone: Zone): string | null => {
    const [ids, policies] = [aliases.zones.get(zone.apex) ?? [], flattenedPolicies(zone)];
    const key = [...ids, ...policies].join(" ");
    if (!known.has(key)) {
      const isEarly = ids.some((id) => aliases.resolved().get(id)?.state === "waiting");
      const sets = [
        ...ids.toSorted().map((id) => records.get(id) ?? null),
        ...policies.flatMap(outsideOf),
        ...policies.flatMap(listWithheld),
      ];
      const digest = sets.length === 0 ? AS_WRITTEN : textDigest(sets);
      known.set(key, isEarly ? null : digest);
    }
    return known.get(key)!;
  };
}

/** The function gives a digest of what a policy has from outside; none if it can have nothing. */
function createOutside(state: DesiredState): (policy: string) => readonly string[] {
  const pools = state.pools.filter(isFromOutside);
  const byId = new Map(state.policies.map((policy) => [policy.id, policy]));
  const known = new Map<string, readonly string[]>();
  const digestOf = (id: string): readonly string[] => {
    const policy = byId.get(id);
    const reached = policy && reachOf(policy, byId).pools;
    const own = pools.filter((pool) => reached?.has(pool.id));
    const sent = own
      .flatMap(({ endpoints }) => endpoints)
      .flatMap(({ v4, v6, records = [] }) =>
        [v4 ?? [], v6 ?? [], ...records.map((one) => one.data)].flat(),
      );
    return own.length === 0 ? [] : [textDigest([...new Set(sent)].sort())];
  };
  return (id) => {
    if (!known.has(id)) known.set(id, digestOf(id));
    return known.get(id)!;
  };
}

/** False if it is to be tried again. */
async function raise({ store, loop, transfer }: Host, apex: string, digest: string) {
  const key = { scope: SCOPE, key: apex };
  const base = store.reader.head().version;
  const stored = store.reader.get(key)?.value;
  if ((stored ? new TextDecoder().decode(stored) : AS_WRITTEN) === digest) return true;

  const value = digest === AS_WRITTEN ? null : new TextEncoder().encode(digest);
  const serialAbove = loop.signing.sourceSerial(apex);
  if (serialAbove === null) return true;
  const also = { base, reads: [key], writes: [{ kind: "put", ...key, value } as const] };
  const change = { serial: null, sets: [], records: [], by: "lookups", serialAbove, also };
  const { outcome, isSaved = false } = await transfer.change(apex, change);
  return outcome === "done" || isSaved;
}
