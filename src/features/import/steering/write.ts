// SPDX-License-Identifier: Apache-2.0
/** The one writer of steering: makes pools, probes, maps and policies of the form in `form.ts`. */

import {
  type RecordSet,
  type Route,
  type SteeredName,
  type Tier,
  tiersIn,
} from "../../../steering/translate/form.ts";
import { rowWriter, type Sections } from "../../../steering/translate/ids.ts";
import { writeMap } from "../../../steering/translate/maps.ts";
import { writePolicy } from "../../../steering/translate/policies.ts";
import { mapRows, withoutInherited } from "../../../steering/translate/rows.ts";
import { type Draft, note, wireName } from "../draft.ts";

/**
 * Writes the steered names of one zone into the draft, and returns `steer` for the row of that zone.
 * What cannot be written exactly gets a note. The zone file must not have these names and types.
 */
export function writeSteering(
  draft: Draft,
  zone: string,
  names: readonly SteeredName[],
): Record<string, string | object> {
  const apex = wireName(zone);
  const owners = [...Map.groupBy(names, ({ owner }) => owner)].map(([owner, own]) => {
    const entries = own.map((name) => entryOf(name.types, writeName(draft, apex, name)));
    return [ownerIn(apex, owner), entries.length === 1 ? shortEntry(entries[0]!) : entries];
  });
  return Object.fromEntries(owners);
}

const entryOf = (types: readonly string[], policy: string) => ({
  types: types.length === 1 ? types[0]! : types,
  policy,
});

/** A and AAAA are the default. */
const shortEntry = (entry: ReturnType<typeof entryOf>): string | object =>
  String(entry.types) === "A,AAAA" ? entry.policy : entry;

interface Written {
  readonly sections: Sections;
  readonly name: SteeredName;
  readonly policy: string;
  readonly differences: readonly string[];
}

/** Thousands of names may share a route of hundreds of rows. */
const lastOfRoute = new WeakMap<Route, Written>();

/** The id of the policy. */
function writeName(draft: Draft, zone: string, name: SteeredName): string {
  const last = lastOfRoute.get(name.route);
  const keys = Object.keys({ ...last?.name, ...name }) as (keyof SteeredName)[];
  const isSame =
    last?.sections === draft.steering &&
    keys.every((key) => ["at", "owner", "types"].includes(key) || last.name[key] === name[key]);
  const written = isSame ? last : writeRoute(draft.steering, zone, name);
  lastOfRoute.set(name.route, written);
  const effect = { kind: "approximated", zone, name: wireName(name.owner) } as const;
  for (const text of written.differences) note(draft, name.at, `${effect.name}: ${text}`, effect);
  return written.policy;
}

function writeRoute(sections: Sections, zone: string, name: SteeredName): Written {
  const { geography = {} } = name;
  const differences: string[] = [];
  const target = {
    put: rowWriter(sections),
    stem: stemOf(sections, zone, name),
    differs: (text: string) => void differences.push(text),
  };
  const lean = mapRows(name.route, withoutInherited);
  const { map, route } =
    typeof geography === "string"
      ? { map: geography, route: lean }
      : writeMap(target, geography, lean);
  const policy = writePolicy({ ...target, map }, { ...name, route });
  if (name.negativeTtlSecs === undefined && canBeEmpty({ ...name, route })) {
    // Added afterwards, so that a policy is still written once if another one names it too.
    const negativeTtlSecs = NEGATIVE_TTL_SECS;
    sections.policies.set(policy, { ...sections.policies.get(policy), negativeTtlSecs });
  }
  return { sections, name, policy, differences };
}

/** A limit so high that the SOA decides, as in other servers. With ours, resolvers would ask every 5 s. */
const NEGATIVE_TTL_SECS = 86_400;

/** Whether some client may get no data for a steered type. */
function canBeEmpty({ route, types, allDown }: SteeredName): boolean {
  const lacks = ({ members }: RecordSet, family: "v4" | "v6"): boolean =>
    members.every((one) => (one[family] ?? one.host) === undefined);
  const isEmpty = (tier: Tier): boolean => {
    if ("members" in tier) return types.length > 1 && (lacks(tier, "v4") || lacks(tier, "v6"));
    if (!("rows" in tier)) return false;
    return !tier.rows.has("default") || [...tier.rows.values()].some(({ length }) => length === 0);
  };
  return allDown === "none" || [...tiersIn(route)].some(isEmpty);
}

/** By short stem: the zone that has it. */
const stems = new WeakMap<Sections, Map<string, string>>();

/** `www`, `www-v6` or `www-txt`; with the zone if another zone has such a name too. */
function stemOf(sections: Sections, zone: string, { owner, types }: SteeredName): string {
  const zones = stems.get(sections) ?? new Map<string, string>();
  stems.set(sections, zones);
  const whole = wireName(owner).replace(/^\*/, "any");
  const label = whole.endsWith(`.${zone}`) ? whole.slice(0, -zone.length - 1) : whole;
  if (!zones.has(label)) zones.set(label, zone);
  const stem = zones.get(label) === zone ? label : whole;
  const type = types[0]!;
  if (type === "A" || type === "CNAME") return stem;
  return `${stem}-${type === "AAAA" ? "v6" : type.toLowerCase()}`;
}

/** Relative to the apex, unless it would then look like a whole name. */
function ownerIn(apex: string, owner: string): string {
  if (wireName(owner) === apex) return "@";
  const end = apex === "." ? "." : `.${apex}.`;
  const relative = owner.slice(0, -end.length);
  return owner.endsWith(end) && !/[.\\]/.test(relative) ? relative : owner;
}
