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
import {
  expectFlag,
  expectInteger,
  expectText,
  expectTexts,
  type Hash,
  type List,
  type Value,
} from "./text.ts";

/** An address, one of each family, or a name. */
export interface Member {
  readonly id: string;
  readonly v4?: string;
  readonly v6?: string;
  readonly target?: string;
  readonly weight: number;
  /** Whether it is marked as down, and so is used only if nothing else is left. */
  readonly down: boolean;
  /** Its datacenter, if the stage has several. */
  readonly place?: string;
}

/**
 * How an answer is chosen: `all` members, `one` member by weight, or `each` member with its own
 * probability.
 */
export type Choice = "all" | "one" | "each";

export interface Stage {
  /** The datacenter that it belongs to; null if there is none. */
  readonly place: string | null;
  /** The name from which the id of its pool is made. */
  readonly name: string;
  readonly members: readonly Member[];
  /** The ids of the probes that a member must pass. */
  readonly probes: readonly string[];
  /** The upper limit of gdnsd's TTL while all members are up. */
  readonly ttlSecs: number;
  readonly choice: Choice;
  /** If a smaller part of the members is up, the next stage serves. */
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
  /** Null if all clients get the same stages. */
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
  /** The datacenter for which it is resolved; null if there is none. */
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

/**
 * Converts a resource to its stages, in failover order. null and static give one fixed answer.
 * simplefo has a primary and a secondary address. multifo answers with all healthy addresses, and
 * weighted chooses among them.
 */
export function convertSetToStages(context: SetContext, source: SetSource): readonly Stage[] {
  const { plugin, name, place, value } = source;
  const base = { place, name, probes: [], ttlSecs: Number.POSITIVE_INFINITY };
  if (plugin === "null") {
    return [{ ...base, ...NOBODY }];
  }
  if (plugin === "static") {
    const member = {
      ...parseAddressOrTarget(value, expectText(value, name)),
      id: "1",
      weight: 1,
      down: false,
    };
    return [{ ...base, members: [member], choice: "all" }];
  }

  const families = splitByFamily(source);
  if (plugin === "simplefo") {
    return ["primary", "secondary"].flatMap((rank) =>
      mergeFamilies(families.map((family) => buildSimplefoStage(context, source, family, rank))),
    );
  }

  const stages = families.map((family) => buildFamilyStage(context, source, family));
  const merged = mergeFamilies(stages);
  if (merged.length < stages.length && stages.some(({ minUpRatio }) => minUpRatio !== undefined)) {
    const text = `gdnsd applies up_thresh of ${name} to each address family`;
    note(context.draft, value.at, `${text}, Azimuth to all addresses together`);
  }
  return merged;
}

/** A hash of addresses with the scopes that it inherits from. */
interface Family {
  readonly value: Value;
  readonly scopes: readonly Hash[];
}

/**
 * Returns the parts `addrs_v4` and `addrs_v6` of a resource, or the whole resource if it has
 * neither.
 */
function splitByFamily({ value, scopes }: SetSource): readonly Family[] {
  if (value.kind !== "hash") return [{ value, scopes }];
  const familyValues = ["addrs_v4", "addrs_v6"].flatMap((key) => value.entries.get(key) ?? []);
  const outer = [value, ...scopes];
  if (familyValues.length === 0) return [{ value, scopes: outer }];
  return familyValues.map((familyValue) => ({
    value: familyValue,
    scopes: familyValue.kind === "hash" ? [familyValue, ...outer] : outer,
  }));
}

const findSetting = (scopes: readonly Hash[], key: string): Value | undefined =>
  scopes.find(({ entries }) => entries.has(key))?.entries.get(key);

/**
 * Looks up the family's health checks (`service_types`). `down` in the result means always down.
 */
function findWatch({ watchOf }: SetContext, { scopes, value }: Family) {
  const types = findSetting(scopes, "service_types");
  return watchOf(
    types === undefined ? ["up"] : expectTexts(types, "service_types"),
    types?.at ?? value.at,
  );
}

/**
 * Merges the IPv4 and the IPv6 stage into one, if they have the same probes and the same choice.
 */
function mergeFamilies(stages: readonly Stage[]): readonly Stage[] {
  const [first, second] = stages;
  if (first === undefined || second === undefined) return stages;
  if (first.probes.join() !== second.probes.join() || first.choice !== second.choice) return stages;

  const members = [...first.members];
  // Members with the same label, weight and state become one with both addresses. If only the label
  // is the same, the IPv6 member gets another id.
  for (const member of second.members) {
    const index = members.findIndex(({ id }) => id === member.id);
    const twin = members[index];
    if (twin === undefined) members.push(member);
    else if (twin.weight === member.weight && twin.down === member.down) {
      members[index] = { ...twin, ...member };
    } else members.push({ ...member, id: `${member.id}-v6` });
  }
  return [{ ...first, members, ttlSecs: Math.min(first.ttlSecs, second.ttlSecs) }];
}

/** Builds the stage for the `primary` or `secondary` address of simplefo. */
function buildSimplefoStage(
  context: SetContext,
  source: SetSource,
  family: Family,
  rank: string,
): Stage {
  const { place, name } = source;
  const { value } = family;
  const address = value.kind === "hash" ? value.entries.get(rank) : undefined;
  if (address === undefined) throw new ImportError(value.at, `simplefo: ${name} has no ${rank}`);

  const { probes, down, ttlSecs } = findWatch(context, family);
  const member = {
    ...parseAddressOrTarget(address, expectText(address, rank)),
    id: rank,
    weight: 1,
    down,
  };
  return { place, name: `${name}-${rank}`, members: [member], probes, ttlSecs, choice: "all" };
}

/** Builds the stage of multifo or weighted for one address family, or for CNAME targets. */
function buildFamilyStage(context: SetContext, source: SetSource, family: Family): Stage {
  const { plugin, name, place } = source;
  const { probes, down, ttlSecs } = findWatch(context, family);

  const isWeighted = plugin === "weighted";
  const written = isWeighted
    ? readWeightedMembers(context, source, family)
    : readMultifoMembers(family, name);
  if (written.members.length === 0)
    throw new ImportError(family.value.at, `${name} has no address`);
  if (new Set(written.members.map((member) => member.target === undefined)).size > 1) {
    throw new ImportError(family.value.at, `${name} mixes addresses and CNAME targets`);
  }

  const members = written.members.map((member) => ({ ...member, down }));
  const stage = { place, name, members, probes, ttlSecs, choice: written.choice };
  if (probes.length === 0) return stage;
  const minUpRatio = readMinUpRatio(context.draft, plugin, family, members);
  return minUpRatio === undefined ? stage : { ...stage, minUpRatio };
}

type WrittenMember = Omit<Member, "down">;

function readMultifoMembers(
  { value }: Family,
  name: string,
): { members: WrittenMember[]; choice: Choice } {
  const rows: readonly (readonly [string, Value])[] =
    value.kind === "hash"
      ? [...value.entries].filter(([key]) => !SETTINGS.has(key))
      : (value.kind === "array" ? value.items : [value]).map((item, i) => [`${i + 1}`, item]);
  const members = rows.map(([id, item]) => ({
    ...parseAddressOrTarget(item, expectText(item, `${name}: ${id}`)),
    id,
    weight: 1,
  }));
  return { members, choice: "all" };
}

/**
 * Reads the members of weighted. An entry is `label => [ address, weight ]`, or a group: a hash of
 * such entries.
 */
function readWeightedMembers(
  { draft }: SetContext,
  { name }: SetSource,
  { value, scopes }: Family,
): { members: WrittenMember[]; choice: Choice } {
  if (value.kind !== "hash") throw new ImportError(value.at, `weighted: ${name} must be a hash`);

  const rows = [...value.entries].filter(([key]) => !SETTINGS.has(key));
  const groups = rows.filter(([, row]) => row.kind === "hash");
  const members = rows.flatMap(([id, row]) => {
    if (row.kind === "array") return [readWeightedMember(id, row)];
    if (row.kind !== "hash") throw new ImportError(row.at, `${id} must be [ address, weight ]`);
    return [...row.entries].map(([label, member]) => {
      if (member.kind === "array") return readWeightedMember(`${id}-${label}`, member);
      throw new ImportError(member.at, `${label} must be [ address, weight ]`);
    });
  });

  const multi = expectFlag(findSetting(scopes, "multi"), "multi");
  if (groups.length > 1) {
    const text = `the groups of ${name} are not mapped: each answer has one address, chosen from all groups`;
    note(draft, value.at, text);
  }
  // Without groups, `multi` gives several addresses in an answer. With one group it has the
  // opposite effect: gdnsd answers with several members without it, and with one if it is set.
  // Several groups, and CNAME targets, give one.
  const answersWithSeveral = groups.length === 0 ? multi : groups.length === 1 && !multi;
  return {
    members,
    choice:
      answersWithSeveral && members.every((member) => member.target === undefined) ? "each" : "one",
  };
}

function readWeightedMember(id: string, { at, items }: List): WrittenMember {
  const [address, weight] = items;
  if (address === undefined || weight === undefined || items.length > 2) {
    throw new ImportError(at, `${id} must be [ address, weight ]`);
  }
  // gdnsd's weights go up to 2^20 - 1.
  const share = expectInteger(weight, `the weight of ${id}`, [1, 1_048_575], 0);
  return { ...parseAddressOrTarget(address, expectText(address, id)), id, weight: share };
}

/** Parses an address, or a name with its final dot. Throws an ImportError for anything else. */
export function parseAddressOrTarget(
  { at }: Value,
  text: string,
): Pick<Member, "v4" | "v6" | "target"> {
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
 * Converts `up_thresh`: the part of a set that must be up, or else the next datacenter serves.
 * Returns undefined if one address is enough.
 */
function readMinUpRatio(
  draft: Draft,
  plugin: string,
  { scopes }: Family,
  members: readonly Member[],
): number | undefined {
  const ignored = findSetting(scopes, "ignore_health");
  if (expectFlag(ignored, "ignore_health")) {
    note(draft, ignored!.at, "ignore_health is not mapped: only healthy addresses are in answers");
  }

  const written = findSetting(scopes, "up_thresh");
  const threshold = written === undefined ? 0.5 : Number(expectText(written, "up_thresh"));
  if (!(threshold > 0 && threshold <= 1)) {
    throw new ImportError(written!.at, "up_thresh must be a number above 0 and up to 1");
  }

  const weights = members.map(({ weight }) => (plugin === "weighted" ? weight : 1));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  // If even the lightest member reaches the threshold alone, no ratio is needed.
  return Math.ceil(threshold * total) <= Math.min(...weights) ? undefined : threshold;
}
