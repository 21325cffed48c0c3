// SPDX-License-Identifier: Apache-2.0
/**
 * Adds steered names to the draft, for all importers. It turns their common form
 * (src/steering/translate/form.ts) into pools, probes, maps and policies.
 */

import {
  collectTiers,
  type RecordSet,
  type Route,
  type SteeredName,
  type Tier,
} from "../../../steering/translate/form.ts";
import { createRowWriter, type Sections } from "../../../steering/translate/ids.ts";
import { writeMap } from "../../../steering/translate/maps.ts";
import { writePolicy } from "../../../steering/translate/policies.ts";
import { mapRouteRows, withoutInherited } from "../../../steering/translate/rows.ts";
import { type Draft, normalizeImportedName, note } from "../draft.ts";

/**
 * Writes the steered names of one zone into the draft, and returns the zone's option `steer`.
 * Anything that cannot be written exactly gets a note. The zone file must not have these names and
 * types.
 */
export function writeSteering(
  draft: Draft,
  zone: string,
  names: readonly SteeredName[],
): Record<string, string | object> {
  const apex = normalizeImportedName(zone);
  const owners = [...Map.groupBy(names, ({ owner }) => owner)].map(([owner, ownerNames]) => {
    const entries = ownerNames.map((name) => buildEntry(name.types, writeName(draft, apex, name)));
    return [toSteerKey(apex, owner), entries.length === 1 ? abbreviateEntry(entries[0]!) : entries];
  });
  return Object.fromEntries(owners);
}

const buildEntry = (types: readonly string[], policy: string) => ({
  types: types.length === 1 ? types[0]! : types,
  policy,
});

/** An entry for A and AAAA, the default types, is written as just its policy. */
const abbreviateEntry = (entry: ReturnType<typeof buildEntry>): string | object =>
  String(entry.types) === "A,AAAA" ? entry.policy : entry;

/**
 * The result of writing a route: the steering sections that got it, the id of its policy, and the
 * texts for notes.
 */
interface WrittenRoute {
  readonly sections: Sections;
  readonly name: SteeredName;
  readonly policy: string;
  readonly differences: readonly string[];
}

/**
 * The last result for each route. Thousands of names may share a route of hundreds of rows, so it
 * is written only once.
 */
const lastOfRoute = new WeakMap<Route, WrittenRoute>();

/** Writes the policy of one name, and returns its id. */
function writeName(draft: Draft, zone: string, name: SteeredName): string {
  const last = lastOfRoute.get(name.route);
  const keys = Object.keys({ ...last?.name, ...name }) as (keyof SteeredName)[];
  // The policy can be reused in the same draft, if the names differ only in place, owner and types.
  const canReuse =
    last?.sections === draft.steering &&
    keys.every((key) => ["at", "owner", "types"].includes(key) || last.name[key] === name[key]);
  const written = canReuse ? last : writeRoute(draft.steering, zone, name);
  lastOfRoute.set(name.route, written);

  const effect = { kind: "approximated", zone, name: normalizeImportedName(name.owner) } as const;
  for (const text of written.differences) note(draft, name.at, `${effect.name}: ${text}`, effect);
  return written.policy;
}

function writeRoute(sections: Sections, zone: string, name: SteeredName): WrittenRoute {
  const { geography = {} } = name;
  const differences: string[] = [];
  // `put` adds an entry to a section, `stem` is the base of new ids, and `differs` collects what
  // cannot be written exactly.
  const target = {
    put: createRowWriter(sections),
    stem: chooseIdStem(sections, zone, name),
    differs: (text: string) => void differences.push(text),
  };

  // Drop the rows that only repeat what their location inherits.
  const minimalRoute = mapRouteRows(name.route, withoutInherited);
  // A string is the id of a map that is already written.
  const { map, route } =
    typeof geography === "string"
      ? { map: geography, route: minimalRoute }
      : writeMap(target, geography, minimalRoute);
  const policy = writePolicy({ ...target, map }, { ...name, route });

  if (name.negativeTtlSecs === undefined && canBeEmpty({ ...name, route })) {
    // Added afterwards, so that a policy that another one also refers to is still written only
    // once.
    const negativeTtlSecs = NEGATIVE_TTL_SECS;
    sections.policies.set(policy, { ...sections.policies.get(policy), negativeTtlSecs });
  }
  return { sections, name, policy, differences };
}

/**
 * A limit so high that the SOA decides the negative TTL, as in other servers. With our default,
 * resolvers would ask every 5 s.
 */
const NEGATIVE_TTL_SECS = 86_400;

/** Whether some client may get no data for a steered type. */
function canBeEmpty({ route, types, allDown }: SteeredName): boolean {
  const lacks = ({ members }: RecordSet, family: "v4" | "v6"): boolean =>
    members.every((member) => (member[family] ?? member.host) === undefined);
  // A set is empty for one type if A and AAAA are steered together and it lacks a family. A route
  // is empty for clients without a row, or with a row without tiers. A weighted split is never
  // empty by itself.
  const isEmpty = (tier: Tier): boolean => {
    if ("members" in tier) return types.length > 1 && (lacks(tier, "v4") || lacks(tier, "v6"));
    if (!("rows" in tier)) return false;
    return !tier.rows.has("default") || [...tier.rows.values()].some(({ length }) => length === 0);
  };
  return allDown === "none" || [...collectTiers(route)].some(isEmpty);
}

/**
 * For each stem without a zone, such as `www`, the zone that used it first. There is one table for
 * each draft.
 */
const stems = new WeakMap<Sections, Map<string, string>>();

/**
 * Chooses the base for the ids of a name's policy and pools: `www`, `www-v6` or `www-txt`. It
 * includes the zone if another zone has such a name too.
 */
function chooseIdStem(sections: Sections, zone: string, { owner, types }: SteeredName): string {
  const zones = stems.get(sections) ?? new Map<string, string>();
  stems.set(sections, zones);

  const fullName = normalizeImportedName(owner).replace(/^\*/, "any");
  const label = fullName.endsWith(`.${zone}`) ? fullName.slice(0, -zone.length - 1) : fullName;
  if (!zones.has(label)) zones.set(label, zone);
  const stem = zones.get(label) === zone ? label : fullName;

  const type = types[0]!;
  if (type === "A" || type === "CNAME") return stem;
  return `${stem}-${type === "AAAA" ? "v6" : type.toLowerCase()}`;
}

/**
 * Writes an owner as a key of `steer`: relative to the apex, unless it would then look like a full
 * name.
 */
function toSteerKey(apex: string, owner: string): string {
  if (normalizeImportedName(owner) === apex) return "@";
  const end = apex === "." ? "." : `.${apex}.`;
  const relative = owner.slice(0, -end.length);
  // Only a single label without escapes is written as relative.
  return owner.endsWith(end) && !/[.\\]/.test(relative) ? relative : owner;
}
