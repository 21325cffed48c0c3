// SPDX-License-Identifier: Apache-2.0
/**
 * Translates the dynamic records of octoDNS into Azimuth's steering. octoDNS sends such a record,
 * which has pools and geographic rules, as a LUA record of PowerDNS. It becomes a steered name with
 * its own policy and pools, and a map that it shares with others. The record as it was sent is kept
 * as a note on the steered name, so that it can be shown again.
 *
 * Invariant
 *   S1  Only a name that has the policy of its own dynamic record is changed. Other steered names
 *       belong to the operator.
 */
import { OCTODNS } from "../../base/common/limited-endpoint.ts";
import { groupKeys } from "../../base/common/packed-map.ts";
import { listInterfaceAddresses } from "../../base/system/interfaces.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { type Resources, resourceService } from "../../reconciler/resources/service.ts";
import type { Resource, ResourceChange } from "../../reconciler/resources/types.ts";
import type { Host, OtherRows } from "../../reconciler/service-host/service.ts";
import { Refusal } from "../../runtime/powerdns/fields.ts";
import { DELETION, type Edit, LUA } from "../../runtime/powerdns/rrsets.ts";
import { findOwnKind } from "../../steering/discovery/addresses.ts";
import { valueAt } from "../../steering/resource/place.ts";
import {
  findSteeredRows,
  toPackedNames,
  withNames,
} from "../../steering/resource/steered-names.ts";
import type { SteeredNames, Steering } from "../../steering/resource/types.ts";
import type { DynamicRecord } from "../../steering/translate/octodns/dynamic.ts";
import {
  buildDynamicPolicyId,
  buildDynamicRows,
  POP_ROW,
  type Surroundings,
} from "../../steering/translate/octodns/dynamic-rows.ts";
import { SharedMaps } from "../../steering/translate/octodns/shared-maps.ts";

/** A dynamic record as the client sent it. */
export interface SentDynamic {
  readonly name: string;
  readonly ttl: number;
  readonly content: string;
}

export const listSteeredNamesOfZone = ({ loop }: Host, apex: string): SteeredNames =>
  loop.core.zones.get(apex)?.zone.steered ?? [];

/** Reads the dynamic records of a zone from the notes on its steered names. */
export async function readSentDynamics(host: Host, apex: string): Promise<readonly SentDynamic[]> {
  const resources = host.services.get(resourceService);
  const keys = listDynamicOwners(host, apex).map(
    (id) => ({ kind: "names", parent: apex, id }) as const,
  );
  const names = await Promise.all(keys.map((key) => resources.read(key)));
  return names.flatMap((resource) =>
    resource?.note === undefined ||
    valueAt(resource.value, ["policy"]) !== buildDynamicPolicyId(apex, resource.id)
      ? []
      : [{ name: resource.id, ...(JSON.parse(resource.note) as Omit<SentDynamic, "name">) }],
  );
}

/**
 * Lists the names of a zone that have a dynamic record: those whose policy is named after them
 * (S1). Only the first ALIKE_MAX names of each policy are searched, because only a policy of the
 * operator has so many.
 */
function listDynamicOwners(host: Host, apex: string): readonly string[] {
  return groupKeys(toPackedNames(listSteeredNamesOfZone(host, apex)), ALIKE_MAX)
    .flatMap(({ value: steering, keys: owners }) =>
      owners.filter((owner) => steering.at(-1)!.policy === buildDynamicPolicyId(apex, owner)),
    )
    .sort();
}

/** The most names with one policy that are searched for the name that the policy is named after. */
const ALIKE_MAX = 1000;

export interface SteeringPlan {
  readonly changes: readonly ResourceChange[];
  /** The steered names of the zone after the changes. */
  readonly steered: SteeredNames;
  /** The names and types that begin or cease to be steered, for the check of rights. */
  readonly targets: readonly { readonly owner: Uint8Array; readonly type: number }[];
}

/**
 * Plans the changes of steering resources for the LUA records among `edits`. `isLimited` means that
 * the caller's token is limited by `rights`.
 */
export async function planSteering(
  host: Host,
  apex: string,
  edits: readonly Edit[],
  isLimited = false,
): Promise<SteeringPlan> {
  const dynamics = edits.filter(({ type, records }) => type === LUA && records !== null);
  if (dynamics.length === 0)
    return { changes: [], steered: listSteeredNamesOfZone(host, apex), targets: [] };

  const resources = host.services.get(resourceService);
  const served = listSteeredNamesOfZone(host, apex);
  const surroundings = { ...(await readSurroundings(resources)), isLimited };
  const ownAddresses = isLimited && surroundings.hasProbe ? listInterfaceAddresses() : null;
  const maps = SharedMaps.ofResources(
    await resources.list("maps"),
    await resources.list("policies"),
  );

  const draft: PlanDraft = { apex, maps, changes: new Map(), changedNames: new Map(), targets: [] };

  for (const edit of dynamics) {
    const name = nameToText(edit.owner);
    const policyId = buildDynamicPolicyId(apex, name);
    // Undefined if the edit deletes the record.
    const { dynamic } = edit.records!;
    // The present steering of the name, with the earlier edits of this request.
    const before = (draft.changedNames.get(name) ?? findSteeredRows(served, name)).at(-1);

    // A name that the operator steers is never changed (S1).
    if (before !== undefined && before.policy !== policyId) {
      if (dynamic === undefined) continue;
      throw new Refusal(`${name} is answered by the policy ${before.policy}`);
    }
    if (before === undefined && dynamic === undefined) continue;
    if (before !== undefined) removeDynamic(draft, { edit, name, policyId }, before);

    // Remove the pools of the old policy. It may also be left from a zone of this name that was
    // deleted by other means.
    const oldPolicy = await resources.read({ kind: "policies", parent: "", id: policyId });
    for (const pool of listPolicyPools(oldPolicy))
      if (pool.startsWith(`${policyId}.`)) putChange(draft, "pools", pool, null);
    if (dynamic === undefined) continue;

    if (ownAddresses !== null) refuseOwnAddresses(name, dynamic, ownAddresses);
    addDynamic(draft, { edit, name, policyId }, dynamic, surroundings);
  }

  const recordChanges = finishChanges(draft);
  const shared =
    recordChanges.length === 0 ? [] : await planSharedChanges(resources, recordChanges);
  return {
    changes: [...recordChanges, ...shared],
    steered: withNames(served, draft.changedNames),
    targets: draft.targets,
  };
}

/** A plan while its edits are added. */
interface PlanDraft {
  readonly apex: string;
  readonly maps: SharedMaps;
  /** By kind and id, so that a later change of a resource replaces an earlier one. */
  readonly changes: Map<string, ResourceChange>;
  /** The new steering of each changed name; empty if it is no longer steered. */
  readonly changedNames: Map<string, Steering>;
  readonly targets: SteeringPlan["targets"][number][];
}

/** An edit of a LUA record, with its owner as text and the id of that name's own policy. */
interface DynamicEdit {
  readonly edit: Edit;
  readonly name: string;
  readonly policyId: string;
}

/** Adds the change of a resource without a parent. A null `value` deletes it, if it exists. */
function putChange(
  { changes }: PlanDraft,
  kind: ResourceChange["kind"],
  id: string,
  value: object | null,
): void {
  changes.set(`${kind} ${id}`, { kind, parent: "", id, value, ifExists: value === null });
}

/** Removes the policy and the steered name of the previous dynamic record. */
function removeDynamic(
  draft: PlanDraft,
  { edit, name, policyId }: DynamicEdit,
  before: Steering[number],
): void {
  const { owner, records, isDeleted } = edit;
  const { dynamic } = records!;
  // The type can change only if the same request deletes the old record first (`isDeleted`).
  if (dynamic !== undefined && !isDeleted && !before.types.includes(dynamic.type)) {
    throw new Refusal(`${name} has a dynamic ${before.types[0]} record, and can have no other`);
  }

  draft.targets.push(...before.types.map((type) => ({ owner, type: typeNumber(type) })));
  putChange(draft, "policies", policyId, null);
  draft.maps.remove(policyId);
  draft.changes.set(`names ${name}`, { kind: "names", parent: draft.apex, id: name, value: null });
  draft.changedNames.set(name, []);
}

/** Adds the pools, the policy and the steered name of a new dynamic record. */
function addDynamic(
  draft: PlanDraft,
  { edit, name, policyId }: DynamicEdit,
  dynamic: DynamicRecord,
  surroundings: Surroundings,
): void {
  const { ttl, contents } = edit.records!;
  const rows = buildDynamicRows(policyId, dynamic, ttl, surroundings);
  // A string is the reason why the record cannot be translated.
  if (typeof rows === "string") throw new Refusal(`${name}: ${rows}`);

  for (const pool of rows.pools) putChange(draft, "pools", ...pool);
  draft.maps.put(...rows.policy, rows.map);
  // Withdraw the deletion that `removeDynamic` has planned. `finishChanges` adds the new policy.
  draft.changes.delete(`policies ${policyId}`);

  const value = { policy: policyId, types: [dynamic.type] };
  const note = JSON.stringify({ ttl, content: contents[0] });
  draft.changes.set(`names ${name}`, { kind: "names", parent: draft.apex, id: name, value, note });
  draft.changedNames.set(name, [value]);
  draft.targets.push({ owner: edit.owner, type: typeNumber(dynamic.type) });
}

/** Adds the changed maps and their policies, and returns all changes. */
function finishChanges(draft: PlanDraft): ResourceChange[] {
  const changed = draft.maps.finish();
  for (const map of changed.maps) putChange(draft, "maps", ...map);
  for (const policy of changed.policies) putChange(draft, "policies", ...policy);
  return [...draft.changes.values()];
}

/**
 * Refuses a record that would make this server probe its own machine or link. Host names, and the
 * addresses of other servers, are checked by each prober.
 */
function refuseOwnAddresses(
  name: string,
  { pools }: DynamicRecord,
  ownAddresses: ReadonlySet<string>,
): void {
  for (const { value } of [...pools.values()].flat()) {
    const kind = findOwnKind(value, ownAddresses);
    if (kind === null) continue;
    throw new Refusal(
      `${name}: ${value} is ${kind}, so probing it needs a token that is not limited by \`rights\``,
    );
  }
}

/**
 * Returns the rows that delete the pools and policies of a zone's dynamic records together with the
 * zone. It returns none if something else has come to use them.
 */
export async function rowsOfDeletion(host: Host, apex: string): Promise<OtherRows> {
  const nothing = { reads: [], writes: [] };
  const edits = listDynamicOwners(host, apex).map((owner) => {
    return { ...DELETION, owner: nameFromText(owner)!, type: LUA };
  });

  const { changes } = await planSteering(host, apex, edits);
  if (changes.length === 0) return nothing;
  const prepared = await host.services.get(resourceService).prepare(changes, { force: true });
  return "refusal" in prepared ? nothing : prepared;
}

/** Lists the ids of the pools that a policy names, in any of its three fields. */
function listPolicyPools(policy: Resource | null): readonly string[] {
  const { match = {}, pool = [], pools = [] } = (policy?.value ?? {}) as WrittenPolicy;
  return [...Object.values(match), pool, pools].flat();
}

interface WrittenPolicy {
  readonly match?: Readonly<Record<string, string | readonly string[]>>;
  readonly pool?: string;
  readonly pools?: readonly string[];
}

/**
 * Finds the geographic database for new maps, and whether the probe `octodns` exists. It takes the
 * operator's best database, or else the included one.
 */
async function readSurroundings(resources: Resources): Promise<Surroundings> {
  const maps = (await resources.list("maps")).filter(({ source }) => source === "file");
  const findFile = (key: string) =>
    maps.map(({ value }) => valueAt(value, [key])).find(Boolean) as string;
  const [database, city] = [findFile("database"), findFile("city")];
  const probe = await resources.read({ kind: "probes", parent: "", id: OCTODNS });

  const hasProbe = probe !== null;
  if (database) return { database: { database }, hasProbe };
  if (city) return { database: { city }, hasProbe };
  return { database: { country: findFile("country") ?? "default" }, hasProbe };
}

/**
 * Plans the changes of the resources that many records share. The POP `octodns` is created with the
 * first record. It and each generated map are deleted with their last user.
 */
async function planSharedChanges(
  resources: Resources,
  changes: readonly ResourceChange[],
): Promise<readonly ResourceChange[]> {
  const listValuesAfter = async (kind: ResourceChange["kind"]) => {
    const rows = new Map((await resources.list(kind)).map(({ id, value }) => [id, value]));
    for (const { id, value } of changes.filter((change) => change.kind === kind)) {
      if (value) rows.set(id, value);
      else rows.delete(id);
    }
    return [...rows.values()];
  };

  const usedMaps = new Set(
    (await listValuesAfter("policies")).map((policy) => valueAt(policy, ["map"])),
  );
  // A generated map has the id `octodns-` and twelve hexadecimal digits.
  const isUnused = ({ id, source }: Resource): boolean =>
    source === "api" && /^octodns-[0-9a-f]{12}$/.test(id) && !usedMaps.has(id);
  const changedKeys = new Set(changes.map(({ kind, id }) => `${kind} ${id}`));
  const unusedMaps = (await resources.list("maps")).filter(isUnused);
  const mapDeletions = unusedMaps
    .filter(({ id }) => !changedKeys.has(`maps ${id}`))
    .map(({ id }): ResourceChange => ({ kind: "maps", parent: "", id, value: null }));

  const popKey = { kind: "pops", parent: "", id: OCTODNS } as const;
  const pop = await resources.read(popKey);
  // If a pool is written, the POP must exist. Otherwise it is deleted if no endpoint uses it and
  // the API has created it.
  if (changes.some(({ kind, value }) => kind === "pools" && value)) {
    return pop === null ? [...mapDeletions, { ...popKey, value: POP_ROW }] : mapDeletions;
  }

  const isPopNeeded = (await listValuesAfter("pools")).some((pool) =>
    Object.values(valueAt(pool, ["endpoints"]) as object).some(
      (endpoint) => valueAt(endpoint, ["pop"]) === OCTODNS,
    ),
  );
  return isPopNeeded || pop?.source !== "api"
    ? mapDeletions
    : [...mapDeletions, { ...popKey, value: null }];
}
