// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the views for parts of the world to the zones of the usual view. Names that differ become
 * steered names, and the zone gets a file without them.
 *
 * Invariant
 *   by-resolver  BIND chooses a view by the source address, so policies ignore client subnets.
 *       Otherwise anybody could ask for the answers of any view.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import { readRegular } from "../../../base/system/file.ts";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import type { Route, SteeredName } from "../../../steering/translate/form.ts";
import { rowWriter } from "../../../steering/translate/ids.ts";
import { type Draft, note, type ReadText, wireName } from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { type FormerSigner, isFromSigner, isSignature } from "../signing.ts";
import { writeSteering } from "../steering/write.ts";
import { locateCopy, makeAbsolute, type Nodes, printNodes, scanNodes } from "../zone-records.ts";
import { addedZones } from "./added-zones.ts";
import { CLIENT_KEYS, findQueryList } from "./clients.ts";
import { isOfResolver, noteResolver } from "./forward.ts";
import type { GeoViews } from "./geo-views.ts";
import type { BindLists } from "./lists.ts";
import { blockOf, find, keyword, listText, type Statement, wordOf } from "./text.ts";
import { mergeVersions, type VaryingSet, type Version } from "./view-names.ts";
import type { View } from "./views.ts";
import { locateFile, noteJournal, PRIMARY, SECONDARY, typeOf, whyUnlike } from "./zone-types.ts";

export interface ViewsContext {
  readonly draft: Draft;
  readonly lists: BindLists;
  readonly options: readonly Statement[];
  /** The working folder of BIND. */
  readonly base: string;
  readonly read: ReadText;
}

/** A zone statement in its view. */
interface Written {
  readonly zone: Statement;
  readonly view: View;
}

/**
 * `usual` has been converted, with `zones`. Gives the zones that had signatures in their files: these
 * do not cover steered answers, so Azimuth has to sign them.
 */
export function steerViews(
  context: ViewsContext,
  usual: View,
  zones: readonly Statement[],
): ReadonlyMap<string, FormerSigner> {
  const { draft } = context;
  const signers = new Map<string, FormerSigner>();
  if (usual.geo === undefined) return signers;

  const zonesByView = usual.geo.others.map((view) => listZones(context, view, usual));
  for (const zone of zones) {
    const apex = wireName(wordOf(zone.parts[1]));
    const written = usual.geo.others.map((view, i) => ({ view, zone: zonesByView[i]!.get(apex) }));
    if (!draft.zones.has(apex)) continue;

    for (const own of zonesByView) own.delete(apex);
    const signer = steerZone(context, usual.geo, { zone, view: usual }, written);
    if (signer !== null) signers.set(apex, signer);
  }

  const converted = new Set(zones.map(listText));
  for (const [i, view] of usual.geo.others.entries()) {
    for (const zone of zonesByView[i]!.values()) {
      // What all views include has its note already.
      if (converted.has(listText(zone)) && !hasOwnLimits(view, usual)) continue;
      leaveVersion(draft, { zone, view }, `the view ${usual.name} does not serve it`);
    }
  }
  return signers;
}

/** By apex. */
function listZones(context: ViewsContext, view: View, usual: View): Map<string, Statement> {
  const { draft, options, base, read } = context;
  const scopes = [view.statements, options];
  noteResolver(draft, scopes);
  noteOwnSettings(draft, `view ${view.name}`, view.statements, usual.statements);

  const added = addedZones(draft, { view: view.name, scopes, base, read });
  const zones = [...view.statements.filter((zone) => keyword(zone) === "zone"), ...added];
  const served = zones.filter((zone) => typeOf(blockOf(zone)) !== "hint");
  return new Map(served.map((zone) => [wireName(wordOf(zone.parts[1])), zone]));
}

const describe = (statement: Statement): string => `${keyword(statement)} ${listText(statement)}`;

const hasOwnLimits = (view: View, usual: View): boolean =>
  ["allow-query", "allow-query-on"].some((key) => {
    const [own, other] = [view, usual].map(({ statements }) => find([statements], key));
    return (own && describe(own)) !== (other && describe(other));
  });

const HANDLED_KEYS: ReadonlySet<string> = new Set([...CLIENT_KEYS, "zone", "type", "file", "key"]);

/** One server has one set of rules for transfers, updates and all else: that of the usual view. */
function noteOwnSettings(
  draft: Draft,
  title: string,
  own: readonly Statement[],
  usual: readonly Statement[],
): void {
  const isSetting = (found: Statement) => !HANDLED_KEYS.has(keyword(found)) && !isOfResolver(found);
  const shared = new Set(usual.filter(isSetting).map(describe));
  for (const setting of own.filter(isSetting)) {
    if (shared.has(describe(setting))) continue;
    noteUnmapped(draft, setting.at, `${title}: its own ${keyword(setting)}`, describe(setting));
  }
}

function leaveVersion(draft: Draft, { zone, view }: Written, why: string): void {
  const subject = `${wireName(wordOf(zone.parts[1]))} of the view ${view.name}`;
  const text = `zone ${subject} is left out: ${why}. Convert it with --view ${view.name}`;
  note(draft, zone.at, text, { kind: "lost", zone: subject });
}

/** Gives the signer that the zone needs now, if any. */
function steerZone(
  context: ViewsContext,
  geo: GeoViews,
  usual: Written,
  others: readonly { readonly view: View; readonly zone: Statement | undefined }[],
): FormerSigner | null {
  const { draft } = context;
  const { at, parts } = usual.zone;
  const id = wireName(wordOf(parts[1]));
  const readVersion = createVersionReader(context, id);

  const differing = others.map(({ view, zone }): Version | null => {
    const found = zone ? findDiffering(context, { zone, view }, usual, readVersion) : "";
    if (typeof found !== "string") return found;

    if (zone !== undefined) leaveVersion(draft, { zone, view }, found);
    const text = `zone ${id}: the clients of the view ${view.name} now get it from the view ${usual.view.name}`;
    note(draft, at, text, { kind: "approximated", zone: id });
    return null;
  });
  if (differing.every((version) => version === null)) return null;

  const first = readVersion(usual) as ReadVersion;
  const versions = [first, ...differing.map((version) => version ?? first)];
  const { nodes, varying, differences } = mergeVersions(makeAbsolute(id), versions);
  for (const { owner, kind, text } of differences)
    note(draft, at, `${wireName(owner)}: ${text}`, { kind, zone: id, name: wireName(owner) });
  // A name that only a wildcard answers in the usual view may have come without any steering.
  if (varying.length === 0 && nodes.size === first.nodes.size) return null;

  writeZone(draft, geo, usual, nodes, varying);
  return first.signer;
}

function writeZone(
  draft: Draft,
  geo: GeoViews,
  { zone, view }: Written,
  nodes: Nodes,
  varying: readonly VaryingSet[],
): void {
  const { at, parts } = zone;
  const id = wireName(wordOf(parts[1]));
  const row = draft.zones.get(id)!;
  const file = locateCopy(draft.zonesFolder, makeAbsolute(id));
  const head = `; From ${JSON.stringify(row.file)}, without the records that differ between views.\n`;
  draft.files.push({ path: file, text: head + printNodes(nodes) });
  draft.zones.set(id, { ...row, file });
  if (varying.length === 0) return;

  const names = varying.map((set) => ({ at, ...toSteeredName(draft, geo, set) }));
  draft.zones.set(id, { ...row, file, steer: writeSteering(draft, id, names) });
  for (const { owner } of varying) {
    const effect = { kind: "approximated", zone: id, name: wireName(owner) } as const;
    for (const text of geo.differences) note(draft, geo.views[0]!.at, text, effect);
  }

  const title = `zone ${id}: names that differ between views became policies`;
  if (row.allowTransfer !== undefined)
    note(
      draft,
      at,
      `${title}, so its secondaries are refused until you set \`transferSteered: flatten\``,
    );
  if (row.allowUpdate !== undefined)
    note(
      draft,
      at,
      `${title}, which updates cannot change; updates of the view ${view.name} now reach all clients`,
    );
}

interface Shared {
  /** Id of the map. */
  readonly map: string;
  /** By answers. */
  readonly routes: Map<string, Route>;
}

/** The map may have megabytes, and thousands of names may have the same answers. */
const shared = new WeakMap<GeoViews, Shared>();

function toSteeredName(
  draft: Draft,
  geo: GeoViews,
  { owner, type, sets }: VaryingSet,
): Omit<SteeredName, "at"> {
  const { map, routes } = getOrCompute(shared, geo, () => ({
    map: rowWriter(draft.steering)("maps", ["views"], geo.map.fields),
    routes: new Map(),
  }));
  const route = getOrCompute(routes, JSON.stringify(sets), () => {
    const tiers = sets.map((set) => (set === null ? [] : [set]));
    return { rows: new Map([...geo.map.rows].map(([location, view]) => [location, tiers[view]!])) };
  });
  const ttlSecs = sets.find((set) => set !== null)!.ttlSecs!;
  return { owner, types: [type], route, geography: map, ttlSecs, byResolver: true };
}

/** The records of another view; null if it has the same source as the usual one. A text says why they are not known. */
function findDiffering(
  context: ViewsContext,
  other: Written,
  usual: Written,
  readVersion: (written: Written) => ReadVersion | string,
): Version | null | string {
  const { draft, lists, options } = context;
  const own = blockOf(other.zone);
  const id = wireName(wordOf(other.zone.parts[1]));
  const findHome = ({ zone, view }: Written) => view.homes?.get(zone) ?? view.name;
  const isSame =
    findHome(other) === findHome(usual) ||
    describeSource(context, other) === describeSource(context, usual);
  const isForwarded = draft.zones.get(id)!.forward !== undefined;
  if (isSame && isForwarded) return null;

  const scopes = [own, other.view.statements, options];
  const refusal = whyUnlike(other.zone, scopes, lists);
  if (refusal !== null) return refusal;
  // Its records would be given to the clients of the usual view's list.
  if (findQueryList(scopes, lists) !== null) return "allow-query restricts queries in this view";
  if (!isSame && ![other, usual].every(({ zone }) => PRIMARY.has(typeOf(blockOf(zone)))))
    return "its records may differ, but cannot be compared without the zone files of a primary";
  noteOwnSettings(draft, `zone ${id} of the view ${other.view.name}`, own, blockOf(usual.zone));
  if (isSame) return null;

  noteJournal(draft, context.base, other.zone, `zone ${id} of the view ${other.view.name}`);
  const first = readVersion(usual);
  return typeof first === "string" ? first : readVersion(other);
}

/** Equal for zones with the same records. A primary tells its secondaries apart by their key or address. */
function describeSource({ base, options }: ViewsContext, { zone, view }: Written): string {
  const own = blockOf(zone);
  if (PRIMARY.has(typeOf(own))) return locateFile(base, zone);
  if (!SECONDARY.has(typeOf(own))) return listText(zone);

  const sources = ["transfer-source", "transfer-source-v6"].flatMap(
    (key) => find([own, view.statements, options], key) ?? [],
  );
  const peers = view.statements.filter((found) => keyword(found) === "server");
  const primaries = find([own], "primaries", "masters") ?? [];
  return String([primaries, sources, peers].flat().map(listText));
}

interface ReadVersion extends Version {
  /** Null if the file has no signatures. */
  readonly signer: FormerSigner | null;
}

/** Reads each file once, without what a signer has added. A text is the reason why it cannot. */
function createVersionReader({ base }: ViewsContext, id: string) {
  const apex = makeAbsolute(id);
  const readFile = (file: string): Omit<ReadVersion, "view"> | string => {
    const octets = readRegular(file);
    if (typeof octets === "string") return `${file}: ${octets}`;
    const { nodes, errors } = scanNodes({ apex, file, folder: base }, octets);
    const [error] = errors;
    if (error) return `${error.place.file}:${error.place.line}: ${error.detail}`;

    const top = nodes.get(apex);
    if (!top?.has("SOA")) return `${file} has no SOA`;
    if (![...top.keys()].map(typeNumber).some(isSignature)) return { nodes, signer: null };

    const signer = { name: "bind", keys: null, hasNsec3: top.has("NSEC3PARAM") };
    for (const [owner, node] of nodes) {
      for (const type of node.keys())
        if (isFromSigner(typeNumber(type), owner === apex)) node.delete(type);
      if (node.size === 0) nodes.delete(owner);
    }
    return { nodes, signer };
  };

  const files = new Map<string, ReturnType<typeof readFile>>();
  return ({ zone, view }: Written): ReadVersion | string => {
    const read = getOrCompute(files, locateFile(base, zone), readFile);
    return typeof read === "string" ? read : { ...read, view: view.name };
  };
}
