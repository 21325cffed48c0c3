// SPDX-License-Identifier: Apache-2.0
/**
 * Derives from the configuration what the transfer thread needs: keys with their secrets, other
 * servers (remotes), the access rules of each zone, and flattened records. Those are the plain
 * records that replace steered names in a transfer to a secondary that cannot steer. `orders` has
 * the states that operators have forced on endpoints, pools and POPs, such as drains. Flattened
 * records follow them.
 */

import { aliasOf, isHidden } from "../../base/common/alias-id.ts";
import { differences, mapValues } from "../../base/common/packed-map.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { createFilter, withChanges } from "../../base/common/sorted-list.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import type {
  AliasRecords,
  TransferWanted,
  WantedKey,
  WantedZone,
} from "../../runtime/dataplane/transfer-wanted.ts";
import type { Flattened } from "../../serving/transfer/hints.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { replacesSignatures } from "../../steering/resource/signing.ts";
import { toPackedNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Policy, Zone } from "../../steering/resource/types.ts";
import {
  type Choice,
  createFlattenedChoice,
  isFlattened,
  listFlattenedRdatas,
} from "../../steering/rules/flatten.ts";
import { listOrders, type Orders } from "../../steering/rules/orders.ts";

/** Builds the whole description. `keys` are the state's keys with their secrets, from the keyring. */
export function buildTransferWanted(
  state: DesiredState,
  keys: readonly WantedKey[],
  resolvers: readonly string[] = [],
  orders = listOrders(state.pops),
): TransferWanted {
  const zones = describeZones(state, orders, state.zones);
  const absentKeys = listAbsentKeys(state, keys);
  return {
    keys,
    remotes: state.remotes,
    zones,
    ...(absentKeys.length > 0 && { absentKeys }),
    ...(resolvers.length > 0 && { resolvers }),
  };
}

/** The keys that have a secret file, but whose secret the keyring lacks. */
function listAbsentKeys(state: DesiredState, keys: readonly WantedKey[]) {
  const present = new Set(keys.map(({ id }) => id));
  return state.keys
    .filter(({ id, secretFile }) => secretFile !== "" && !present.has(id))
    .map(({ id, name }) => ({ id, name }));
}

const NOT_FLATTENED: WantedZone["flattened"] = [];

export function describeZones(
  state: DesiredState,
  orders: Orders,
  zones: Iterable<Zone>,
): readonly WantedZone[] {
  let policies: ReadonlyMap<string, Policy> | null = null;
  const choices = new Map<string, Choice>();
  // A "choice" has the endpoints and the TTL that transfers send for a policy. It is made once for
  // each policy.
  const choiceFor = (id: string): Choice => {
    policies ??= new Map(state.policies.map((policy) => [policy.id, policy]));
    const choice =
      choices.get(id) ?? createFlattenedChoice({ pools: state.pools, orders }, policies, id);
    choices.set(id, choice);
    return choice;
  };

  return Array.from(zones, (zone) => ({
    apex: zone.apex,
    file: zone.file,
    transfer: zone.transfer,
    steered: zone.steered.length > 0,
    ...(zone.steered.length > 0 ? { steeredNames: zone.steered } : {}),
    ...(zone.strict === true ? { strict: true } : {}),
    ...(replacesSignatures(zone) && { dropsSignatures: true as const }),
    ...(zone.isFromStore === true ? { isFromStore: true } : {}),
    ...(zone.forward === undefined ? {} : { forward: zone.forward }),
    flattened: isFlattened(zone) ? flattenSteeredNames(zone, choiceFor) : NOT_FLATTENED,
  }));
}

/** The inputs and the result of the last call. */
interface LastWanted {
  readonly state: DesiredState;
  readonly orders: Orders;
  readonly wanted: TransferWanted;
}

/**
 * Returns an incremental `buildTransferWanted`. Its result is the same object as long as state and keys are
 * the same, so callers can compare by identity.
 */
export function createTransferWantedCache(): typeof buildTransferWanted {
  let before: LastWanted | null = null;
  const filterFlattened = createFilter(apexOf, isFlattened);
  return (state, keys, resolvers = [], orders = listOrders(state.pops)) => {
    const flattenedZones = filterFlattened(state.zones);
    const hasSameKeysAndResolvers =
      sameValue(before?.wanted.keys, keys) &&
      sameValue(before?.wanted.absentKeys ?? [], listAbsentKeys(state, keys)) &&
      sameValue(before?.wanted.resolvers ?? [], resolvers);
    const updated =
      before !== null && hasSameKeysAndResolvers
        ? updateWanted(before, state, orders, flattenedZones)
        : null;
    let wanted = updated ?? buildTransferWanted(state, keys, resolvers, orders);

    const aliases = listTransferredAliases(state, orders);
    if (aliases !== (wanted.aliases ?? NO_ALIASES)) wanted = { ...wanted, aliases };
    before = { state, orders, wanted };
    return wanted;
  };
}

const NO_ALIASES: AliasRecords = new Map();
const aliasRecordsCache = new WeakMap<
  object,
  Pick<DesiredState, "pools"> & { orders: Orders; records: AliasRecords }
>();

/**
 * The addresses that transfers carry for each hidden ALIAS policy. Returns the same object for the
 * same pools, policies and orders.
 */
export function listTransferredAliases(state: DesiredState, orders: Orders): AliasRecords {
  const { pools, policies } = state;
  // Hidden policies come last, so the last one shows whether there are any.
  if (!isHidden(policies.at(-1)?.id ?? "")) return NO_ALIASES;

  const cached = aliasRecordsCache.get(policies);
  if (cached?.pools === pools && cached.orders === orders) return cached.records;

  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  const records = new Map<string, { ttl: number; addresses: string[] }>();
  for (const { id } of policies) {
    const type = aliasOf(id)?.type;
    if (type === undefined) continue;

    const { listSent, ttlSecs: ttl } = createFlattenedChoice({ pools, orders }, byId, id);
    const endpoints = listSent(type);
    const addresses = new Set(endpoints.flatMap(({ v4, v6 }) => (type === "A" ? v4 : v6) ?? []));
    if (addresses.size > 0) records.set(id, { ttl, addresses: [...addresses].sort() });
  }

  aliasRecordsCache.set(policies, { pools, orders, records });
  return records;
}

/** Updates the last result, and keeps the zones that the change does not concern. Null if the remotes have changed. */
function updateWanted(
  { state: before, orders: earlierOrders, wanted }: LastWanted,
  state: DesiredState,
  orders: Orders,
  allFlattened: ReadonlyMap<string, Zone>,
): TransferWanted | null {
  if (!sameValue(before.remotes, state.remotes)) return null;

  const { removed, put } = diffZones(before, state);
  const isSameSteering = before.policies === state.policies && before.pools === state.pools;
  // Other pools, policies or forced states may change the records of every flattened zone.
  const flattened = isSameSteering && orders === earlierOrders ? [] : allFlattened.values();
  const fresh = describeZones(state, orders, [...put, ...flattened]);
  const zones = withChanges(wanted.zones, { removed, put: fresh }, apexOf);
  return zones === wanted.zones ? wanted : { ...wanted, zones };
}

/** This filter is incremental: it examines only the zones that differ from its last list. */
const flattenedOf = createFilter(apexOf, isFlattened);

/** The zones whose flattened records differ between the two states. */
export function listReflattenedZones(before: DesiredState, after: DesiredState): readonly string[] {
  const old = flattenByApex(before);
  const current = flattenByApex(after);

  const apexes = new Set([...old.keys(), ...current.keys()]);
  // A differing name counts only if it has records on one side.
  return [...apexes].filter((apex) =>
    differences(old.get(apex) ?? [], current.get(apex) ?? []).some(
      ([_name, oldRecords, newRecords]) => oldRecords?.length || newRecords?.length,
    ),
  );
}

function flattenByApex(state: DesiredState) {
  const zones = describeZones(state, listOrders(state.pops), flattenedOf(state.zones).values());
  return new Map(zones.map(({ apex, flattened }) => [apex, flattened]));
}

/**
 * Lists, for a warning, the zones whose flattened records change while this server is a secondary that passes them on. It
 * cannot raise their serial, so its own secondaries keep the old records until the primary does.
 */
export function listZonesStaleAtSecondaries(before: DesiredState, after: DesiredState): string[] {
  const isPassedOn = (zone: Zone | undefined): boolean =>
    zone !== undefined && !isPrimary(zone) && zone.transfer.allowTransfer.length > 0;
  return listReflattenedZones(before, after).filter((apex) =>
    [before, after].every((state) => isPassedOn(findZoneByApex(state, apex))),
  );
}

/** For each steered name: the plain RRsets that a transfer sends in its place. */
function flattenSteeredNames(zone: Zone, choiceFor: (policy: string) => Choice): Flattened {
  return mapValues(toPackedNames(zone.steered), (steering) =>
    steering.flatMap(({ types, policy }) => {
      const { listSent, ttlSecs: ttl } = choiceFor(policy);
      return types.flatMap((type) => {
        const rdatas = listFlattenedRdatas(type, listSent(type));
        return rdatas.length === 0 ? [] : [{ type: typeNumber(type), ttl, rdatas }];
      });
    }),
  );
}
