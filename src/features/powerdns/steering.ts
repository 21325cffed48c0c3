// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the dynamic records of a request into changes of the steering resources. The record as it was
 * sent is a note on its steered name.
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
import { namesAt, packedNames, withNames } from "../../steering/resource/steered-names.ts";
import type { SteeredNames, Steering } from "../../steering/resource/types.ts";
import type { DynamicRecord } from "../../steering/translate/octodns/dynamic.ts";
import {
  dynamicRows,
  POP_ROW,
  policyIdOf,
  type Surroundings,
} from "../../steering/translate/octodns/dynamic-rows.ts";
import { SharedMaps } from "../../steering/translate/octodns/shared-maps.ts";

export interface SentDynamic {
  readonly name: string;
  readonly ttl: number;
  readonly content: string;
}

export const steeredIn = ({ loop }: Host, apex: string): SteeredNames =>
  loop.core.zones.get(apex)?.zone.steered ?? [];

export async function sentDynamics(host: Host, apex: string): Promise<readonly SentDynamic[]> {
  const resources = host.services.get(resourceService);
  const keys = dynamicOwners(host, apex).map(
    (id) => ({ kind: "names", parent: apex, id }) as const,
  );
  const names = await Promise.all(keys.map((key) => resources.read(key)));
  return names.flatMap((one) =>
    one?.note === undefined || valueAt(one.value, ["policy"]) !== policyIdOf(apex, one.id)
      ? []
      : [{ name: one.id, ...(JSON.parse(one.note) as Omit<SentDynamic, "name">) }],
  );
}

/** S1. Such a policy is named after one owner, so the many names of an operator's policy are skipped. */
function dynamicOwners(host: Host, apex: string): readonly string[] {
  return groupKeys(packedNames(steeredIn(host, apex)), ALIKE_MAX)
    .flatMap(({ value: steering, keys: owners }) =>
      owners.filter((owner) => steering.at(-1)!.policy === policyIdOf(apex, owner)),
    )
    .sort();
}

/** Names with one policy that are searched for the one that it is named after. */
const ALIKE_MAX = 1000;

export interface SteeringPlan {
  readonly changes: readonly ResourceChange[];
  /** The steered names of the zone after them. */
  readonly steered: SteeredNames;
  /** What the changes add to the answers or take out of them. */
  readonly targets: readonly { readonly owner: Uint8Array; readonly type: number }[];
}

export async function planSteering(
  host: Host,
  apex: string,
  edits: readonly Edit[],
  isLimited = false,
): Promise<SteeringPlan> {
  const dynamics = edits.filter(({ type, records }) => type === LUA && records !== null);
  if (dynamics.length === 0) return { changes: [], steered: steeredIn(host, apex), targets: [] };
  const resources = host.services.get(resourceService);
  const served = steeredIn(host, apex);
  const steered = new Map<string, Steering>();
  const surroundings = { ...(await surroundingsOf(resources)), isLimited };
  const ownAddresses = isLimited && surroundings.hasProbe ? listInterfaceAddresses() : null;
  const maps = SharedMaps.ofResources(
    await resources.list("maps"),
    await resources.list("policies"),
  );
  const changes = new Map<string, ResourceChange>();
  const put = (kind: ResourceChange["kind"], id: string, value: object | null): void =>
    void changes.set(`${kind} ${id}`, { kind, parent: "", id, value, ifExists: value === null });
  const targets: SteeringPlan["targets"][number][] = [];
  for (const { owner, records, isDeleted } of dynamics) {
    const name = nameToText(owner);
    const id = policyIdOf(apex, name);
    const { dynamic, ttl, contents } = records!;
    const before = (steered.get(name) ?? namesAt(served, name)).at(-1);
    const key = { kind: "names", parent: apex, id: name } as const;
    if (before !== undefined && before.policy !== id) {
      if (dynamic === undefined) continue;
      throw new Refusal(`${name} is answered by the policy ${before.policy}`);
    }
    if (before !== undefined) {
      if (dynamic !== undefined && !isDeleted && !before.types.includes(dynamic.type)) {
        throw new Refusal(`${name} has a dynamic ${before.types[0]} record, and can have no other`);
      }
      targets.push(...before.types.map((type) => ({ owner, type: typeNumber(type) })));
      put("policies", id, null);
      maps.remove(id);
      changes.set(`names ${name}`, { ...key, value: null });
      steered.set(name, []);
    }
    if (before === undefined && dynamic === undefined) continue;
    // It may also be left from a zone of this name that was deleted by other means.
    const old = await resources.read({ kind: "policies", parent: "", id });
    for (const pool of poolsOf(old)) if (pool.startsWith(`${id}.`)) put("pools", pool, null);
    if (dynamic === undefined) continue;
    if (ownAddresses !== null) refuseOwnAddresses(name, dynamic, ownAddresses);
    const rows = dynamicRows(id, dynamic, ttl, surroundings);
    if (typeof rows === "string") throw new Refusal(`${name}: ${rows}`);
    for (const pool of rows.pools) put("pools", ...pool);
    maps.put(...rows.policy, rows.map);
    changes.delete(`policies ${id}`);
    const value = { policy: id, types: [dynamic.type] };
    const note = JSON.stringify({ ttl, content: contents[0] });
    changes.set(`names ${name}`, { ...key, value, note });
    steered.set(name, [value]);
    targets.push({ owner, type: typeNumber(dynamic.type) });
  }

  const changed = maps.finish();
  for (const map of changed.maps) put("maps", ...map);
  for (const policy of changed.policies) put("policies", ...policy);

  const all = [...changes.values()];
  const shared = all.length === 0 ? [] : await sharedChanges(resources, all);
  return { changes: [...all, ...shared], steered: withNames(served, steered), targets };
}

/** Host names, and the addresses of other servers, are left to each prober. */
function refuseOwnAddresses(
  name: string,
  { pools }: DynamicRecord,
  own: ReadonlySet<string>,
): void {
  for (const { value } of [...pools.values()].flat()) {
    const kind = findOwnKind(value, own);
    if (kind === null) continue;
    throw new Refusal(
      `${name}: ${value} is ${kind}, so probing it needs a token that is not limited by \`rights\``,
    );
  }
}

/** The pools and policies of a zone's dynamic records go with it, unless something else has come to use them. */
export async function rowsOfDeletion(host: Host, apex: string): Promise<OtherRows> {
  const nothing = { reads: [], writes: [] };
  const edits = dynamicOwners(host, apex).map((owner) => {
    return { ...DELETION, owner: nameFromText(owner)!, type: LUA };
  });
  const { changes } = await planSteering(host, apex, edits);
  if (changes.length === 0) return nothing;
  const prepared = await host.services.get(resourceService).prepare(changes, { force: true });
  return "refusal" in prepared ? nothing : prepared;
}

function poolsOf(policy: Resource | null): readonly string[] {
  const { match = {}, pool = [], pools = [] } = (policy?.value ?? {}) as WrittenPolicy;
  return [...Object.values(match), pool, pools].flat();
}

interface WrittenPolicy {
  readonly match?: Readonly<Record<string, string | readonly string[]>>;
  readonly pool?: string;
  readonly pools?: readonly string[];
}

/** The operator's best database, or else the one that is included. */
async function surroundingsOf(resources: Resources): Promise<Surroundings> {
  const maps = (await resources.list("maps")).filter(({ source }) => source === "file");
  const fileOf = (key: string) =>
    maps.map(({ value }) => valueAt(value, [key])).find(Boolean) as string;
  const [database, city] = [fileOf("database"), fileOf("city")];
  const probe = await resources.read({ kind: "probes", parent: "", id: OCTODNS });
  return {
    database: database
      ? { database }
      : city
        ? { city }
        : { country: fileOf("country") ?? "default" },
    hasProbe: probe !== null,
  };
}

/** The POP and the maps serve many records. They come with the first one, and go with the last. */
async function sharedChanges(
  resources: Resources,
  changes: readonly ResourceChange[],
): Promise<readonly ResourceChange[]> {
  const after = async (kind: ResourceChange["kind"]) => {
    const rows = new Map((await resources.list(kind)).map(({ id, value }) => [id, value]));
    for (const { id, value } of changes.filter((one) => one.kind === kind)) {
      if (value) rows.set(id, value);
      else rows.delete(id);
    }
    return [...rows.values()];
  };
  const used = new Set((await after("policies")).map((policy) => valueAt(policy, ["map"])));
  const isUnused = ({ id, source }: Resource): boolean =>
    source === "api" && /^octodns-[0-9a-f]{12}$/.test(id) && !used.has(id);
  const added = new Set(changes.map(({ kind, id }) => `${kind} ${id}`));
  const gone = (await resources.list("maps")).filter(isUnused);
  const shared = gone
    .filter(({ id }) => !added.has(`maps ${id}`))
    .map(({ id }): ResourceChange => ({ kind: "maps", parent: "", id, value: null }));
  const key = { kind: "pops", parent: "", id: OCTODNS } as const;
  const pop = await resources.read(key);
  if (changes.some(({ kind, value }) => kind === "pools" && value)) {
    return pop === null ? [...shared, { ...key, value: POP_ROW }] : shared;
  }
  const isNeeded = (await after("pools")).some((pool) =>
    Object.values(valueAt(pool, ["endpoints"]) as object).some(
      (endpoint) => valueAt(endpoint, ["pop"]) === OCTODNS,
    ),
  );
  return isNeeded || pop?.source !== "api" ? shared : [...shared, { ...key, value: null }];
}
