// SPDX-License-Identifier: Apache-2.0
/**
 * Converts Knot's mod-geoip to steered names.
 *
 * The module answers only if the client has a view, and the view has the type. Otherwise the next
 * module answers, and at last the zone. So the zone's own records of a steered name become its
 * default row, and the zone gets a file without them.
 */
import { resolve } from "node:path";
import {
  type Geography,
  routeOf,
  type SteeredName,
  setOf,
  type Tier,
  weightedOf,
} from "../../../steering/translate/form.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import {
  type Draft,
  type DraftZone,
  folderOf,
  ImportError,
  note,
  type ReadText,
  readIncluded,
  wireName,
} from "../draft.ts";
import { secondsOf, TIME_UNITS } from "../signing.ts";
import { writeSteering } from "../steering/write.ts";
import { type OwnRecords, suffixesOf } from "../zone-records.ts";
import { type Clients, geoClients, hasGap, readDatabase, subnetClients } from "./geoip-clients.ts";
import { type View, viewsOf } from "./geoip-text.ts";
import { readZone, type ZoneRecords } from "./geoip-zone.ts";
import { type Block, type Item, isOn, lastOf, type Section } from "./text.ts";

export const isGeoip = (name: string): boolean => /^mod-geoip(?:\/|$)/.test(name);

/** `modules`: the item `module` of the zone. Gives its row with the steered names. */
export type SteerZone = (apex: string, modules: Item | undefined, row: DraftZone) => DraftZone;

interface Module {
  readonly ttlSecs: number;
  readonly names: ReadonlyMap<string, readonly View[]>;
  /** Its names by each name that they end with. */
  readonly below: ReadonlyMap<string, readonly { readonly owner: string }[]>;
  /** Null in the mode `weighted`. */
  readonly clientsOf: ((views: readonly View[]) => Clients) | null;
  readonly geography: Geography;
}

export function createGeoip(draft: Draft, sections: readonly Section[], read: ReadText): SteerZone {
  const blocks = (name: string) => sections.flatMap((one) => (one.name === name ? one.blocks : []));
  const byResolver = !blocks("server").some((one) => isOn(lastOf(one, "edns-client-subnet")));
  const written = new Map(
    blocks("mod-geoip").map((one) => [`mod-geoip/${lastOf(one, "id")}`, one]),
  );
  const known = new Map<string, Module>();
  return (apex, item, row) => {
    const modules = (item?.values ?? []).filter(isGeoip).map((id) => {
      if (!written.has(id)) throw new ImportError(item!.at, `the module ${id} does not exist`);
      if (!known.has(id)) known.set(id, moduleOf(written.get(id)!, read));
      return known.get(id)!;
    });
    const end = apex === "." ? apex : `${apex}.`;
    const owners = new Set(
      modules.flatMap(({ below }) => below.get(end) ?? []).map(({ owner }) => owner),
    );
    if (owners.size === 0) return row;
    const zone = readZone(draft, end, row.file);
    const names = [...owners].flatMap((owner) => {
      const users = modules.filter(({ names }) => names.has(owner));
      const { at } = users[0]!.names.get(owner)![0]!;
      const subject = { zone: apex, name: wireName(owner) };
      if (typeof zone === "string") {
        note(draft, at, `the views of ${subject.name} are left out: ${zone}`, {
          kind: "lost",
          ...subject,
        });
      }
      if (typeof zone === "string" || zone.isDelegated(owner)) return [];
      const differs = (text: string) =>
        note(draft, at, `${subject.name}: ${text}`, { kind: "approximated", ...subject });
      return namesOf({ owner, zone, differs }, users).map((name) => ({
        ...name,
        at,
        owner,
        byResolver,
      }));
    });
    if (typeof zone === "string" || names.length === 0) return row;
    return { ...row, file: zone.fileWithout(names), steer: writeSteering(draft, apex, names) };
  };
}

const VIEW_KEYS = new Map([
  ["subnet", "net"],
  ["geodb", "geo"],
  ["weighted", "weight"],
]);

function moduleOf(block: Block, read: ReadText): Module {
  const { at, items } = block;
  const pathOf = (key: string): string => resolve(folderOf(at.file), lastOf(block, key));
  const mode = lastOf(block, "mode").toLowerCase() || "subnet";
  if (!VIEW_KEYS.has(mode)) throw new ImportError(at, `mod-geoip has no mode ${mode}`);
  const file = pathOf("config-file");
  const names = viewsOf(file, readIncluded(file, read, 0, at), VIEW_KEYS.get(mode)!);
  const ends = [...names.keys()].flatMap((owner) =>
    suffixesOf(owner).map((end) => ({ owner, end })),
  );
  const ttlSecs = secondsOf(lastOf(block, "ttl"), TIME_UNITS) ?? 60;
  const common = { ttlSecs, names, below: Map.groupBy(ends, ({ end }) => end) };
  if (mode !== "geodb")
    return { ...common, clientsOf: mode === "subnet" ? subnetClients : null, geography: {} };
  const path = pathOf("geodb-file");
  const database = readDatabase(at, path, items.get("geodb-key")?.values ?? ["country/iso_code"]);
  const isFine = database.depths.some((depth) => depth === 3 || depth === 4);
  const geography = { [database.isByAsn ? "asn" : isFine ? "city" : "country"]: path };
  return { ...common, clientsOf: (views) => geoClients(database, views), geography };
}

interface Name {
  readonly owner: string;
  readonly zone: ZoneRecords;
  readonly differs: (text: string) => void;
}

/** One for each type that a view has. */
function namesOf(name: Name, modules: readonly Module[]): Omit<SteeredName, "at" | "owner">[] {
  const { owner, zone, differs } = name;
  const own = zone.recordsOf(owner);
  const views = modules.flatMap(({ names }) => names.get(owner)!);
  const clients = modules.map(({ names, clientsOf }) => clientsOf?.(names.get(owner)!) ?? null);
  if (views.some(hasGap))
    differs("a view has * before a value, which Knot matches for some clients only");
  if (zone.isCovering(owner))
    differs("Knot also uses its views for the names below it, Azimuth does not");
  if (clients.slice(0, -1).some((one) => one?.places.size) && clients.at(-1)?.networks.size) {
    differs(
      "one module matches networks and another locations: all clients of such a network count as one location",
    );
  }
  if (own.size === 0 && clients.every((one) => one !== null && !one.places.get("default"))) {
    differs("clients without a view get NXDOMAIN from Knot, and an empty answer from Azimuth");
  }
  return typesOf(name, views, own).map((type) => {
    const groups = {
      networks: new Map<string, readonly string[]>(),
      asns: new Map<string, readonly number[]>(),
    };
    const last = own.get(type) ?? own.get("CNAME");
    const stored =
      last && answerOf(name, type, new Map([[own.has(type) ? type : "CNAME", last.data]]));
    const tiers = modules.reduceRight<readonly Tier[]>(
      (others, { names, ttlSecs }, i) => {
        const tiersOf = (view: View | null): readonly Tier[] => {
          const set = view && answerOf(name, type, view.records);
          return set ? [{ ...set, ttlSecs }] : others;
        };
        const own = clients[i]!;
        return [
          own === null
            ? weighted(name, type, names.get(owner)!, tiersOf)
            : table(own, groups, tiersOf),
        ];
      },
      stored ? [{ ...stored, ttlSecs: last.ttl }] : [],
    );
    const geography = Object.assign({}, ...modules.map((one) => one.geography), {
      networks: Object.fromEntries(groups.networks),
      asns: Object.fromEntries(groups.asns),
    });
    const route = "rows" in tiers[0]! ? tiers[0] : routeOf(tiers);
    return { types: [type], route, geography, ttlSecs: modules[0]!.ttlSecs };
  });
}

/** A name cannot be a CNAME for some clients only: then these get the records of its target. */
function typesOf({ differs }: Name, views: readonly View[], own: OwnRecords): readonly string[] {
  const types = new Set(views.flatMap(({ records }) => [...records.keys()]));
  const all = new Set([...types, ...own.keys()]);
  if (!all.has("CNAME") || all.size === 1) return [...types];
  differs(
    "a name cannot be a CNAME for some clients only, so those get the records of the CNAME's target",
  );
  return [...types.add("A").add("AAAA")].filter((type) => type !== "CNAME");
}

function answerOf({ zone }: Name, type: string, records: View["records"]) {
  if (records.has(type)) return setOf(type, records.get(type)!);
  const target = records.get("CNAME")?.[0]?.toLowerCase();
  if (target === undefined) return null;
  const there = zone.recordsOf(target);
  if (there.has(type)) return setOf(type, there.get(type)!.data);
  const isHost = (type === "A" || type === "AAAA") && (there.size === 0 || there.has("CNAME"));
  return isHost ? { members: [{ host: wireName(target) }], choice: "all" as const } : null;
}

type TiersOf = (view: View | null) => readonly Tier[];

function weighted({ differs }: Name, type: string, views: readonly View[], tiersOf: TiersOf): Tier {
  const all = views.map((view) => {
    if (!/^\d+$/.test(view.clients))
      throw new ImportError(view.at, `${view.clients} is not a weight`);
    return { weight: Number(view.clients), tiers: tiersOf(view) };
  });
  const drawn = all.filter(({ weight }) => weight > 0);
  const branches = drawn.filter(({ tiers }) => tiers.length > 0);
  if (branches.length < drawn.length)
    differs(`Knot gives an empty answer to some queries for ${type}, Azimuth does not`);
  return weightedOf(branches, "random");
}

interface Groups {
  readonly networks: Map<string, readonly string[]>;
  readonly asns: Map<string, readonly number[]>;
}

/** Networks with the same answer share a row. */
function table({ places, networks, asns }: Clients, groups: Groups, tiersOf: TiersOf): Tier {
  const rows = new Map([["default", tiersOf(null)]]);
  for (const [location, view] of places) rows.set(location, tiersOf(view));
  const alike = Map.groupBy(networks, ([view]) =>
    tiersOf(view) === tiersOf(null) ? "" : JSON.stringify(tiersOf(view)),
  );
  for (const same of alike.values()) {
    const [view, [first]] = same[0]!;
    const id = freeId(view?.clients.replace(/^\*$/, "others") ?? first!, groups.networks);
    groups.networks.set(
      id,
      same.flatMap(([, prefixes]) => prefixes),
    );
    rows.set(`net/${id}`, tiersOf(view));
  }
  for (const [view, asn] of asns ?? []) {
    groups.asns.set(`as${asn}`, [asn]);
    rows.set(`asn/as${asn}`, tiersOf(view));
  }
  return { rows };
}
