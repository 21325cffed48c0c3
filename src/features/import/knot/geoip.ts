// SPDX-License-Identifier: Apache-2.0
/**
 * Converts Knot's mod-geoip to steered names.
 *
 * The module answers only if one of its views (a condition on the client, with records) matches and
 * has the queried type. Otherwise the next module answers, and finally the zone. So the zone's own
 * records of a steered name become its default row, and the zone gets a file without them.
 */
import { resolve } from "node:path";
import {
  createWeightedTier,
  type Geography,
  recordSetFromData,
  routeFromTiers,
  type SteeredName,
  type Tier,
} from "../../../steering/translate/form.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import {
  type Draft,
  type DraftZone,
  ImportError,
  normalizeImportedName,
  note,
  type ReadText,
} from "../draft.ts";
import { folderOf, readIncluded } from "../includes.ts";
import { parseImportedDuration, TIME_UNITS } from "../signing.ts";
import { writeSteering } from "../steering/write.ts";
import { type OwnRecords, suffixesOf } from "../zone-records.ts";
import {
  type Clients,
  findGeodbClients,
  findSubnetClients,
  hasWildcardBeforeValue,
  readKnotGeoDatabase,
} from "./geoip-clients.ts";
import { parseGeoipViews, type View } from "./geoip-text.ts";
import { readGeoipZone, type ZoneRecords } from "./geoip-zone.ts";
import { type Block, type Item, isOn, readLastValue, type Section } from "./text.ts";

export const isGeoip = (name: string): boolean => /^mod-geoip(?:\/|$)/.test(name);

/** Returns the zone with its steered names added. `modules` is the zone's item `module`. */
export type SteerZone = (apex: string, modules: Item | undefined, row: DraftZone) => DraftZone;

interface Module {
  readonly ttlSecs: number;
  /** The views of each owner name. */
  readonly names: ReadonlyMap<string, readonly View[]>;
  /** Its names, indexed by each of their suffixes. */
  readonly below: ReadonlyMap<string, readonly { readonly owner: string }[]>;
  /**
   * Finds the clients that each view applies to. Null in the mode `weighted`, where views have
   * weights instead.
   */
  readonly clientsOf: ((views: readonly View[]) => Clients) | null;
  /** The database that locates clients, in the mode `geodb`. */
  readonly geography: Geography;
}

/** Creates the function that steers one zone. Each module is read when a zone first uses it. */
export function createGeoip(draft: Draft, sections: readonly Section[], read: ReadText): SteerZone {
  const listBlocks = (name: string) =>
    sections.flatMap((section) => (section.name === name ? section.blocks : []));
  // Without `edns-client-subnet`, Knot locates the resolver and not its client.
  const byResolver = !listBlocks("server").some((server) =>
    isOn(readLastValue(server, "edns-client-subnet")),
  );
  const moduleBlocks = new Map(
    listBlocks("mod-geoip").map((block) => [`mod-geoip/${readLastValue(block, "id")}`, block]),
  );
  const parsedModules = new Map<string, Module>();

  return (apex, item, draftZone) => {
    const modules = (item?.values ?? []).filter(isGeoip).map((id) => {
      if (!moduleBlocks.has(id)) throw new ImportError(item!.at, `the module ${id} does not exist`);
      if (!parsedModules.has(id)) parsedModules.set(id, readModule(moduleBlocks.get(id)!, read));
      return parsedModules.get(id)!;
    });

    const absoluteApex = apex === "." ? apex : `${apex}.`;
    const owners = new Set(
      modules.flatMap(({ below }) => below.get(absoluteApex) ?? []).map(({ owner }) => owner),
    );
    if (owners.size === 0) return draftZone;

    // The zone's own records, or a string with the reason why they are not available.
    const zone = readGeoipZone(draft, absoluteApex, draftZone.file);
    const names = [...owners].flatMap((owner) => {
      const ownerModules = modules.filter(({ names }) => names.has(owner));
      const { at } = ownerModules[0]!.names.get(owner)![0]!;
      const subject = { zone: apex, name: normalizeImportedName(owner) };
      if (typeof zone === "string") {
        note(draft, at, `the views of ${subject.name} are left out: ${zone}`, {
          kind: "lost",
          ...subject,
        });
      }
      if (typeof zone === "string" || zone.isDelegated(owner)) return [];

      const noteDifference = (text: string) =>
        note(draft, at, `${subject.name}: ${text}`, { kind: "approximated", ...subject });
      return convertOwner({ owner, zone, differs: noteDifference }, ownerModules).map((name) => ({
        ...name,
        at,
        owner,
        byResolver,
      }));
    });

    if (typeof zone === "string" || names.length === 0) return draftZone;
    return {
      ...draftZone,
      file: zone.fileWithout(names),
      steer: writeSteering(draft, apex, names),
    };
  };
}

/** For each mode, the key that begins a view in the module's file. */
const VIEW_KEYS = new Map([
  ["subnet", "net"],
  ["geodb", "geo"],
  ["weighted", "weight"],
]);

function readModule(block: Block, read: ReadText): Module {
  const { at, items } = block;
  const readPath = (key: string): string => resolve(folderOf(at.file), readLastValue(block, key));
  const mode = readLastValue(block, "mode").toLowerCase() || "subnet";
  if (!VIEW_KEYS.has(mode)) throw new ImportError(at, `mod-geoip has no mode ${mode}`);

  const file = readPath("config-file");
  // 0 is the depth of includes.
  const names = parseGeoipViews(file, readIncluded(file, read, 0, at), VIEW_KEYS.get(mode)!);
  const suffixes = [...names.keys()].flatMap((owner) =>
    suffixesOf(owner).map((end) => ({ owner, end })),
  );
  const ttlSecs = parseImportedDuration(readLastValue(block, "ttl"), TIME_UNITS) ?? 60;
  const common = { ttlSecs, names, below: Map.groupBy(suffixes, ({ end }) => end) };

  if (mode !== "geodb")
    return { ...common, clientsOf: mode === "subnet" ? findSubnetClients : null, geography: {} };

  const path = readPath("geodb-file");
  const database = readKnotGeoDatabase(
    at,
    path,
    items.get("geodb-key")?.values ?? ["country/iso_code"],
  );
  // The depths 3 and 4 are subdivisions and cities.
  const hasRegionsOrCities = database.depths.some((depth) => depth === 3 || depth === 4);
  const geography = { [database.isByAsn ? "asn" : hasRegionsOrCities ? "city" : "country"]: path };
  return { ...common, clientsOf: (views) => findGeodbClients(database, views), geography };
}

interface NameContext {
  readonly owner: string;
  readonly zone: ZoneRecords;
  /** Notes that the answers for this name differ from Knot's. */
  readonly differs: (text: string) => void;
}

/**
 * Converts one owner name to a steered name for each type that a view has. `modules` are those with
 * views for the name, in the order in which Knot asks them.
 */
function convertOwner(
  context: NameContext,
  modules: readonly Module[],
): Omit<SteeredName, "at" | "owner">[] {
  const { owner, zone, differs } = context;
  const zoneRecords = zone.recordsOf(owner);
  const views = modules.flatMap(({ names }) => names.get(owner)!);
  const clients = modules.map(({ names, clientsOf }) => clientsOf?.(names.get(owner)!) ?? null);

  if (views.some(hasWildcardBeforeValue))
    differs("a view has * before a value, which Knot matches for some clients only");
  // `isCovering`: the owner is a wildcard, and the zone has other names that it matches.
  if (zone.isCovering(owner))
    differs("Knot also uses its views for the names below it, Azimuth does not");
  // An earlier module matches by location, and the last one by network.
  if (
    clients.slice(0, -1).some((moduleClients) => moduleClients?.places.size) &&
    clients.at(-1)?.networks.size
  ) {
    differs(
      "one module matches networks and another locations: all clients of such a network count as one location",
    );
  }
  // The zone lacks the name, and no module answers all clients, by weights or by a default view.
  if (
    zoneRecords.size === 0 &&
    clients.every((moduleClients) => moduleClients !== null && !moduleClients.places.get("default"))
  ) {
    differs("clients without a view get NXDOMAIN from Knot, and an empty answer from Azimuth");
  }

  return listSteeredTypes(context, views, zoneRecords).map((type) => {
    // Collects the networks and AS numbers that the rows of all modules refer to.
    const groups = {
      networks: new Map<string, readonly string[]>(),
      asns: new Map<string, readonly number[]>(),
    };
    // The answer if no module gives one: the zone's records of this type, or else those behind its
    // CNAME.
    const fallback = zoneRecords.get(type) ?? zoneRecords.get("CNAME");
    const fallbackSet =
      fallback &&
      buildAnswer(
        context,
        type,
        new Map([[zoneRecords.has(type) ? type : "CNAME", fallback.data]]),
      );
    // Build from the zone's records outwards, the last module first. Each module becomes one tier.
    // Its clients get the records of their view, or else `laterTiers`: the result for the later
    // modules and the zone.
    const tiers = modules.reduceRight<readonly Tier[]>(
      (laterTiers, { names, ttlSecs }, i) => {
        const tiersOf = (view: View | null): readonly Tier[] => {
          const set = view && buildAnswer(context, type, view.records);
          return set ? [{ ...set, ttlSecs }] : laterTiers;
        };
        const moduleClients = clients[i]!;
        return [
          moduleClients === null
            ? buildWeightedTier(context, type, names.get(owner)!, tiersOf)
            : buildRoute(moduleClients, groups, tiersOf),
        ];
      },
      fallbackSet ? [{ ...fallbackSet, ttlSecs: fallback.ttl }] : [],
    );

    const geography = Object.assign({}, ...modules.map((module) => module.geography), {
      networks: Object.fromEntries(groups.networks),
      asns: Object.fromEntries(groups.asns),
    });
    // A weighted tier has no rows, so it is wrapped in a route for all clients.
    const route = "rows" in tiers[0]! ? tiers[0] : routeFromTiers(tiers);
    return { types: [type], route, geography, ttlSecs: modules[0]!.ttlSecs };
  });
}

/**
 * Lists the types to steer. A name cannot be a CNAME for some clients only, so in that case A and
 * AAAA are steered instead.
 */
function listSteeredTypes(
  { differs }: NameContext,
  views: readonly View[],
  zoneRecords: OwnRecords,
): readonly string[] {
  const types = new Set(views.flatMap(({ records }) => [...records.keys()]));
  const allTypes = new Set([...types, ...zoneRecords.keys()]);
  if (!allTypes.has("CNAME") || allTypes.size === 1) return [...types];
  differs(
    "a name cannot be a CNAME for some clients only, so those get the records of the CNAME's target",
  );
  return [...types.add("A").add("AAAA")].filter((type) => type !== "CNAME");
}

/**
 * Returns the record set that answers `type`, following a CNAME if needed; null if there is none.
 */
function buildAnswer({ zone }: NameContext, type: string, records: View["records"]) {
  if (records.has(type)) return recordSetFromData(type, records.get(type)!);
  const target = records.get("CNAME")?.[0]?.toLowerCase();
  if (target === undefined) return null;
  const targetRecords = zone.recordsOf(target);
  if (targetRecords.has(type)) return recordSetFromData(type, targetRecords.get(type)!.data);
  // If the zone does not have the target's own records, its addresses are resolved at run time, as
  // a host.
  const isHost =
    (type === "A" || type === "AAAA") && (targetRecords.size === 0 || targetRecords.has("CNAME"));
  return isHost
    ? { members: [{ host: normalizeImportedName(target) }], choice: "all" as const }
    : null;
}

/**
 * Returns the tiers that answer the clients of a view; for null, the clients that no view matches.
 */
type TiersOf = (view: View | null) => readonly Tier[];

/** Builds the tier of a module in the mode `weighted`, where `view.clients` holds the weight. */
function buildWeightedTier(
  { differs }: NameContext,
  type: string,
  views: readonly View[],
  tiersOf: TiersOf,
): Tier {
  const candidates = views.map((view) => {
    if (!/^\d+$/.test(view.clients))
      throw new ImportError(view.at, `${view.clients} is not a weight`);
    return { weight: Number(view.clients), tiers: tiersOf(view) };
  });

  const withWeight = candidates.filter(({ weight }) => weight > 0);
  const branches = withWeight.filter(({ tiers }) => tiers.length > 0);
  if (branches.length < withWeight.length)
    differs(`Knot gives an empty answer to some queries for ${type}, Azimuth does not`);
  return createWeightedTier(branches, "random");
}

interface Groups {
  readonly networks: Map<string, readonly string[]>;
  readonly asns: Map<string, readonly number[]>;
}

/**
 * Builds a route with a row for each place, network and AS number, and adds the last two to
 * `groups`. Networks with the same answer share a row.
 */
function buildRoute({ places, networks, asns }: Clients, groups: Groups, tiersOf: TiersOf): Tier {
  const rows = new Map([["default", tiersOf(null)]]);
  for (const [location, view] of places) rows.set(location, tiersOf(view));

  // The key "" collects the networks that fall through to the later modules.
  const byAnswer = Map.groupBy(networks, ([view]) =>
    tiersOf(view) === tiersOf(null) ? "" : JSON.stringify(tiersOf(view)),
  );
  for (const group of byAnswer.values()) {
    // The group is named after the condition of its first view, or without a view after its first
    // network.
    const [view, [first]] = group[0]!;
    const id = chooseFreeId(view?.clients.replace(/^\*$/, "others") ?? first!, groups.networks);
    groups.networks.set(
      id,
      group.flatMap(([, prefixes]) => prefixes),
    );
    rows.set(`net/${id}`, tiersOf(view));
  }

  for (const [view, asn] of asns ?? []) {
    groups.asns.set(`as${asn}`, [asn]);
    rows.set(`asn/as${asn}`, tiersOf(view));
  }
  return { rows };
}
