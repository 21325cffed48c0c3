// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the zones of the configuration. They come from two sources: rows of `zones`, and files in
 * zone folders.
 *
 * A row may add steering to a zone whose file is in a folder, so a row without a file is not always
 * an error. Two files for one zone are an error: operators should not have to guess which one is
 * used.
 */

import { append } from "../../../base/common/append.ts";
import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { findRow } from "../../../base/common/sorted-list.ts";
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { listSchemaKeys } from "../issues.ts";
import { type Path, type PlaceOf, valueAt } from "../place.ts";
import { buildSavedZonePath } from "../saved-path.ts";
import { type ZoneFields, zoneFields } from "../schema/schema.ts";
import type { ZoneDefaultsFields } from "../schema/schema-transfer.ts";
import type { Dnssec } from "../signing.ts";
import { compactNames } from "../steered-names.ts";
import { hasMistypedKey } from "../suggest.ts";
import type { Zone, ZoneTransfer } from "../types.ts";
import { keepListsWithRemotes, keepOpenList } from "./decode-access.ts";
import { decodeCatalog } from "./decode-catalog.ts";
import { decodeForward } from "./decode-forward.ts";
import type { TransferContext } from "./decode-remotes.ts";
import { compareByCodeUnits } from "./decode-rows.ts";
import type { DnssecDecoder } from "./decode-signing.ts";
import { decodeSteers, invalidNameFault, type WrittenSteer } from "./decode-steers.ts";
import { type AccessDefaults, decodeTransfer } from "./decode-transfer.ts";
import { parseOwner } from "./owners.ts";

/** A zone file in a folder. The apex is a domain name in any case, with or without final dot. */
export interface FoundZone {
  readonly apex: string;
  /** Absolute. */
  readonly file: string;
  /** The position of the entry of `zoneFolders` that found it. */
  readonly place: Place;
}

export interface ZoneOptions {
  /** The document, to distinguish a written list of types from the default. */
  readonly raw: unknown;
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  readonly foundZones: readonly FoundZone[];
  /** The folder in which secondary zones are saved. */
  readonly zonesFolder: string;
  /** The section `zoneDefaults`, as written. */
  readonly defaults: ZoneDefaultsFields;
  /** The decoded access lists of `zoneDefaults`. */
  readonly lists: AccessDefaults;
  readonly transfer: TransferContext;
  readonly decodeDnssec: DnssecDecoder;
}

export interface ZonesDecoded {
  readonly zones: readonly Zone[];
  readonly steers: readonly WrittenSteer[];
  readonly faults: readonly Fault[];
}

/** The keys of a zone's transfer settings, except `catalog`. */
const TRANSFER_KEYS = [
  ...(["primaries", "notify", "notifyNs", "catalogGroups", "transferSteered"] as const),
  ...(["allowQuery", "allowTransfer", "allowNotify", "allowUpdate"] as const),
  ...(["allowUpdateForwarding", "zonemd"] as const),
];

/** The keys that give a zone its data. */
const SOURCE_KEYS = ["file", "primaries", "forward"];

/**
 * Reports a zone without a file, unless a misspelt key explains that; such a key has its own fault.
 */
function missingFileFaults(apex: string, row: unknown, place: Place): readonly Fault[] {
  if (hasMistypedKey(row, SOURCE_KEYS, listSchemaKeys(zoneFields))) return [];
  const detail = `${apex} has no file, neither here nor in a zone folder`;
  return [fault("CONFIG_ZONE_NO_FILE", place, detail)];
}

function twoFilesFault(apex: string, first: string, second: string, place: Place): Fault {
  return fault("CONFIG_ZONE_TWICE", place, `${apex} has two zone files: ${first} and ${second}`);
}

/**
 * Returns the path of the zone's file, or "" if it has none. A secondary zone gets the path at
 * which it is saved. Any other has the file of its row or the one found in a folder; if both exist,
 * they must be the same.
 */
function decodeFile(
  apex: string,
  { primaries, file: inRow }: ZoneFields,
  path: Path,
  inFolder: FoundZone | undefined,
  { raw, placeOf, resolvePath, zonesFolder }: ZoneOptions,
  faults: Fault[],
): string {
  if (primaries !== undefined) {
    if (inRow !== undefined || inFolder !== undefined) {
      const detail = `${apex} has primaries, so it cannot have a file: ${inRow ?? inFolder?.file}`;
      const key = inRow === undefined ? "primaries" : "file";
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf([...path, key]), detail));
    }
    return buildSavedZonePath(zonesFolder, apex);
  }

  const file = inRow === undefined ? inFolder?.file : resolvePath(inRow);
  if (file === undefined) {
    faults.push(...missingFileFaults(apex, valueAt(raw, path), placeOf(path, "key")));
  } else if (inFolder !== undefined && inFolder.file !== file) {
    faults.push(twoFilesFault(apex, file, inFolder.file, placeOf([...path, "file"])));
  }
  return file ?? "";
}

/** What the rows of `zones` share while they are decoded. */
interface ZoneDecoding {
  readonly options: ZoneOptions;
  readonly defaultDnssec: Dnssec;
  readonly faults: Fault[];
  readonly steers: WrittenSteer[];
  /** The key of each zone's row as written, by apex. */
  readonly rowKeys: Map<string, string>;
  /**
   * Zones without transfer settings of their own share one object, because the state is copied
   * between threads.
   */
  sharedTransfer: ZoneTransfer | null;
  /** The last row whose transfer settings had no fault. Rows that are written alike share both. */
  last: { readonly fields: ZoneFields; readonly transfer: ZoneTransfer } | null;
}

/** A row of `zones` with a valid name. */
interface ZoneRow {
  /** The name in canonical text form; `name` is its wire form. */
  readonly apex: string;
  readonly name: Uint8Array;
  readonly fields: ZoneFields;
  readonly path: Path;
}

/** Zones sorted by apex, each apex once. */
export function decodeZones(
  rows: ReadonlyMap<string, ZoneFields>,
  options: ZoneOptions,
): ZonesDecoded {
  const defaultDnssec = options.decodeDnssec(options.defaults, ["zoneDefaults"], {});
  const decoding: ZoneDecoding = {
    options,
    defaultDnssec,
    faults: [],
    steers: [],
    rowKeys: new Map(),
    sharedTransfer: null,
    last: null,
  };
  const { faults, steers, rowKeys } = decoding;
  const folderZones = sortFolderZones(options.foundZones, faults);

  const zones: Zone[] = [];
  for (const [written, fields] of rows) {
    const row = claimApex(written, fields, decoding);
    if (row === null) continue;

    const inFolder = findRow(folderZones, row.apex, ({ apex }) => apex);
    // Null unless the zone is forwarded.
    const forwarded = decodeForward(row.apex, fields, row.path, inFolder?.file, options);
    zones.push(forwarded ?? decodeZone(row, inFolder, decoding));
  }

  const folderOnly = buildFolderOnlyZones(folderZones, rowKeys, defaultDnssec, options);
  const all = zones.length === 0 ? folderOnly : zones.concat(folderOnly).sort(compareApexes);
  return { zones: all, steers, faults };
}

/**
 * Parses the key of a row and records its apex. Returns null if it is invalid, or an earlier row
 * has it.
 */
function claimApex(
  written: string,
  fields: ZoneFields,
  { options, faults, rowKeys }: ZoneDecoding,
): ZoneRow | null {
  const path = ["zones", written];
  const name = nameFromText(written);
  if (name === null) {
    faults.push(invalidNameFault(written, options.placeOf(path, "key")));
    return null;
  }

  const apex = nameToText(lowerName(name));
  const earlierKey = rowKeys.get(apex);
  if (earlierKey !== undefined) {
    const { line } = options.placeOf(["zones", earlierKey], "key");
    const detail = `${apex} is already configured at line ${line}`;
    faults.push(fault("CONFIG_ZONE_TWICE", options.placeOf(path, "key"), detail));
    return null;
  }

  rowKeys.set(apex, written);
  return { apex, name, fields, path };
}

/** Decodes a zone that is not forwarded, and adds its steered names to `decoding`. */
function decodeZone(row: ZoneRow, inFolder: FoundZone | undefined, decoding: ZoneDecoding): Zone {
  const { apex, name, fields, path } = row;
  const { options, faults } = decoding;
  const file = decodeFile(apex, fields, path, inFolder, options, faults);
  const steers = decodeSteers(apex, name, fields.steer, [...path, "steer"], options, faults);
  append(decoding.steers, steers);
  const strict = fields.strict ?? options.defaults.strict ?? false;
  const dnssec = options.decodeDnssec(fields, path, decoding.defaultDnssec);

  const usesDefaultTransfer =
    TRANSFER_KEYS.every((key) => fields[key] === undefined) && !fields.catalog;
  const alike = decoding.last?.fields === fields && !fields.catalog ? decoding.last.transfer : null;
  const shared = usesDefaultTransfer ? decoding.sharedTransfer : alike;
  const faultCount = options.transfer.faults.length;
  const transfer = shared ?? decodeTransferWithCatalog(row, strict, dnssec, options);
  if (usesDefaultTransfer) decoding.sharedTransfer = transfer;
  if (options.transfer.faults.length === faultCount) decoding.last = { fields, transfer };

  const steered = compactNames(steers.map((steer) => steer.steered));
  // A catalog zone itself is not signed: its `dnssec` is for its members.
  const signed = transfer.catalog === null ? dnssec : null;
  const aliases = decodeAliases(name, fields, [...path, "aliases"], options.placeOf, faults);
  const writtenLists =
    !usesDefaultTransfer && keepListsWithRemotes(fields, options.transfer.remoteIds);
  return { apex, file, steered, transfer, strict, ...signed, ...aliases, ...writtenLists };
}

function decodeTransferWithCatalog(
  { fields, path }: ZoneRow,
  strict: boolean,
  dnssec: Dnssec,
  options: ZoneOptions,
): ZoneTransfer {
  const transfer = decodeTransfer(fields, options.defaults, options.lists, path, options.transfer);
  const base = { transfer, strict, ...dnssec };
  const catalog = decodeCatalog(fields.catalog, base, [...path, "catalog"], options);
  return catalog === null ? transfer : { ...keepOpenList(transfer, fields.allowQuery), catalog };
}

const NO_NAMES: Zone["steered"] = [];

/**
 * Builds the zones that have a file in a folder and no row. All their settings are the defaults.
 */
function buildFolderOnlyZones(
  folderZones: readonly FoundZone[],
  rows: ReadonlyMap<string, string>,
  { dnssec }: Dnssec,
  { defaults, lists, transfer: context }: ZoneOptions,
): Zone[] {
  const unnamed = rows.size === 0 ? folderZones : folderZones.filter(({ apex }) => !rows.has(apex));
  if (unnamed.length === 0) return [];

  const transfer = decodeTransfer({}, defaults, lists, ["zoneDefaults"], context);
  const strict = defaults.strict ?? false;
  return unnamed.map(({ apex, file }) => {
    const zone: Zone = { apex, file, steered: NO_NAMES, transfer, strict, isFromFolder: true };
    return dnssec === undefined ? zone : { ...zone, dnssec };
  });
}

/**
 * Matches nearly all zone names, for a fast path. Up to 253 characters, a name has at most 255
 * octets.
 */
const PLAIN_APEX = /^(?=.{1,253}$)[a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})*$/;

/** Returns the canonical apex, or null if the text is not a domain name. */
function apexOfText(text: string): string | null {
  // `join` makes a new string. A concatenation would keep alive the file path that `text` was cut
  // from.
  if (PLAIN_APEX.test(text)) return [text, "."].join("");
  const name = nameFromText(text);
  return name && nameToText(lowerName(name));
}

const compareApexes = (a: { apex: string }, b: { apex: string }): number =>
  compareByCodeUnits(a.apex, b.apex);

/** Gives each zone its canonical apex, and returns each apex once, in order. */
function sortFolderZones(list: readonly FoundZone[], faults: Fault[]): readonly FoundZone[] {
  const zones: FoundZone[] = [];
  for (const { apex: text, file, place } of list) {
    const apex = apexOfText(text);
    if (apex !== null) zones.push({ apex, file, place });
    else
      faults.push(
        fault("CONFIG_NAME", place, `${file}: ${JSON.stringify(text)} is not a domain name`),
      );
  }

  let kept: FoundZone | undefined;
  return zones.sort(compareApexes).filter((zone) => {
    if (kept?.apex !== zone.apex) kept = zone;
    // A folder and a glob may both lead to one file.
    else if (kept.file !== zone.file)
      faults.push(twoFilesFault(zone.apex, kept.file, zone.file, zone.place));
    return kept === zone;
  });
}

/** The map and the regions of an alias are checked later, in check-policies.ts. */
function decodeAliases(
  origin: Uint8Array,
  { aliases: rows = {}, primaries }: ZoneFields,
  path: Path,
  placeOf: PlaceOf,
  faults: Fault[],
): Pick<Zone, "aliases"> {
  const entries = Object.entries(rows).flatMap(([written, { map, regions: list }]) => {
    const owner = parseOwner(written, origin);
    const place = placeOf([...path, written], "key");
    if (owner === null || !isSubdomain(owner, origin)) {
      faults.push(
        fault("CONFIG_NAME", place, `${JSON.stringify(written)} is not a name in the zone`),
      );
      return [];
    }

    if (primaries !== undefined) {
      const detail = "a secondary zone does not resolve ALIAS records, so it cannot have aliases";
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", place, detail));
    }

    const regions = list.map((region) =>
      typeof region === "string"
        ? { location: region }
        : { location: region.region, subnet: region.subnet },
    );
    return [[nameToText(lowerName(owner)), { map, regions }] as const];
  });
  return entries.length === 0 ? {} : { aliases: Object.fromEntries(entries) };
}
