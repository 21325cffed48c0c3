// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the addition, replacement or removal of a machine into changes of endpoints and POPs. A
 * machine is identified by its IP address, and may be an endpoint in several pools. Nothing is
 * committed here; machine-change.ts does that.
 *
 * Invariant
 *   no-inherited-drain   A new machine gets a new id, and not the `drain` of the old one. The forced state of the
 *                        old id stays, so an undo brings the old machine back drained.
 */
import { normaliseAddress } from "../../base/common/address.ts";
import { firstLines } from "../../base/common/list-text.ts";
import { computeResourceEtag, type Readable } from "../../reconciler/resources/read.ts";
import {
  type Refusal,
  type Refused,
  type ResourceChange,
  refused,
} from "../../reconciler/resources/types.ts";
import type { PlacedAddress } from "../../state/documents/schema-steered-name.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import { fullId, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { readWrittenEndpoints } from "../../steering/resource/overlay/view.ts";
import type { Written } from "../../steering/resource/written.ts";
import type { Gazetteer } from "./gazetteer.ts";
import type { Addition, Replacement } from "./machine-documents.ts";
import { createEndpointNamer, keyForAddress, type Placement, placeAddresses } from "./places.ts";
import { findPool, indexAddresses, listWrittenAddresses } from "./pools.ts";

export interface PlanContext {
  /** The resources as they are served (`view`), and as the files define them (`files`). */
  readonly served: Readable;
  readonly gazetteer: Gazetteer;
  /** Whether the endpoint `pool/id` has a drain or another forced state. */
  readonly isForced: (endpoint: string) => boolean;
  /** Lists the ids of all endpoints with this address, including discovered ones. */
  readonly findEndpointsAt: (address: string) => readonly string[];
}

export interface MachinePlan {
  readonly changes: readonly ResourceChange[];
  readonly addresses: readonly PlacedAddress[];
  readonly warnings: readonly string[];
}

/** An endpoint of the old machine, as it is written. `parent` is its pool. */
interface OldEndpoint extends ResourceKey {
  readonly value: Written;
}

const WARNINGS_MAX = 10;
const FAMILY_WORDS = { v4: "IPv4", v6: "IPv6" } as const;

export function planAddition(context: PlanContext, request: Addition): MachinePlan | Refused {
  const pool = findPool(context.served, request.pool.trim());
  if (typeof pool !== "string") return pool;

  const placed = assignPops(context, request.addresses);
  if ("refusal" in placed) return placed;
  const duplicate = refuseDuplicateAddress(context, pool, placed.addresses, []);
  if (duplicate !== null) return duplicate;

  const addEndpoint = createEndpointAdder(context, pool);
  const added = placed.addresses.map(({ address, pop }) =>
    addEndpoint({ pop, [keyForAddress(address)]: address }),
  );
  return { changes: [...added, ...addPops(placed)], addresses: placed.addresses, warnings: [] };
}

export function planRemoval(context: PlanContext, address: string): MachinePlan | Refused {
  const old = findOldEndpoints(context, address);
  if ("refusal" in old) return old;

  const lines = [...warnOfRemaining(context, address, old), ...warnOfLeftStates(context, old)];
  const warnings = firstLines(lines, WARNINGS_MAX);
  return { changes: old.map(deleteEndpoint), addresses: [], warnings };
}

export function planReplacement(
  context: PlanContext,
  address: string,
  request: Replacement,
): MachinePlan | Refused {
  const old = findOldEndpoints(context, address);
  if ("refusal" in old) return old;

  // The first two distinct places that are given. Without any, the new machine stays at the old
  // POP.
  const [newPlace, secondPlace] = new Set(
    request.addresses.flatMap(({ place }) => place?.trim() || []),
  );
  if (secondPlace !== undefined)
    return refuseField(
      400,
      "addresses",
      "The addresses have different places, but a machine has only one: give the place once.",
    );

  const withPlace = request.addresses.map((row) => ({
    ...row,
    place: newPlace ?? String(old[0]!.value["pop"]),
  }));
  const placed = assignPops(context, withPlace);
  if ("refusal" in placed) return placed;
  const mismatch = refuseFamilyMismatch(normaliseAddress(address)!, old, placed.addresses);
  if (mismatch !== null) return mismatch;

  const newPop = newPlace === undefined ? null : placed.addresses[0]!.pop;
  const added: ResourceChange[] = [];
  for (const [pool, oldInPool] of Map.groupBy(old, ({ parent }) => parent)) {
    const duplicate = refuseDuplicateAddress(context, pool, placed.addresses, oldInPool);
    if (duplicate !== null) return duplicate;

    const addEndpoint = createEndpointAdder(context, pool);
    for (const { value } of oldInPool)
      added.push(addEndpoint(copyToNewMachine(value, placed.addresses, newPop)));
  }

  const warnings = [
    ...warnOfRemaining(context, address, old),
    ...added.flatMap(warnOfKeptKeys),
    ...warnOfLeftStates(context, old),
  ];
  return {
    changes: [...added, ...old.map(deleteEndpoint), ...addPops(placed)],
    addresses: placed.addresses,
    warnings: firstLines(warnings, WARNINGS_MAX),
  };
}

function refuseField(status: Refusal["status"], field: string, detail: string): Refused {
  return refused(status, detail, [{ field, detail }]);
}

function assignPops({ served, gazetteer }: PlanContext, addresses: Addition["addresses"]) {
  const placed = placeAddresses(addresses, served.view.sections, gazetteer);
  const { errors } = placed;
  return errors.length === 0 ? placed : refused(400, errors[0]!.detail, errors);
}

function findOldEndpoints({ served }: PlanContext, text: string): OldEndpoint[] | Refused {
  const address = normaliseAddress(text);
  if (address === null) {
    const detail = `${JSON.stringify(text)} is not an IP address: write one such as 192.0.2.1.`;
    return refuseField(400, "address", detail);
  }

  const endpoints = [...served.view.sections.pools].flatMap(([parent, pool]) =>
    [...readWrittenEndpoints(pool)]
      .filter(([, value]) => listWrittenAddresses(value).includes(address))
      .map(
        ([id, value]): OldEndpoint => ({ kind: "endpoints", parent, id, value: value as Written }),
      ),
  );
  if (endpoints.length > 0)
    return endpoints.sort((a, b) => compareByCodeUnits(fullId(a), fullId(b)));

  const detail = `No endpoint is configured with the address ${address}. If it comes from a source or a host name, change it there.`;
  return refuseField(404, "address", detail);
}

/**
 * Refuses new addresses whose families do not match the old endpoints. No endpoint may keep an old
 * address unnoticed, and no new address may be dropped.
 */
function refuseFamilyMismatch(
  oldAddress: string,
  old: readonly OldEndpoint[],
  addresses: readonly PlacedAddress[],
): Refused | null {
  const keys = addresses.map(({ address }) => keyForAddress(address));
  for (const [i, key] of keys.entries()) {
    const refuse = (detail: string) => refuseField(422, `addresses.${i}.address`, detail);
    const family = FAMILY_WORDS[key];
    if (addresses[i]!.address === oldAddress)
      return refuse(`${oldAddress} is the old address: give that of the new machine.`);
    if (keys.indexOf(key) < i) return refuse(`Give only one ${family} address.`);
    if (!old.some(({ value }) => key in value))
      return refuse(
        `No endpoint with ${oldAddress} has an ${family} address: add or replace that address in a separate step.`,
      );
  }

  for (const key of ["v4", "v6"] as const) {
    const lacking = keys.includes(key) ? undefined : old.find(({ value }) => key in value);
    if (lacking === undefined) continue;

    const detail = `${fullId(lacking)} also has the address ${lacking.value[key]}: give a new ${FAMILY_WORDS[key]} address too, or repeat the old one to keep it.`;
    return refuseField(422, "addresses", detail);
  }
  return null;
}

/**
 * Refuses an address that the pool has already, since a second endpoint would double its share of
 * the clients.
 */
function refuseDuplicateAddress(
  { served }: PlanContext,
  pool: string,
  addresses: readonly PlacedAddress[],
  replaced: readonly OldEndpoint[],
): Refused | null {
  const ids = indexAddresses(served.view.sections.pools.get(pool));
  for (const [i, { address }] of addresses.entries()) {
    const id = ids.get(address);
    if (id === undefined || replaced.some((endpoint) => endpoint.id === id)) continue;

    const detail = `The endpoint ${pool}/${id} has ${address} already: give another address.`;
    return refuseField(422, `addresses.${i}.address`, detail);
  }
  return null;
}

function copyToNewMachine(
  old: Written,
  addresses: readonly PlacedAddress[],
  pop: string | null,
): Written {
  const { drain: _, ...value } = old as Record<string, unknown>;
  const probed = normaliseAddress(String(old["probeAddress"]));
  for (const { address } of addresses) {
    const key = keyForAddress(address);
    if (!(key in old)) continue;

    value[key] = address;
    // A `probeAddress` that was the endpoint's own address follows it.
    if (probed === normaliseAddress(String(old[key]))) value["probeAddress"] = address;
  }
  return pop === null ? value : { ...value, pop };
}

function createEndpointAdder({ served, isForced }: PlanContext, pool: string) {
  // An id from the files is not reused even if the API has deleted it, since a reset must find the
  // files' endpoint.
  const known = [served.view, served.files].map(({ sections }) =>
    readWrittenEndpoints(sections.pools.get(pool)),
  );
  const nameEndpoint = createEndpointNamer(
    (id) => known.some((ids) => ids.has(id)) || isForced(`${pool}/${id}`),
  );
  return (value: Written): ResourceChange => {
    const id = nameEndpoint(String(value["pop"]));
    // `ifNoneMatch: "*"` refuses the change if the id exists by then.
    return { kind: "endpoints", parent: pool, id, value, ifNoneMatch: "*" };
  };
}

/** A null value deletes. `ifMatch` refuses the change if the endpoint was edited meanwhile. */
function deleteEndpoint({ value, ...key }: OldEndpoint): ResourceChange {
  return { ...key, value: null, ifMatch: computeResourceEtag(value) };
}

function addPops({ pops }: Placement): ResourceChange[] {
  return Array.from(pops, ([id, value]) => {
    return { kind: "pops", parent: "", id, value, ifNoneMatch: "*" };
  });
}

/**
 * Warns of copied keys that may still refer to the old machine: `records`, and a `probeAddress`
 * other than the endpoint's own address.
 */
function warnOfKeptKeys(added: ResourceChange): string[] {
  const value = added.value as Written;
  const isProbedItself = listWrittenAddresses(value).includes(String(value["probeAddress"]));
  return ["records", ...(isProbedItself ? [] : ["probeAddress"])]
    .filter((key) => key in value)
    .map((key) => `the endpoint ${fullId(added)} keeps \`${key}\` of the old machine: check it`);
}

function warnOfLeftStates({ isForced }: PlanContext, old: readonly OldEndpoint[]): string[] {
  return old
    .map(fullId)
    .filter((id) => isForced(id))
    .map(
      (id) =>
        `the drain or forced state of ${id} is kept in case you undo this change; \`azimuth force auto ${id}\` ends it`,
    );
}

function warnOfRemaining(
  { findEndpointsAt }: PlanContext,
  address: string,
  old: readonly OldEndpoint[],
): string[] {
  const written = new Set(old.map(fullId));
  return findEndpointsAt(normaliseAddress(address)!)
    .filter((id) => !written.has(id))
    .map(
      (id) =>
        `the endpoint ${id} keeps ${address}, which it gets from a source or a host name: change it there`,
    );
}
