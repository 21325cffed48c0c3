// SPDX-License-Identifier: Apache-2.0
/**
 * Drops the stray records of an import, which are those for which `azimuth check` refuses a zone,
 * and adds a note for each. Other servers tolerate such records, and one of them must not make the
 * whole import unusable.
 *
 * This runs only after a check has failed, so valid zones are not read again. Unreadable entries
 * are dropped only from files that the import wrote itself.
 *
 * Invariant
 *   originals-stay  A zone gets a copy; the file of the other server is not changed. If that file
 *       cannot be parsed, nothing is dropped: the error is one that the operator has to see.
 */
import { dirname } from "node:path";
import { type Document, parseDocument } from "yaml";
import type { Fault, FaultKey } from "../../base/common/faults.ts";
import { readRegular } from "../../base/system/file.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { mayCoexistWithCname } from "../../dns/zone/findings.ts";
import { type ImportedFile, type ImportNote, normalizeImportedName } from "./draft.ts";
import { writeImported } from "./files.ts";
import type { ImportReport } from "./offline.ts";
import {
  createLookup,
  findZonesByFile,
  locateCopy,
  makeAbsolute,
  type Nodes,
  printNodes,
  scanNodes,
  type ZoneFile,
} from "./zone-records.ts";

/** Errors in a single entry of a zone file, which leave the other entries readable. */
const UNREADABLE: ReadonlySet<FaultKey> = new Set([
  "ZONE_OWNER",
  "ZONE_TTL",
  "ZONE_CLASS",
  "ZONE_TYPE",
  "ZONE_META_TYPE",
  "ZONE_RDATA",
]);
/** Errors of valid records that are not allowed at their name. */
const MISPLACED: ReadonlySet<FaultKey> = new Set([
  "ZONE_SOA_MANY",
  "ZONE_SOA_NOT_AT_APEX",
  "ZONE_CNAME_NOT_ALONE",
  "ZONE_CNAME_MANY",
  "ZONE_DNAME_MANY",
  "ZONE_ALIAS_UNFIT",
  "ZONE_STEERED_CNAME",
  "ZONE_STEERED_OCCLUDED",
]);

/** The report without the records that cause `errors`; null if none can be dropped. */
export function dropStrays(
  report: ImportReport,
  errors: readonly Fault[],
  zonesFolder: string,
): ImportReport | null {
  // The zone files that the import has written.
  const { written = [] } = report;
  const files = errors.flatMap(({ key, place }) =>
    MISPLACED.has(key) || (UNREADABLE.has(key) && written.includes(place.file)) ? place.file : [],
  );
  if (files.length === 0) return null;

  const document = parseDocument(report.yaml!);
  const { copies, notes } = cleanZones(document, files, written, zonesFolder);
  if (copies.length === 0) return null;

  // If a copy cannot be written, keep the old result and only add the reasons.
  const refusals = writeImported(copies).map((refusal) => ({ ...refusal, line: 0 }));
  if (refusals.length > 0) return { ...report, notes: [...report.notes, ...refusals] };
  return {
    ...report,
    yaml: document.toString({ lineWidth: 0 }),
    notes: [...report.notes, ...notes],
    written: [...new Set([...written, ...copies.map(({ path }) => path)])],
  };
}

/** Makes a clean copy of each zone that uses one of `files`, and points `document` to it. */
function cleanZones(
  document: Document,
  files: readonly string[],
  written: readonly string[],
  zonesFolder: string,
) {
  const rows: Record<string, ZoneRow> = document.toJS().zones;
  const notes: ImportNote[] = [];
  const copies: ImportedFile[] = [];
  for (const zone of findZonesUsing(rows, files)) {
    const id = normalizeImportedName(zone.apex);
    const steered = readSteer(zone.apex, rows[id]!);
    const isOurs = written.includes(zone.file);
    const cleaned = cleanZone(zone, steered, isOurs);
    if (cleaned === null) continue;

    // A file in a subfolder is a copy that other zones may share (zone-copies.ts).
    const isOwnFile = isOurs && dirname(zone.file) === zonesFolder;
    const path = isOwnFile ? zone.file : locateCopy(zonesFolder, zone.apex);
    copies.push({ path, text: cleaned.text });
    for (const zoneNote of cleaned.notes) notes.push(zoneNote);
    if (!isOurs) {
      const text = `zone ${id}: ${path} takes the place of this file, without the records that are left out`;
      notes.push({ file: zone.file, line: 0, zone: id, text });
    }
    document.setIn(["zones", id, "file"], path);
    writeSteer(document, id, steered);
  }
  return { copies, notes };
}

function findZonesUsing(
  rows: Readonly<Record<string, ZoneRow>>,
  files: readonly string[],
): ReadonlySet<ZoneFile> {
  const zones = Object.entries(rows).flatMap(([id, { file }]) =>
    file === undefined ? [] : { apex: makeAbsolute(id), file },
  );
  const byFile = findZonesByFile(zones, files);
  return new Set(files.flatMap((file) => byFile.get(file) ?? []));
}

interface SteerEntry {
  readonly types: string | readonly string[];
  readonly policy: string;
}

/** A zone in the YAML, with `steer` as steering/write.ts writes it. */
interface ZoneRow {
  readonly file?: string;
  readonly steer?: Readonly<Record<string, string | SteerEntry | readonly SteerEntry[]>>;
}

interface SteeredOwner {
  /** The name's key in `steer`. */
  readonly key: string;
  entries: readonly SteerEntry[];
  isChanged?: true;
}

/** By absolute owner. */
type Steered = ReadonlyMap<string, SteeredOwner>;

/**
 * Reads a zone's `steer`. A key is `@`, a relative name or an absolute one. A value that is only a
 * policy stands for A and AAAA.
 */
function readSteer(apex: string, { steer = {} }: ZoneRow): Steered {
  const owners = Object.entries(steer).map(([key, value]) => {
    const absoluteName = key.endsWith(".") ? key : `${key}.${apex === "." ? "" : apex}`;
    const entries = typeof value === "string" ? { types: ["A", "AAAA"], policy: value } : value;
    return [key === "@" ? apex : absoluteName, { key, entries: [entries].flat() }] as const;
  });
  return new Map(owners);
}

/** Writes the changed entries of `steer` back to the YAML. */
function writeSteer(document: Document, zone: string, steered: Steered): void {
  for (const { key, entries, isChanged } of steered.values()) {
    if (!isChanged) continue;
    if (entries.length === 0) document.deleteIn(["zones", zone, "steer", key]);
    else document.setIn(["zones", zone, "steer", key], entries);
  }
}

/**
 * Returns the new text of the file, and notes. Returns null if there is nothing to drop, or if it
 * has other errors. `isOurs` means that the import wrote the file.
 */
function cleanZone(zone: ZoneFile, steered: Steered, isOurs: boolean) {
  const { apex, file } = zone;
  const octets = readRegular(file);
  if (typeof octets === "string") return null;
  const { nodes, errors } = scanNodes(zone, octets);
  // The zone can be cleaned only if it has an SOA, and all its errors are unreadable entries in our
  // own file.
  const isDroppable = ({ key, place }: Fault) =>
    isOurs && place.file === file && UNREADABLE.has(key);
  if (!errors.every(isDroppable) || !nodes.get(apex)?.has("SOA")) return null;

  const lines = isOurs ? new TextDecoder().decode(octets).split("\n") : [];
  const unreadable = errors.map(({ place, detail }): Stray => {
    const record = lines[place.line - 1]!.trim();
    return { owner: record.split(/\s/)[0]!, record, why: detail, kind: "lost" };
  });
  const strays = [...unreadable, ...removeMisplaced(apex, nodes, steered)];
  if (strays.length === 0) return null;

  // Printing the records loses the comments, so keep those of our own file. Skip the first line,
  // which is the digest that files.ts adds.
  const comments = lines.slice(1).filter((line) => line.startsWith(";"));
  const head = isOurs ? comments : [`; From ${JSON.stringify(file)}.`];
  const dropped = strays.map(({ record }) => `; Left out: ${record}`);
  const notes = strays.map(({ owner, record, why, kind }): ImportNote => {
    const effect = { kind, zone: normalizeImportedName(apex), name: normalizeImportedName(owner) };
    return { file, line: 0, text: `${record} is left out: ${why}`, effect };
  });
  return { text: `${[...head, ...dropped].join("\n")}\n${printNodes(nodes)}`, notes };
}

interface Stray {
  readonly owner: string;
  readonly record: string;
  readonly why: string;
  /** `lost` if clients relied on it. */
  readonly kind: "lost" | "approximated";
}

/** The types of which a name can have only one record. */
const SINGLE_TYPES = ["SOA", "CNAME", "DNAME", "ALIAS"];
/**
 * A CNAME is dropped in favour of these types. Any other type is dropped in favour of the CNAME.
 */
const ESSENTIAL_TYPES = ["SOA", "NS", "A", "AAAA", "ALIAS"];

/**
 * Removes the records that are not allowed at their name from `nodes` and `steered`, and returns
 * them.
 */
function removeMisplaced(apex: string, nodes: Nodes, steered: Steered): readonly Stray[] {
  const zone: Cleanup = { nodes, steered, strays: [] };
  dropInnerSoas(zone, apex);

  const { findCover } = createLookup(apex, nodes);
  for (const owner of new Set([...nodes.keys(), ...steered.keys()])) {
    // The delegation or DNAME that hides this name, if any.
    const cover = findCover(owner);
    if (cover !== undefined) dropHidden(zone, owner, cover);
    dropSurplus(zone, owner);
    if (listTypes(zone, owner).some((type) => type === "A" || type === "AAAA"))
      dropSet(zone, owner, "ALIAS", "lost", "the name has addresses of its own");
    resolveCnameConflict(zone, owner);
  }
  return zone.strays;
}

/** A zone that is being cleaned, and the records dropped so far. */
interface Cleanup {
  readonly nodes: Nodes;
  readonly steered: Steered;
  readonly strays: Stray[];
}

const listSteeredTypes = ({ steered }: Cleanup, owner: string): readonly string[] =>
  steered.get(owner)?.entries.flatMap(({ types }) => types) ?? [];

function listTypes(zone: Cleanup, owner: string): readonly string[] {
  return [...(zone.nodes.get(owner)?.keys() ?? []), ...listSteeredTypes(zone, owner)];
}

/** Drops each SOA below the apex, and with it NS records that only repeat those of the apex. */
function dropInnerSoas(zone: Cleanup, apex: string): void {
  const listServers = (owner: string) => String(zone.nodes.get(owner)?.get("NS")?.data.toSorted());
  for (const [owner, node] of zone.nodes) {
    if (owner === apex || !node.has("SOA")) continue;
    dropSet(zone, owner, "SOA", "approximated", "only the apex can have an SOA");

    // Without their SOA, these NS records would be a delegation that hides the other records of the
    // name.
    const why = "it repeats the NS records of the apex, and would become a delegation";
    if (listServers(owner) === listServers(apex)) dropSet(zone, owner, "NS", "approximated", why);
  }
}

/** Drops the ALIAS and the steered types of a name that `cover` hides. */
function dropHidden(zone: Cleanup, owner: string, cover: string): void {
  for (const type of ["ALIAS", ...listSteeredTypes(zone, owner)])
    dropSet(zone, owner, type, "approximated", `the delegation or DNAME at ${cover} hides it`);
}

/** Keeps the first record of each type that a name can have only once. */
function dropSurplus(zone: Cleanup, owner: string): void {
  for (const type of SINGLE_TYPES) {
    const kind = type === "SOA" ? "approximated" : "lost";
    // The final 1 is the number of records to keep.
    dropSet(zone, owner, type, kind, `a name can have only one ${type}`, 1);
  }
}

/** Drops either the CNAME of a name, or the types that cannot coexist with it. */
function resolveCnameConflict(zone: Cleanup, owner: string): void {
  const types = listTypes(zone, owner);
  const others = types.filter((type) => !mayCoexistWithCname(typeNumber(type)));
  if (!types.includes("CNAME") || others.length === 0) return;

  const droppedTypes = others.some((type) => ESSENTIAL_TYPES.includes(type)) ? ["CNAME"] : others;
  const why = `a CNAME cannot coexist with ${others.join(", ")}`;
  for (const type of droppedTypes) dropSet(zone, owner, type, "lost", why);
}

/**
 * Drops a record set except for its first `kept` records. If none is kept, its steering is dropped
 * too.
 */
function dropSet(
  zone: Cleanup,
  owner: string,
  type: string,
  kind: Stray["kind"],
  why: string,
  kept = 0,
): void {
  const { nodes, steered, strays } = zone;
  const set = nodes.get(owner)?.get(type);
  const data = [...new Set(set?.data)];
  for (const text of data.slice(kept))
    strays.push({ owner, record: `${owner} ${type} ${text}`, why, kind });
  if (kept === 0) nodes.get(owner)?.delete(type);
  else if (set !== undefined) nodes.get(owner)!.set(type, { ...set, data: data.slice(0, kept) });

  if (kept > 0 || !listSteeredTypes(zone, owner).includes(type)) return;
  const steeredOwner = steered.get(owner)!;
  steeredOwner.entries = steeredOwner.entries.filter(({ types }) => ![types].flat().includes(type));
  steeredOwner.isChanged = true;
  strays.push({ owner, record: `the steering of ${owner} ${type}`, why, kind });
}
