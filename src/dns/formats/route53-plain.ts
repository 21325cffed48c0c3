// SPDX-License-Identifier: Apache-2.0
/**
 * Converts Route 53 record sets, with their aliases and routing policies, to plain records and
 * notes.
 *
 * Route 53 has one alias for each type, whereas our ALIAS record answers both A and AAAA and allows
 * no address beside it. So where an ALIAS would answer differently, an alias within the zone
 * becomes a copy of its target.
 *
 * Invariant
 *   standby-gets-nothing   A set that gets no traffic while all are healthy is not served.
 */
import { type PlainRecord, type PlainRecords, ROUTED, recordText, UNCHOSEN } from "./records.ts";
import type { Route53Set } from "./route53.ts";

/** The longest chain of aliases. A longer one counts as a loop. */
const HOPS_MAX = 16;
/** The address families, as record types. */
const FAMILIES = ["A", "AAAA"];

/** How a record is converted, and why. `dangling`: it becomes an ALIAS that gives no address. */
interface Outcome {
  readonly kind: "changed" | "dangling" | "left-out";
  readonly reason: string;
  readonly isHarmless?: true;
}

const changed = (reason: string): Outcome => ({ kind: "changed", reason });
const leftOut = (reason: string): Outcome => ({ kind: "left-out", reason });

/**
 * The outcomes. `ROUTED` is the reason for records that now go to all clients, and `UNCHOSEN` for
 * those that went only to some.
 */
const CONVERTIBLE = changed(`${ROUTED}. \`azimuth import route53\` converts the policies`);
const STANDBY = leftOut(UNCHOSEN);
const TRAFFIC_POLICY = leftOut(
  "Left out, because they are answered by a traffic policy that is not in the export",
);
const ALIASED = changed("Aliases become ALIAS records, which answer both A and AAAA");
const DANGLING: Outcome = {
  kind: "dangling",
  reason: "These aliases give no address, because the zone lacks their target",
};
const LOOP = leftOut("Left out, because these aliases form a loop");
const COPIED: Outcome = {
  ...changed("Aliases within the zone become copies of their targets"),
  isHarmless: true,
};
const UNFIT = leftOut(
  "Left out, because an ALIAS can replace only A and AAAA records, and only all those of a name",
);

interface Route53Note extends Outcome {
  readonly record: string;
}

interface Route53Records extends PlainRecords {
  readonly notes: readonly Route53Note[];
}

/**
 * Record sets of one name and type. There are several only under a routing policy. A set has either
 * `values` or an `alias`.
 */
type Sets = readonly Route53Set[];
/** Returns the served sets of a name and type; undefined if the zone has none. */
type FindSets = (name: string, type: string) => Sets | undefined;

/** Converts the sets. An alias target that is not among them counts as outside the zone. */
export function flattenRoute53Sets(sets: Sets): Route53Records {
  const records: PlainRecord[] = [];
  const notes: Route53Note[] = [];
  const note = (outcome: Outcome, notedSets: Sets): void => {
    for (const set of notedSets)
      for (const record of describeSet(set)) notes.push({ ...outcome, record });
  };

  // First choose the sets to serve for each name and type.
  const served = new Map<string, Sets>();
  for (const [key, group] of Map.groupBy(sets, ({ name, type }) => `${name} ${type}`)) {
    // A set with neither alias nor values stands for a traffic policy.
    if (group.some(({ alias, values }) => !alias && values.length === 0)) {
      notes.push({ ...TRAFFIC_POLICY, record: key });
      continue;
    }

    const chosen = new Set(group[0]!.routing ? chooseServedSets(group) : group);
    served.set(key, [...chosen]);
    for (const set of group) if (set.routing) note(chosen.has(set) ? CONVERTIBLE : STANDBY, [set]);
  }

  // Then convert them, following their aliases.
  const find: FindSets = (name, type) => served.get(`${name} ${type}`);
  for (const group of served.values()) {
    const outcome = convertGroup(group, find, records);
    if (outcome !== null) note(outcome, group);
  }

  return { records, notes };
}

/**
 * Adds the records for the served sets of one name and type to `records`. Returns the outcome to
 * note, or null if they are plain records anyway.
 */
function convertGroup(group: Sets, find: FindSets, records: PlainRecord[]): Outcome | null {
  const { name, type, alias } = group[0]!;
  // The alias that becomes the ALIAS record of this name, if there is to be one.
  const aliasSet = FAMILIES.includes(type) ? findAddressAlias(name, find) : null;
  const chainEnd = followAliases(group, find);
  // Set if the chain ends in an alias and not in values. If the target of that alias exists, the
  // chain was cut off at `HOPS_MAX`.
  const lastAlias = chainEnd[0]!.alias;
  if (lastAlias && find(lastAlias.target, type)) return LOOP;

  if (aliasSet !== null) {
    const { target } = aliasSet.alias!;
    // One ALIAS record replaces both the A and the AAAA sets.
    if (type === "A" || !find(name, "A"))
      records.push({ name, type: "ALIAS", ttl: chainEnd[0]!.ttl, data: target });

    // This type's alias may point elsewhere than the ALIAS, or this type may have plain values. It
    // is then lost.
    const hasSameTarget = alias?.target === target || lastAlias?.target === target;
    if (!hasSameTarget) return UNFIT;
    // Only the values of this zone are known. A target at AWS may have private or regional addresses.
    if (!lastAlias) return { ...ALIASED, isHarmless: true };
    return findTargetFamilies(lastAlias.target, find)?.length === 0 ? DANGLING : ALIASED;
  }
  // No ALIAS is made. A chain that ends in values is copied, and one that ends in an alias cannot
  // be.
  if (lastAlias) return UNFIT;

  const ttl = chainEnd.reduce((least, set) => Math.min(least, set.ttl), Infinity);
  for (const data of new Set(chainEnd.flatMap(({ values }) => values)))
    records.push({ name, type, ttl, data });
  return alias ? COPIED : null;
}

/**
 * Returns the address types (A, AAAA) of a target, also through wildcards. Returns null if the zone
 * cannot decide: the target is a CNAME, delegated, or outside the zone.
 */
export function findTargetFamilies(target: string, find: FindSets): string[] | null {
  const addressTypesAt = (name: string) => FAMILIES.filter((type) => find(name, type));
  let families = addressTypesAt(target);
  let isCname = find(target, "CNAME") !== undefined;

  // Walk from the target up to the root. While no address or CNAME is found, try the wildcard below
  // each ancestor. An SOA marks the apex, and NS records before it a delegation.
  for (let name = target; name !== ""; name = name.slice(name.indexOf(".") + 1 || name.length)) {
    if (name !== target && families.length === 0 && !isCname)
      [families, isCname] = [addressTypesAt(`*.${name}`), find(`*.${name}`, "CNAME") !== undefined];
    if (find(name, "SOA")) return isCname ? null : families;
    if (find(name, "NS")) return null;
  }
  return null;
}

/**
 * Chooses, among the routed sets of one name and type, those that all clients will get: the
 * primary, those with a weight above 0, or the default location (`*`). If there is none of these,
 * all are chosen. Aliases and CNAMEs cannot be merged, so with one of them only the heaviest set is
 * kept.
 */
function chooseServedSets(candidates: Sets): Sets {
  const weightOf = ({ routing }: Route53Set) => (routing?.kind === "weighted" ? routing.weight : 0);
  const preferred = candidates.filter(({ routing }) => {
    if (routing?.kind === "failover") return routing.isPrimary;
    if (routing?.kind === "weighted") return routing.weight > 0;
    if (routing?.kind === "geolocation") return routing.country === "*";
    return routing?.kind === "cidr" && routing.location === "*";
  });

  const sets = (preferred.length > 0 ? preferred : candidates).toSorted(
    (a, b) => weightOf(b) - weightOf(a),
  );
  const isSingle = sets.some(({ alias, type }) => alias !== undefined || type === "CNAME");
  return isSingle ? sets.slice(0, 1) : sets;
}

/**
 * Follows aliases within the zone. Ends at sets with values, or at an alias that cannot be
 * followed.
 */
function followAliases(start: Sets, find: FindSets): Sets {
  let sets = start;
  for (let hops = 0; hops < HOPS_MAX; hops += 1) {
    const { alias, type } = sets[0]!;
    const next = alias && find(alias.target, type);
    if (!next) break;
    sets = next;
  }
  return sets;
}

/**
 * Finds the alias that can replace all addresses of a name as one ALIAS. Returns null if they
 * become plain records.
 */
function findAddressAlias(name: string, find: FindSets): Route53Set | null {
  const families = FAMILIES.map((type) => find(name, type));
  const first = families.find((sets) => sets !== undefined)!;
  const target = first[0]!.alias?.target;
  if (target === undefined) return null;

  // Exact means that each family either is an alias to `target`, or is missing both here and at
  // `target`. An ALIAS to `target` then gives the same answers.
  const isExact = FAMILIES.every((type, i) =>
    families[i] ? families[i][0]!.alias?.target === target : !find(target, type),
  );
  if (isExact) return first[0]!;

  // Otherwise follow the chain of the first family. If it ends in values, they are copied. If it
  // ends in an alias, that one is used.
  const [end] = followAliases(first, find);
  return end!.alias ? end! : null;
}

function describeSet({ name, type, values, alias, routing }: Route53Set): string[] {
  const policy = routing ? ` (${routing.kind})` : "";
  const all = alias ? [`alias ${alias.target}`] : values;
  return all.map((data) => recordText({ name, type, data }) + policy);
}
