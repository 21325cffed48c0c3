// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import route53`: converts the JSON output of `aws route53` to azimuth.yaml and zone
 * files. It needs no credentials, and makes no network requests.
 *
 * A set is one record set of Route 53. Several may have the same name and type, and a routing
 * policy chooses among them; together they are a group. Names with a routing policy are steered,
 * and so are the aliases that lead to them. All other sets become records as in any import of a
 * zone.
 */
import { join } from "node:path";
import { formatPlainRecord } from "../../../dns/formats/records.ts";
import type { Route53Set } from "../../../dns/formats/route53.ts";
import { findTargetFamilies, flattenRoute53Sets } from "../../../dns/formats/route53-plain.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { zoneFileName } from "../../../runtime/keys/key-folder.ts";
import {
  collectTiers,
  listRecordSets,
  type Route,
  routeFromTiers,
  type SteeredName,
} from "../../../steering/translate/form.ts";
import { buildImport } from "../build-import.ts";
import {
  type Draft,
  ImportError,
  type Imported,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  type Place,
  type ReadText,
} from "../draft.ts";
import { writeSteering } from "../steering/write.ts";
import { type Export, readExport } from "./export.ts";
import {
  CLOUDFRONT,
  convertRoute53Sets,
  isCloudFront,
  type RoutingContext,
  Unservable,
} from "./routing.ts";
import { notePrivateTargets } from "./targets.ts";

export function importRoute53(path: string, read: ReadText, zonesFolder?: string): Imported {
  return buildImport(path, (draft) => fillDraft(draft, path, readExport(path, read)), zonesFolder);
}

/** The name server in the SOA of every private zone of Route 53. */
const PRIVATE_SERVER = "ns-1536.awsdns-00.co.uk.";
/** The most record sets that are visited for one name. */
const SETS_MAX = 10_000;

type Sets = readonly Route53Set[];

interface Zone {
  readonly draft: Draft;
  readonly at: Place;
  /** Without the final dot. */
  readonly apex: string;
  /**
   * The health checks, the CIDR collections (named lists of networks), and the lookup of a group.
   */
  readonly source: Pick<RoutingContext, "checks" | "collectionOf" | "find">;
}

function fillDraft(draft: Draft, path: string, { zones, checks, collections }: Export): void {
  draft.listen.push("*:53");
  const usedCollections = new Set(
    zones.flatMap(({ sets }) =>
      sets.flatMap(({ routing }) => (routing?.kind === "cidr" ? routing.collectionId : [])),
    ),
  );

  // A collection is found by its id in the file's name. If the records use only one collection and
  // there is only one file, its name does not matter.
  const collectionOf = (id: string) =>
    [...collections].find(
      ([file]) => file.includes(id) || usedCollections.size * collections.size === 1,
    )?.[1];

  for (const { file, sets } of zones) {
    const at = { file, line: 0 };
    const soa = sets.find(({ type }) => type === "SOA");
    if (soa === undefined || nameFromText(soa.name) === null) {
      throw new ImportError(at, "the file has no SOA record, so it is only a part of a zone");
    }

    const apex = normalizeImportedName(soa.name);
    if (soa.values[0]?.startsWith(PRIVATE_SERVER)) {
      noteZoneLeftOut(
        draft,
        at,
        apex,
        "it is private, and the networks that may query it are not known",
      );
    } else if (draft.zones.has(apex)) {
      throw new ImportError(at, `another file has the zone ${apex} too`);
    } else {
      const groups = Map.groupBy(sets, ({ name, type }) => `${name} ${type}`);
      const find = (name: string, type: string) => groups.get(`${name} ${type}`);
      addZone({ draft, at, apex, source: { checks, collectionOf, find } }, [...groups.values()]);
    }
  }

  const text = "the SOA and NS records name the servers of AWS: change them before you switch over";
  note(draft, { file: path, line: 0 }, text, { kind: "none" });
}

function addZone(zone: Zone, groups: readonly Sets[]): void {
  const { draft, at, apex } = zone;
  const steered = findSteeredGroups(zone, groups);
  // Pools are named after the first name that has them, which should not be an alias.
  const rankAliasLast = (sets: Sets): number => Number(sets.some(({ alias }) => alias));
  const ordered = [...steered].sort((a, b) => rankAliasLast(a) - rankAliasLast(b));
  const names = ordered.flatMap((sets) => convertSteeredName(zone, sets) ?? []);
  const steer = writeSteering(draft, apex, names);

  const { records, notes } = flattenRoute53Sets(groups.filter((sets) => !steered.has(sets)).flat());
  for (const { kind, reason, record } of notes) {
    const name = normalizeImportedName(record.split(" ")[0]!);
    if (kind === "dangling")
      note(draft, at, `${record} gives no address: the zone lacks its target`, {
        kind: "approximated",
        zone: apex,
        name,
      });
    if (kind !== "left-out") continue;
    // The reason begins with "Left out", whose first letter is put in lower case.
    note(draft, at, `${record} is l${reason.slice(1)}`, { kind: "lost", zone: apex, name });
  }

  for (const { name, type, data } of records) {
    if (type === "ALIAS" && isCloudFront(data)) noteDifference(zone, name, CLOUDFRONT);
    if (type === "ALIAS") noteOtherFamily(zone, name, data);
  }
  notePrivateTargets(zone, groups.flat(), zone.source.find);

  const file = join(draft.zonesFolder, `${zoneFileName(`${apex}.`)}.zone`);
  const lines = records.toSorted((a, b) => Number(b.type === "SOA") - Number(a.type === "SOA"));
  draft.files.push({
    path: file,
    text: lines.map((record) => `${formatPlainRecord(record)}\n`).join(""),
  });
  draft.zones.set(apex, { file, ...(names.length > 0 && { steer }) });
}

/**
 * Notes each address family that a name gains. Route 53 has an alias for each type, but an ALIAS
 * record answers both.
 */
function noteOtherFamily(zone: Zone, name: string, target: string): void {
  const { find } = zone.source;
  for (const type of findTargetFamilies(target, find) ?? ["A", "AAAA"]) {
    if (find(name, type)) continue;
    noteDifference(
      zone,
      name,
      `it had no ${type} alias, but now gets the ${type} records of ${target}`,
    );
  }
}

/**
 * Returns the groups (the sets of one name and type) with a routing policy, and the aliases that
 * lead to them.
 */
function findSteeredGroups({ source: { find } }: Zone, groups: readonly Sets[]): ReadonlySet<Sets> {
  const steered = new Set(groups.filter((sets) => sets.some(({ routing }) => routing)));
  // The groups that are aliases, by the group of their target.
  const aliases = Map.groupBy(groups, ([set]) => set!.alias && find(set!.alias.target, set!.type));
  // The loop also visits the groups that it adds, and so follows chains of aliases.
  for (const sets of steered) {
    for (const alias of aliases.get(sets) ?? []) steered.add(alias);
    // An ALIAS record cannot coexist with a steered address, so an alias for the other family is
    // steered too.
    const { name, type } = sets[0]!;
    const twin = type === "A" ? find(name, "AAAA") : type === "AAAA" ? find(name, "A") : undefined;
    if (twin?.[0]?.alias) steered.add(twin);
  }
  return steered;
}

/** Converts the sets of one name and type. Returns null, with a note, if the name is left out. */
function convertSteeredName(zone: Zone, sets: Sets): SteeredName | null {
  const { draft, at, apex, source } = zone;
  const { name: owner, type } = sets[0]!;
  const networks = new Map<string, readonly string[]>();
  const context = {
    ...source,
    networks,
    budget: { left: SETS_MAX },
    differs: (text: string) => noteDifference(zone, owner, text),
  };

  try {
    const tiers = convertRoute53Sets(context, sets);
    // A single tier with rows is a route already. Any other list is wrapped in a route for all
    // clients.
    const route = tiers.length === 1 && "rows" in tiers[0]! ? tiers[0] : routeFromTiers(tiers);
    if (networks.size > 0 && usesLocationTwice(route)) {
      context.differs("all clients of a CIDR location are treated as being in one place");
    }

    const ttlSecs = listRecordSets(route)[0]?.ttlSecs ?? 0;
    return {
      at,
      owner,
      types: [type],
      route,
      ttlSecs,
      geography: { networks: Object.fromEntries(networks) },
    };
  } catch (error) {
    if (!(error instanceof Unservable)) throw error;
    const name = normalizeImportedName(owner);
    note(draft, at, `${name} ${type} is left out: ${error.message}`, {
      kind: "lost",
      zone: apex,
      name,
    });
    return null;
  }
}

/** Whether more than one part of a route depends on the client's location. */
function usesLocationTwice(route: Route): boolean {
  const byLocation = [...collectTiers(route)].filter((tier) =>
    "rows" in tier ? tier.rows.size > 1 : "members" in tier && tier.isNearest,
  );
  return byLocation.length > 1;
}

function noteDifference({ draft, at, apex }: Zone, owner: string, text: string): void {
  const name = normalizeImportedName(owner);
  note(draft, at, `${name}: ${text}`, { kind: "approximated", zone: apex, name });
}
