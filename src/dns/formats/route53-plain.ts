// SPDX-License-Identifier: Apache-2.0
/**
 * Makes plain records of the sets of Route 53.
 *
 * Route 53 has an alias for each type, whereas one ALIAS gives both address families and tolerates no
 * address beside it. So an alias within the zone becomes a copy of its target where an ALIAS would
 * answer otherwise.
 *
 * Invariant
 *   standby-gets-nothing   A set that gets no traffic while all are healthy is not served.
 */
import { type PlainRecord, type PlainRecords, ROUTED, recordText, UNCHOSEN } from "./records.ts";
import type { Route53Set } from "./route53.ts";

/** Aliases of aliases. More than these are taken for a circle. */
const HOPS_MAX = 16;
const FAMILIES = ["A", "AAAA"];

/** What becomes of a record, and why. `dangling`: it becomes an ALIAS that gives no address. */
interface Fate {
  readonly kind: "changed" | "dangling" | "left-out";
  readonly reason: string;
}

const changed = (reason: string): Fate => ({ kind: "changed", reason });
const leftOut = (reason: string): Fate => ({ kind: "left-out", reason });

const CONVERTIBLE = changed(`${ROUTED}. \`azimuth import route53\` converts the policies`);
const STANDBY = leftOut(UNCHOSEN);
const TRAFFIC_POLICY = leftOut(
  "Left out, because they are answered by a traffic policy that is not in the export",
);
const ALIASED = changed("Aliases become ALIAS records, which answer both A and AAAA");
const DANGLING: Fate = {
  kind: "dangling",
  reason: "These aliases give no address, because the zone lacks their target",
};
const CIRCLE = leftOut("Left out, because these aliases form a loop");
const COPIED = changed("Aliases within the zone become copies of their targets");
const UNFIT = leftOut(
  "Left out, because an ALIAS can replace only A and AAAA records, and only all those of a name",
);

interface Route53Note extends Fate {
  readonly record: string;
}

interface Route53Records extends PlainRecords {
  readonly notes: readonly Route53Note[];
}

type Sets = readonly Route53Set[];
type Find = (name: string, type: string) => Sets | undefined;

/** The target of an alias that is not among `sets` is taken to be elsewhere. */
export function plainRecords(sets: Sets): Route53Records {
  const records: PlainRecord[] = [];
  const notes: Route53Note[] = [];
  const note = (fate: Fate, some: Sets): void => {
    for (const set of some) for (const record of textsOf(set)) notes.push({ ...fate, record });
  };
  const served = new Map<string, Sets>();
  for (const [key, all] of Map.groupBy(sets, ({ name, type }) => `${name} ${type}`)) {
    if (all.some(({ alias, values }) => !alias && values.length === 0)) {
      notes.push({ ...TRAFFIC_POLICY, record: key });
      continue;
    }
    const chosen = new Set(all[0]!.routing ? choose(all) : all);
    served.set(key, [...chosen]);
    for (const set of all) if (set.routing) note(chosen.has(set) ? CONVERTIBLE : STANDBY, [set]);
  }
  const find: Find = (name, type) => served.get(`${name} ${type}`);
  for (const own of served.values()) {
    const { name, type, alias } = own[0]!;
    const pointer = FAMILIES.includes(type) ? addressAlias(name, find) : null;
    const end = follow(own, find);
    if (end[0]!.alias && find(end[0]!.alias.target, type)) note(CIRCLE, own);
    else if (pointer !== null) {
      const { target } = pointer.alias!;
      if (type === "A" || !find(name, "A"))
        records.push({ name, type: "ALIAS", ttl: end[0]!.ttl, data: target });
      const isAlike = alias?.target === target || end[0]!.alias?.target === target;
      const isDangling = end[0]!.alias && familiesAt(end[0]!.alias.target, find)?.length === 0;
      note(isAlike ? (isDangling ? DANGLING : ALIASED) : UNFIT, own);
    } else if (end[0]!.alias) note(UNFIT, own);
    else {
      if (alias) note(COPIED, own);
      const ttl = end.reduce((least, set) => Math.min(least, set.ttl), Infinity);
      for (const data of new Set(end.flatMap(({ values }) => values)))
        records.push({ name, type, ttl, data });
    }
  }
  return { records, notes };
}

/** The address families that a target has; null if that is not known from the zone of these sets. */
export function familiesAt(target: string, find: Find): string[] | null {
  const at = (name: string) => FAMILIES.filter((type) => find(name, type));
  let found = at(target);
  let isCname = find(target, "CNAME") !== undefined;
  for (let name = target; name !== ""; name = name.slice(name.indexOf(".") + 1 || name.length)) {
    if (name !== target && found.length === 0 && !isCname)
      [found, isCname] = [at(`*.${name}`), find(`*.${name}`, "CNAME") !== undefined];
    if (find(name, "SOA")) return isCname ? null : found;
    if (find(name, "NS")) return null;
  }
  return null;
}

/** The sets of one name and type that all clients are to get. */
function choose(all: Sets): Sets {
  const weightOf = ({ routing }: Route53Set) => (routing?.kind === "weighted" ? routing.weight : 0);
  const preferred = all.filter(({ routing }) => {
    if (routing?.kind === "failover") return routing.isPrimary;
    if (routing?.kind === "weighted") return routing.weight > 0;
    if (routing?.kind === "geolocation") return routing.country === "*";
    return routing?.kind === "cidr" && routing.location === "*";
  });
  const sets = (preferred.length > 0 ? preferred : all).toSorted(
    (a, b) => weightOf(b) - weightOf(a),
  );
  const isSingle = sets.some(({ alias, type }) => alias !== undefined || type === "CNAME");
  return isSingle ? sets.slice(0, 1) : sets;
}

/** Where the aliases within the zone lead: to values, or to an alias that cannot be followed. */
function follow(start: Sets, find: Find): Sets {
  let sets = start;
  for (let hops = 0; hops < HOPS_MAX; hops += 1) {
    const { alias, type } = sets[0]!;
    const next = alias && find(alias.target, type);
    if (!next) break;
    sets = next;
  }
  return sets;
}

/** The alias whose target stands for all addresses of a name; null if they are plain records. */
function addressAlias(name: string, find: Find): Route53Set | null {
  const families = FAMILIES.map((type) => find(name, type));
  const first = families.find((sets) => sets !== undefined)!;
  const target = first[0]!.alias?.target;
  if (target === undefined) return null;
  const isExact = FAMILIES.every((type, i) =>
    families[i] ? families[i][0]!.alias?.target === target : !find(target, type),
  );
  if (isExact) return first[0]!;
  const [end] = follow(first, find);
  return end!.alias ? end! : null;
}

function textsOf({ name, type, values, alias, routing }: Route53Set): string[] {
  const policy = routing ? ` (${routing.kind})` : "";
  const all = alias ? [`alias ${alias.target}`] : values;
  return all.map((data) => recordText({ name, type, data }) + policy);
}
