// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the zones of BIND's geographic views into those of the usual view (the one for clients
 * that no list names). A version is a zone as one view has it. Names that differ between versions
 * become steered names, and the zone gets a new file without them.
 *
 * Invariant
 *   by-resolver  BIND chooses a view by the source address, so policies ignore client subnets.
 *       Otherwise any client could query for the answers of any view.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import type { Route, SteeredName } from "../../../steering/translate/form.ts";
import { createRowWriter } from "../../../steering/translate/ids.ts";
import {
  type Draft,
  normalizeImportedName,
  note,
  noteZoneSetting,
  type ReadText,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { readZoneOctets } from "../read.ts";
import { type FormerSigner, isFromSigner, isSignature } from "../signing.ts";
import { writeSteering } from "../steering/write.ts";
import { locateCopy, makeAbsolute, type Nodes, printNodes, scanNodes } from "../zone-records.ts";
import { readAddedZones } from "./added-zones.ts";
import { CLIENT_KEYS, findQueryList } from "./clients.ts";
import { isResolverOption, noteResolver } from "./forward.ts";
import type { GeoViews } from "./geo-views.ts";
import type { BindLists } from "./lists.ts";
import { blockOf, findStatement, keyword, printArguments, type Statement, wordOf } from "./text.ts";
import { mergeVersions, type VaryingSet, type Version } from "./view-names.ts";
import type { View } from "./views.ts";
import {
  findZoneObstacle,
  locateFile,
  noteJournal,
  PRIMARY,
  readZoneType,
  SECONDARY,
} from "./zone-types.ts";

export interface ViewsContext {
  readonly draft: Draft;
  readonly lists: BindLists;
  readonly options: readonly Statement[];
  /** The working folder of BIND. */
  readonly base: string;
  readonly read: ReadText;
}

/** A zone statement in its view. */
interface ZoneInView {
  readonly zone: Statement;
  readonly view: View;
}

/**
 * Merges the zones of all geographic views. Call it after the view `usual` and its `zones` have
 * been converted. It returns, by apex, how BIND signed each changed zone whose file had signatures.
 * The old signatures do not cover steered answers, so Azimuth has to sign such a zone.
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
    const apex = normalizeImportedName(wordOf(zone.parts[1]));
    const otherVersions = usual.geo.others.map((view, i) => ({
      view,
      zone: zonesByView[i]!.get(apex),
    }));
    if (!draft.zones.has(apex)) continue;

    // Remove each handled zone, so that only the zones that are not served remain for the loop
    // below.
    for (const viewZones of zonesByView) viewZones.delete(apex);
    const signer = steerZone(context, usual.geo, { zone, view: usual }, otherVersions);
    if (signer !== null) signers.set(apex, signer);
  }

  const converted = new Set(zones.map(printArguments));
  for (const [i, view] of usual.geo.others.entries()) {
    for (const zone of zonesByView[i]!.values()) {
      // A zone statement that the usual view has too was already noted there.
      if (converted.has(printArguments(zone)) && !hasOwnQueryLimits(view, usual)) continue;
      noteLostVersion(draft, { zone, view }, `the view ${usual.name} does not serve it`);
    }
  }
  return signers;
}

/** Returns the zones of a view by apex, and notes its settings that differ from the usual view. */
function listZones(context: ViewsContext, view: View, usual: View): Map<string, Statement> {
  const { draft, options, base, read } = context;
  const scopes = [view.statements, options];
  noteResolver(draft, scopes);
  noteOwnSettings(draft, `view ${view.name}`, view.statements, usual.statements);

  const added = readAddedZones(draft, { view: view.name, scopes, base, read });
  const zones = [...view.statements.filter((zone) => keyword(zone) === "zone"), ...added];
  const served = zones.filter((zone) => readZoneType(blockOf(zone)) !== "hint");
  return new Map(served.map((zone) => [normalizeImportedName(wordOf(zone.parts[1])), zone]));
}

const printStatement = (statement: Statement): string =>
  `${keyword(statement)} ${printArguments(statement)}`;

/** Whether the two views differ in `allow-query` or `allow-query-on`. */
const hasOwnQueryLimits = (view: View, usual: View): boolean =>
  ["allow-query", "allow-query-on"].some((key) => {
    const [viewList, usualList] = [view, usual].map(({ statements }) =>
      findStatement([statements], key),
    );
    return (viewList && printStatement(viewList)) !== (usualList && printStatement(usualList));
  });

/** Statements that are handled elsewhere, and so may differ between views without a note. */
const HANDLED_KEYS: ReadonlySet<string> = new Set([...CLIENT_KEYS, "zone", "type", "file", "key"]);

/**
 * Notes the settings in `settings` that the usual view lacks. A server has one set of rules for
 * transfers, updates and the rest: that of the usual view.
 */
function noteOwnSettings(
  draft: Draft,
  title: string,
  settings: readonly Statement[],
  usualSettings: readonly Statement[],
): void {
  const isSetting = (statement: Statement) =>
    !HANDLED_KEYS.has(keyword(statement)) && !isResolverOption(statement);
  const shared = new Set(usualSettings.filter(isSetting).map(printStatement));
  for (const setting of settings.filter(isSetting)) {
    if (shared.has(printStatement(setting))) continue;
    noteUnmapped(
      draft,
      setting.at,
      `${title}: its own ${keyword(setting)}`,
      printStatement(setting),
    );
  }
}

function noteLostVersion(draft: Draft, { zone, view }: ZoneInView, why: string): void {
  const subject = `${normalizeImportedName(wordOf(zone.parts[1]))} of the view ${view.name}`;
  const text = `zone ${subject} is left out: ${why}. Convert it with --view ${view.name}`;
  note(draft, zone.at, text, { kind: "lost", zone: subject });
}

/**
 * Merges the versions of one zone. Returns its former signer if Azimuth has to sign it, or else
 * null.
 */
function steerZone(
  context: ViewsContext,
  geo: GeoViews,
  usual: ZoneInView,
  others: readonly { readonly view: View; readonly zone: Statement | undefined }[],
): FormerSigner | null {
  const { draft } = context;
  const { at, parts } = usual.zone;
  const id = normalizeImportedName(wordOf(parts[1]));
  const readVersion = createVersionReader(context, id);

  // One entry for each other view. Null means that its clients get the usual version: because it is
  // the same, because the view's own cannot be used, or because the view lacks the zone (the reason
  // "").
  const differing = others.map(({ view, zone }): Version | null => {
    const versionOrReason = zone
      ? readDifferingVersion(context, { zone, view }, usual, readVersion)
      : "";
    if (typeof versionOrReason !== "string") return versionOrReason;

    if (zone !== undefined) noteLostVersion(draft, { zone, view }, versionOrReason);
    const text = `zone ${id}: the clients of the view ${view.name} now get it from the view ${usual.view.name}`;
    note(draft, at, text, { kind: "approximated", zone: id });
    return null;
  });
  if (differing.every((version) => version === null)) return null;

  // This cannot fail: `readDifferingVersion` has read the usual version before it returned another.
  const usualVersion = readVersion(usual) as ReadVersion;
  const versions = [usualVersion, ...differing.map((version) => version ?? usualVersion)];
  const { nodes, varying, differences } = mergeVersions(makeAbsolute(id), versions);
  for (const { owner, kind, text } of differences)
    note(draft, at, `${normalizeImportedName(owner)}: ${text}`, {
      kind,
      zone: id,
      name: normalizeImportedName(owner),
    });
  // The merge can add a name without steering it, if a wildcard answered it in the usual view. So
  // the sizes are compared too.
  if (varying.length === 0 && nodes.size === usualVersion.nodes.size) return null;

  writeZone(draft, geo, usual, nodes, varying);
  return usualVersion.signer;
}

/** Adds the new zone file to the draft, and a policy for each varying set. */
function writeZone(
  draft: Draft,
  geo: GeoViews,
  { zone, view }: ZoneInView,
  nodes: Nodes,
  varying: readonly VaryingSet[],
): void {
  const { at, parts } = zone;
  const id = normalizeImportedName(wordOf(parts[1]));
  const draftZone = draft.zones.get(id)!;

  const file = locateCopy(draft.zonesFolder, makeAbsolute(id));
  const head = `; From ${JSON.stringify(draftZone.file)}, without the records that differ between views.\n`;
  draft.files.push({ path: file, text: head + printNodes(nodes) });
  draft.zones.set(id, { ...draftZone, file });
  if (varying.length === 0) return;

  const names = varying.map((set) => ({ at, ...toSteeredName(draft, geo, set) }));
  draft.zones.set(id, { ...draftZone, file, steer: writeSteering(draft, id, names) });
  for (const { owner } of varying) {
    const effect = { kind: "approximated", zone: id, name: normalizeImportedName(owner) } as const;
    // `geo.differences` are the reasons why some clients get another view than in BIND.
    for (const text of geo.differences) note(draft, geo.views[0]!.at, text, effect);
  }

  const title = "names that differ between views became policies";
  if (draftZone.allowTransfer !== undefined)
    noteZoneSetting(
      draft,
      at,
      id,
      `${title}, so its secondaries are refused until you set \`transferSteered: flatten\``,
    );
  if (draftZone.allowUpdate !== undefined)
    noteZoneSetting(
      draft,
      at,
      id,
      `${title}, which updates cannot change; updates of the view ${view.name} now reach all clients`,
    );
}

interface SharedSteering {
  /** Id of the map. */
  readonly map: string;
  /** The routes, by the JSON of their record sets. */
  readonly routes: Map<string, Route>;
}

/**
 * Caches the map and the routes, because the map may have megabytes, and thousands of names may
 * have the same answers.
 */
const sharedSteering = new WeakMap<GeoViews, SharedSteering>();

function toSteeredName(
  draft: Draft,
  geo: GeoViews,
  { owner, type, sets }: VaryingSet,
): Omit<SteeredName, "at"> {
  const { map, routes } = getOrCompute(sharedSteering, geo, () => ({
    map: createRowWriter(draft.steering)("maps", ["views"], geo.map.fields),
    routes: new Map(),
  }));
  const route = getOrCompute(routes, JSON.stringify(sets), () => {
    // `sets` has one entry for each view. Each location of the map gets that of its view as its
    // only tier; no tier means no data.
    const tiers = sets.map((set) => (set === null ? [] : [set]));
    return { rows: new Map([...geo.map.rows].map(([location, view]) => [location, tiers[view]!])) };
  });
  const ttlSecs = sets.find((set) => set !== null)!.ttlSecs!;
  return { owner, types: [type], route, geography: map, ttlSecs, byResolver: true };
}

/**
 * Reads another view's version of a zone. Returns null if it has the same source as the usual
 * view's, and a string with the reason if it cannot be used.
 */
function readDifferingVersion(
  context: ViewsContext,
  other: ZoneInView,
  usual: ZoneInView,
  readVersion: (written: ZoneInView) => ReadVersion | string,
): Version | null | string {
  const { draft, lists, options } = context;
  const zoneBlock = blockOf(other.zone);
  const id = normalizeImportedName(wordOf(other.zone.parts[1]));

  // The home is the view that defines the zone: the one that `in-view` names, or else its own.
  const findHome = ({ zone, view }: ZoneInView) => view.homes?.get(zone) ?? view.name;
  const hasSameSource =
    findHome(other) === findHome(usual) ||
    describeSource(context, other) === describeSource(context, usual);
  const isForwarded = draft.zones.get(id)!.forward !== undefined;
  if (hasSameSource && isForwarded) return null;

  const scopes = [zoneBlock, other.view.statements, options];
  const refusal = findZoneObstacle(other.zone, scopes, lists);
  if (refusal !== null) return refusal;
  // Otherwise its records would be served under the `allow-query` of the usual view.
  if (findQueryList(scopes, lists) !== null) return "allow-query restricts queries in this view";
  if (
    !hasSameSource &&
    ![other, usual].every(({ zone }) => PRIMARY.has(readZoneType(blockOf(zone))))
  )
    return "its records may differ, but cannot be compared without the zone files of a primary";
  noteOwnSettings(
    draft,
    `zone ${id} of the view ${other.view.name}`,
    zoneBlock,
    blockOf(usual.zone),
  );
  if (hasSameSource) return null;

  noteJournal(draft, context.base, other.zone, id, ` of the view ${other.view.name}`);
  const usualVersion = readVersion(usual);
  return typeof usualVersion === "string" ? usualVersion : readVersion(other);
}

/**
 * Returns a text that is equal for zones with the same records. For a secondary it includes keys
 * and source addresses, since the primary may choose its view by them.
 */
function describeSource({ base, options }: ViewsContext, { zone, view }: ZoneInView): string {
  const zoneBlock = blockOf(zone);
  if (PRIMARY.has(readZoneType(zoneBlock))) return locateFile(base, zone);
  if (!SECONDARY.has(readZoneType(zoneBlock))) return printArguments(zone);

  const sources = ["transfer-source", "transfer-source-v6"].flatMap(
    (key) => findStatement([zoneBlock, view.statements, options], key) ?? [],
  );
  const peers = view.statements.filter((statement) => keyword(statement) === "server");
  const primaries = findStatement([zoneBlock], "primaries", "masters") ?? [];
  return String([primaries, sources, peers].flat().map(printArguments));
}

interface ReadVersion extends Version {
  /** Null if the file has no signatures. */
  readonly signer: FormerSigner | null;
}

/**
 * Creates a reader of a zone's versions. It reads each file once, and removes the records that a
 * signer has added. On failure it returns the reason.
 */
function createVersionReader({ base }: ViewsContext, id: string) {
  const apex = makeAbsolute(id);
  const readFile = (file: string): Omit<ReadVersion, "view"> | string => {
    const octets = readZoneOctets(file);
    if (typeof octets === "string") return `${file}: ${octets}`;

    const { nodes, errors } = scanNodes({ apex, file, folder: base }, octets);
    const [error] = errors;
    if (error) return `${error.place.file}:${error.place.line}: ${error.detail}`;

    const apexNode = nodes.get(apex);
    if (!apexNode?.has("SOA")) return `${file} has no SOA`;
    if (![...apexNode.keys()].map(typeNumber).some(isSignature)) return { nodes, signer: null };

    // The file is signed. The folder of its keys is not known (null).
    const signer = { name: "bind", keys: null, hasNsec3: apexNode.has("NSEC3PARAM") };
    for (const [owner, node] of nodes) {
      for (const type of node.keys())
        if (isFromSigner(typeNumber(type), owner === apex)) node.delete(type);
      if (node.size === 0) nodes.delete(owner);
    }
    return { nodes, signer };
  };

  const files = new Map<string, ReturnType<typeof readFile>>();
  return ({ zone, view }: ZoneInView): ReadVersion | string => {
    const read = getOrCompute(files, locateFile(base, zone), readFile);
    return typeof read === "string" ? read : { ...read, view: view.name };
  };
}
