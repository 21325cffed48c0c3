// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the gdnsd resources with addresses to stages: those of multifo, weighted, simplefo,
 * static and null. The endpoints of a stage serve together; the next stage is used when it is down.
 *
 * Settings are inherited: an address family inherits from its resource, and a resource from its
 * plugin. So they are looked up in a list of scopes, the innermost first.
 */
import { addressText } from "../../../base/common/address.ts";
import { parseAddress } from "../../../steering/geo/prefix.ts";
import { type Draft, ImportError, note, type Place } from "../draft.ts";
import type { GdnsdMap } from "./maps.ts";
import type { WatchOf } from "./probes.ts";
import { flagOf, type Hash, integerOf, type List, textOf, textsOf, type Value } from "./text.ts";

/** An address, one of each family, or a name. */
export interface Member {
  readonly id: string;
  readonly v4?: string;
  readonly v6?: string;
  readonly target?: string;
  readonly weight: number;
  /** It is used only if nothing else is left. */
  readonly down: boolean;
  /** Its datacenter, if the stage has several. */
  readonly place?: string;
}

/** `all` members are in an answer, `one` by its weight, or `each` with its own probability. */
export type Choice = "all" | "one" | "each";

export interface Stage {
  /** The datacenter where it stands; null if there is none. */
  readonly place: string | null;
  /** What its pool is called after. */
  readonly name: string;
  readonly members: readonly Member[];
  readonly probes: readonly string[];
  /** gdnsd's TTL while all is well is no longer than this. */
  readonly ttlSecs: number;
  readonly choice: Choice;
  /** With a smaller part of it up the next stage serves. */
  readonly minUpRatio?: number;
  /** The resource of metafo or geoip that a datacenter refers to, if it comes from one. */
  readonly from?: Inner;
}

/** A resource that another one refers to. */
export interface Inner {
  /** `plugin!resource`. */
  readonly source: string;
  /** Its own stages, by row of its map. */
  readonly lines: Lines;
}

/** The stages of a resource in failover order, for each row of its map. */
export interface Lines {
  /** Null: the same for everybody. */
  readonly map: GdnsdMap | null;
  /** By row of the map; with `default` alone if there is no map. */
  readonly rows: ReadonlyMap<string, readonly Stage[]>;
  /** Both address families come from one datacenter. */
  readonly together: boolean;
  /** The nearest datacenter is left out. */
  readonly skip?: true;
  /** Where the resource is written. */
  readonly at: Place;
}

export interface SetContext {
  readonly draft: Draft;
  readonly watchOf: WatchOf;
}

/** A resource as it is written, and what it inherits from. */
export interface SetSource {
  readonly plugin: string;
  readonly name: string;
  readonly place: string | null;
  readonly value: Value;
  /** The innermost first. */
  readonly scopes: readonly Hash[];
}

export const SET_PLUGINS: ReadonlySet<string> = new Set([
  "multifo",
  "weighted",
  "simplefo",
  "static",
  "null",
]);

/** Addresses that lead nowhere, as gdnsd's plugin null has them. */
export const NOBODY = {
  name: "no-address",
  members: [{ id: "none", v4: "0.0.0.0", v6: "::", weight: 1, down: false }],
  choice: "all",
} as const;

/** Keys that are settings and not labels of addresses. */
const SETTINGS: ReadonlySet<string> = new Set([
  "service_types",
  "up_thresh",
  "ignore_health",
  "multi",
  "plugin",
  "addrs_v4",
  "addrs_v6",
]);

/** The stages of a resource, in failover order. */
export function stagesOf(context: SetContext, source: SetSource): readonly Stage[] {
  const { plugin, name, place, value } = source;
  const base = { place, name, probes: [], ttlSecs: Number.POSITIVE_INFINITY };
  if (plugin === "null") {
    return [{ ...base, ...NOBODY }];
  }
  if (plugin === "static") {
    const member = { ...addressOf(value, textOf(value, name)), id: "1", weight: 1, down: false };
    return [{ ...base, members: [member], choice: "all" }];
  }
  const families = familiesOf(source);
  if (plugin === "simplefo") {
    return ["primary", "secondary"].flatMap((rank) =>
      joined(families.map((family) => rankOf(context, source, family, rank))),
    );
  }
  const stages = families.map((family) => familyStage(context, source, family));
  const all = joined(stages);
  if (all.length < stages.length && stages.some(({ minUpRatio }) => minUpRatio !== undefined)) {
    const text = `gdnsd applies up_thresh of ${name} to each address family`;
    note(context.draft, value.at, `${text}, Azimuth to all addresses together`);
  }
  return all;
}

/** A hash of addresses with the scopes that it inherits from. */
interface Family {
  readonly value: Value;
  readonly scopes: readonly Hash[];
}

function familiesOf({ value, scopes }: SetSource): readonly Family[] {
  if (value.kind !== "hash") return [{ value, scopes }];
  const within = ["addrs_v4", "addrs_v6"].flatMap((key) => value.entries.get(key) ?? []);
  const outer = [value, ...scopes];
  if (within.length === 0) return [{ value, scopes: outer }];
  return within.map((one) => ({
    value: one,
    scopes: one.kind === "hash" ? [one, ...outer] : outer,
  }));
}

const settingOf = (scopes: readonly Hash[], key: string): Value | undefined =>
  scopes.find(({ entries }) => entries.has(key))?.entries.get(key);

function watchOfScopes({ watchOf }: SetContext, { scopes, value }: Family) {
  const types = settingOf(scopes, "service_types");
  return watchOf(
    types === undefined ? ["up"] : textsOf(types, "service_types"),
    types?.at ?? value.at,
  );
}

/** Stages of both families are one if the same probes watch them. */
function joined(stages: readonly Stage[]): readonly Stage[] {
  const [first, second] = stages;
  if (first === undefined || second === undefined) return stages;
  if (first.probes.join() !== second.probes.join() || first.choice !== second.choice) return stages;
  const members = [...first.members];
  for (const member of second.members) {
    const at = members.findIndex(({ id }) => id === member.id);
    const twin = members[at];
    if (twin === undefined) members.push(member);
    else if (twin.weight === member.weight && twin.down === member.down) {
      members[at] = { ...twin, ...member };
    } else members.push({ ...member, id: `${member.id}-v6` });
  }
  return [{ ...first, members, ttlSecs: Math.min(first.ttlSecs, second.ttlSecs) }];
}

function rankOf(context: SetContext, source: SetSource, family: Family, rank: string): Stage {
  const { place, name } = source;
  const { value } = family;
  const address = value.kind === "hash" ? value.entries.get(rank) : undefined;
  if (address === undefined) throw new ImportError(value.at, `simplefo: ${name} has no ${rank}`);
  const { probes, down, ttlSecs } = watchOfScopes(context, family);
  const member = { ...addressOf(address, textOf(address, rank)), id: rank, weight: 1, down };
  return { place, name: `${name}-${rank}`, members: [member], probes, ttlSecs, choice: "all" };
}

/** A set of multifo or weighted in one address family, or of names. */
function familyStage(context: SetContext, source: SetSource, family: Family): Stage {
  const { plugin, name, place } = source;
  const { probes, down, ttlSecs } = watchOfScopes(context, family);
  const isWeighted = plugin === "weighted";
  const written = isWeighted ? weighted(context, source, family) : addresses(family, name);
  if (written.members.length === 0)
    throw new ImportError(family.value.at, `${name} has no address`);
  if (new Set(written.members.map((one) => one.target === undefined)).size > 1) {
    throw new ImportError(family.value.at, `${name} mixes addresses and CNAME targets`);
  }
  const members = written.members.map((member) => ({ ...member, down }));
  const stage = { place, name, members, probes, ttlSecs, choice: written.choice };
  if (probes.length === 0) return stage;
  const minUpRatio = minUpRatioOf(context.draft, plugin, family, members);
  return minUpRatio === undefined ? stage : { ...stage, minUpRatio };
}

type Written = Omit<Member, "down">;

function addresses({ value }: Family, name: string): { members: Written[]; choice: Choice } {
  const rows: readonly (readonly [string, Value])[] =
    value.kind === "hash"
      ? [...value.entries].filter(([key]) => !SETTINGS.has(key))
      : (value.kind === "array" ? value.items : [value]).map((item, i) => [`${i + 1}`, item]);
  const members = rows.map(([id, item]) => ({
    ...addressOf(item, textOf(item, `${name}: ${id}`)),
    id,
    weight: 1,
  }));
  return { members, choice: "all" };
}

function weighted(
  { draft }: SetContext,
  { name }: SetSource,
  { value, scopes }: Family,
): { members: Written[]; choice: Choice } {
  if (value.kind !== "hash") throw new ImportError(value.at, `weighted: ${name} must be a hash`);
  const rows = [...value.entries].filter(([key]) => !SETTINGS.has(key));
  const groups = rows.filter(([, row]) => row.kind === "hash");
  const members = rows.flatMap(([id, row]) => {
    if (row.kind === "array") return [weightedMember(id, row)];
    if (row.kind !== "hash") throw new ImportError(row.at, `${id} must be [ address, weight ]`);
    return [...row.entries].map(([inner, one]) => {
      if (one.kind === "array") return weightedMember(`${id}-${inner}`, one);
      throw new ImportError(one.at, `${inner} must be [ address, weight ]`);
    });
  });
  const multi = flagOf(settingOf(scopes, "multi"), "multi");
  if (groups.length > 1) {
    const text = `the groups of ${name} are not mapped: each answer has one address, chosen from all groups`;
    note(draft, value.at, text);
  }
  // One group: its members are chosen as the groups are not.
  const each = groups.length === 0 ? multi : groups.length === 1 && !multi;
  return {
    members,
    choice: each && members.every((one) => one.target === undefined) ? "each" : "one",
  };
}

function weightedMember(id: string, { at, items }: List): Written {
  const [address, weight] = items;
  if (address === undefined || weight === undefined || items.length > 2) {
    throw new ImportError(at, `${id} must be [ address, weight ]`);
  }
  const share = integerOf(weight, `the weight of ${id}`, [1, 1_048_575], 0);
  return { ...addressOf(address, textOf(address, id)), id, weight: share };
}

/** An address, or a name with its final dot. */
export function addressOf({ at }: Value, text: string): Pick<Member, "v4" | "v6" | "target"> {
  const address = parseAddress(text);
  if (address !== null) {
    const printed = addressText(address.octets);
    return address.family === 4 ? { v4: printed } : { v6: printed };
  }
  if (/^[^\s%!/]+\.$/.test(text)) return { target: text.toLowerCase() };
  const wanted = "neither an address nor a name with a final dot";
  throw new ImportError(at, `${JSON.stringify(text)} is ${wanted}`);
}

/**
 * The part of a set that has to be up, else the next datacenter serves; undefined if one address is
 * enough.
 */
function minUpRatioOf(
  draft: Draft,
  plugin: string,
  { scopes }: Family,
  members: readonly Member[],
): number | undefined {
  const ignored = settingOf(scopes, "ignore_health");
  if (flagOf(ignored, "ignore_health")) {
    note(draft, ignored!.at, "ignore_health is not mapped: only healthy addresses are in answers");
  }
  const written = settingOf(scopes, "up_thresh");
  const threshold = written === undefined ? 0.5 : Number(textOf(written, "up_thresh"));
  if (!(threshold > 0 && threshold <= 1)) {
    throw new ImportError(written!.at, "up_thresh must be a number above 0 and up to 1");
  }
  const weights = members.map(({ weight }) => (plugin === "weighted" ? weight : 1));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  return Math.ceil(threshold * total) <= Math.min(...weights) ? undefined : threshold;
}
