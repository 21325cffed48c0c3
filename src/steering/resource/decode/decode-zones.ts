// SPDX-License-Identifier: Apache-2.0
/**
 * Combines zones from two sources: rows of the configuration, and files in zone folders.
 *
 * A row may add steering to a zone whose file is in a folder, so a row without a file is not always
 * an error. Two files for one zone are an error: operators should not have to guess which one is
 * used.
 */
import { append } from "../../../base/common/append.ts";
import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import {
  isSubdomain,
  labelCount,
  lowerName,
  nameFromText,
  nameToText,
} from "../../../dns/protocol/names.ts";
import { keysOf } from "../issues.ts";
import { type Path, type PlaceOf, valueAt } from "../place.ts";
import { steerFields, type ZoneFields, zoneFields } from "../schema/schema.ts";
import type { ZoneDefaultsFields } from "../schema/schema-transfer.ts";
import type { Dnssec } from "../signing.ts";
import { compactNames } from "../steered-names.ts";
import { hasMistyped } from "../suggest.ts";
import type { SteeredName, Zone, ZoneTransfer } from "../types.ts";
import { decodeCatalog } from "./decode-catalog.ts";
import { decodeForward } from "./decode-forward.ts";
import { byCode } from "./decode-rows.ts";
import type { DnssecDecoder } from "./decode-signing.ts";
import {
  type AccessDefaults,
  decodeTransfer,
  listsWithRemotes,
  type TransferContext,
} from "./decode-transfer.ts";

/** A zone file in a folder. The apex is a domain name in any case, with or without final dot. */
export interface FoundZone {
  readonly apex: string;
  /** Absolute. */
  readonly file: string;
  /** The row of `zoneFolders` that led to it. */
  readonly place: Place;
}

/** A steered name together with where its parts are written. */
export interface WrittenSteer {
  readonly zone: string;
  readonly steered: SteeredName;
  /** Path of the policy's id. */
  readonly policyPath: Path;
  /** Path of the list of types; null if the default stands in for it. */
  readonly typesPath: Path | null;
}

export interface ZoneOptions {
  /** The document, to distinguish a written list of types from the default. */
  readonly raw: unknown;
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  readonly foundZones: readonly FoundZone[];
  readonly zonesFolder: string;
  readonly defaults: ZoneDefaultsFields;
  readonly lists: AccessDefaults;
  readonly transfer: TransferContext;
  readonly decodeDnssec: DnssecDecoder;
}

export interface ZonesDecoded {
  readonly zones: readonly Zone[];
  readonly steers: readonly WrittenSteer[];
  readonly faults: readonly Fault[];
}

/** The transfer settings of a row, beside its catalog. */
const TRANSFER_KEYS = [
  ...(["primaries", "notify", "notifyNs", "catalogGroups", "transferSteered"] as const),
  ...(["allowQuery", "allowTransfer", "allowNotify", "allowUpdate"] as const),
  ...(["allowUpdateForwarding", "zonemd"] as const),
];

/** Where a zone comes from. */
const SOURCE_KEYS = ["file", "primaries", "forward"];
const ZONE_KEYS = keysOf(zoneFields);

function noFile(apex: string, row: unknown, place: Place): readonly Fault[] {
  if (hasMistyped(row, SOURCE_KEYS, ZONE_KEYS)) return [];
  const detail = `${apex} has no file, neither here nor in a zone folder`;
  return [fault("CONFIG_ZONE_NO_FILE", place, detail)];
}

function noName(written: string, place: Place): Fault {
  return fault("CONFIG_NAME", place, `${JSON.stringify(written)} is not a domain name`);
}

function twoFiles(apex: string, first: string, second: string, place: Place): Fault {
  return fault("CONFIG_ZONE_TWICE", place, `${apex} has two zone files: ${first} and ${second}`);
}

/** Empty if the zone has none. */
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
      const at = inRow === undefined ? "primaries" : "file";
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf([...path, at]), detail));
    }
    return savedFile(zonesFolder, apex);
  }
  const file = inRow === undefined ? inFolder?.file : resolvePath(inRow);
  if (file === undefined) {
    faults.push(...noFile(apex, valueAt(raw, path), placeOf(path, "key")));
  } else if (inFolder !== undefined && inFolder.file !== file) {
    faults.push(twoFiles(apex, file, inFolder.file, placeOf([...path, "file"])));
  }
  return file ?? "";
}

/** Zones sorted by apex, each apex once. */
export function decodeZones(
  rows: ReadonlyMap<string, ZoneFields>,
  options: ZoneOptions,
): ZonesDecoded {
  const { defaults, lists, decodeDnssec } = options;
  const usual = decodeDnssec(defaults, ["zoneDefaults"], {});
  const faults: Fault[] = [];
  const steers: WrittenSteer[] = [];
  const found = foundByApex(options.foundZones, faults);
  const zones = new Map<string, Zone>();
  /** By apex: the key of its row. */
  const keys = new Map<string, string>();
  // One value for all that say nothing of their own: it crosses threads with each configuration.
  let common: ZoneTransfer | null = null;

  for (const [written, fields] of rows) {
    const path = ["zones", written];
    const place = (): Place => options.placeOf(path, "key");
    const name = nameFromText(written);
    if (name === null) {
      faults.push(noName(written, place()));
      continue;
    }
    const apex = nameToText(lowerName(name));
    const before = keys.get(apex);
    if (before !== undefined) {
      const { line } = options.placeOf(["zones", before], "key");
      const detail = `${apex} is already configured at line ${line}`;
      faults.push(fault("CONFIG_ZONE_TWICE", place(), detail));
      continue;
    }
    keys.set(apex, written);
    const inFolder = found.get(apex);
    const forwarded = decodeForward(apex, fields, path, inFolder?.file, options);
    if (forwarded !== null) {
      zones.set(apex, forwarded);
      continue;
    }
    const file = decodeFile(apex, fields, path, inFolder, options, faults);
    const steered = decodeSteers(apex, name, fields.steer, [...path, "steer"], options, faults);
    append(steers, steered);
    const strict = fields.strict ?? defaults.strict ?? false;
    const dnssec = decodeDnssec(fields, path, usual);
    const isCommon = TRANSFER_KEYS.every((key) => fields[key] === undefined) && !fields.catalog;
    let transfer: ZoneTransfer | null = isCommon ? common : null;
    if (transfer === null) {
      const own = decodeTransfer(fields, defaults, lists, path, options.transfer);
      const base = { transfer: own, strict, ...dnssec };
      const catalog = decodeCatalog(fields.catalog, base, [...path, "catalog"], options);
      transfer = { ...own, catalog };
      if (isCommon) common = transfer;
    }
    const names = compactNames(steered.map((one) => one.steered));
    // Nobody validates a catalog: its setting is for its members.
    const signed = transfer.catalog === null ? dnssec : null;
    const aliases = decodeAliases(name, fields, [...path, "aliases"], options.placeOf, faults);
    const named = !isCommon && listsWithRemotes(fields, options.transfer.remoteIds);
    zones.set(apex, {
      apex,
      file,
      steered: names,
      transfer,
      strict,
      ...signed,
      ...aliases,
      ...named,
    });
  }
  const all = [...zones.values(), ...zonesWithoutRow(found, keys, usual, options)];
  return { zones: all.sort((a, b) => byCode(a.apex, b.apex)), steers, faults };
}

const NO_NAMES: Zone["steered"] = [];

function zonesWithoutRow(
  found: ReadonlyMap<string, FoundZone>,
  rows: ReadonlyMap<string, string>,
  { dnssec }: Dnssec,
  { defaults, lists, transfer: context }: ZoneOptions,
): Zone[] {
  if (found.keys().every((apex) => rows.has(apex))) return [];
  const transfer = decodeTransfer({}, defaults, lists, ["zoneDefaults"], context);
  const strict = defaults.strict ?? false;
  const zones: Zone[] = [];
  found.forEach(({ file }, apex) => {
    if (rows.has(apex)) return;
    const zone: Zone = { apex, file, steered: NO_NAMES, transfer, strict, isFromFolder: true };
    zones.push(dnssec === undefined ? zone : { ...zone, dnssec });
  });
  return zones;
}

/** Where a zone that comes from elsewhere is kept; octets that file systems mind are written as %xx. */
export function savedFile(folder: string, apex: string): string {
  const stem = apex === "." ? "%2e" : apex.slice(0, -1);
  const name = stem.replaceAll(/[^a-z0-9._-]/g, (c) => `%${c.charCodeAt(0).toString(16)}`);
  return `${folder}/${name.startsWith(".") ? `%2e${name.slice(1)}` : name}.zone`;
}

/** Nearly all names. Up to 253 characters, they have at most 255 octets. */
const PLAIN_APEX = /^(?=.{1,253}$)[a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})*$/;

/** Null if it is no name. */
function apexOfText(text: string): string | null {
  // Joined, because a concatenation would keep the path of the file that `text` was cut from.
  if (PLAIN_APEX.test(text)) return [text, "."].join("");
  const name = nameFromText(text);
  return name && nameToText(lowerName(name));
}

function foundByApex(list: readonly FoundZone[], faults: Fault[]): Map<string, FoundZone> {
  const byApex = new Map<string, FoundZone>();
  for (const zone of list) {
    const apex = apexOfText(zone.apex);
    if (apex === null) {
      const detail = `${zone.file}: ${JSON.stringify(zone.apex)} is not a domain name`;
      faults.push(fault("CONFIG_NAME", zone.place, detail));
      continue;
    }
    const before = byApex.get(apex);
    // A folder and a glob may both lead to one file.
    if (before?.file === zone.file) continue;
    if (before !== undefined) {
      faults.push(twoFiles(apex, before.file, zone.file, zone.place));
      continue;
    }
    byApex.set(apex, zone);
  }
  return byApex;
}

/**
 * A steered owner. `www.example.org` in the zone example.org is that name though its final dot is missing:
 * nobody means www.example.org.example.org, and who does can write it out.
 */
function ownerOf(written: string, origin: Uint8Array): Uint8Array | null {
  const absolute = written.endsWith(".") ? null : nameFromText(`${written}.`);
  const named = absolute !== null && isSubdomain(absolute, origin);
  // The zone `lan` may well have a name `lan`.
  if (named && (absolute.length > origin.length || labelCount(origin) > 1)) return absolute;
  return nameFromText(written, origin);
}

/** The owner that a valid key of `steer` stands for. */
export function steeredOwnerText(written: string, origin: Uint8Array): string {
  return nameToText(lowerName(ownerOf(written, origin)!));
}

/**
 * Whether a name that was completed by the zone was probably meant as it is written: it ends like the
 * zone's name, or differs in the end alone. `www.exmaple.org` and `www.example.com` in example.org.
 */
function looksWhole(written: string, apex: string): boolean {
  const [top, next] = written.toLowerCase().split(".").toReversed();
  const [apexTop, apexNext] = apex.split(".").slice(0, -1).toReversed();
  if (next === undefined || apexNext === undefined) return false;
  return top === apexTop || next === apexNext;
}

function lacksDot(written: string, owner: string, apex: string): boolean {
  return owner === `${written.toLowerCase()}.${apex}` && looksWhole(written, apex);
}

/** Labels in lower case, and without a character that is escaped. */
const PLAIN_NAME = /^[a-z0-9_*-]{1,63}(?:\.[a-z0-9_*-]{1,63})*\.?$/;
/** Of a name and its zone together, so that they are sure to fit into 255 octets. */
const PLAIN_SIZE_MAX = 250;

export interface KeyReader {
  /** The owner that a key of `steer` stands for; null if it is no name in the zone. */
  ownerOf(written: string): string | null;
  hasWarning(written: string, owner: string): boolean;
}

/** For long lists of one zone, whose plain keys need no wire form. */
export function createKeyReader(origin: Uint8Array): KeyReader {
  const apex = nameToText(lowerName(origin));
  const [end, endWithoutDot] = [`.${apex}`, `.${apex.slice(0, -1)}`];
  return {
    ownerOf(written) {
      const isPlain = written.length + apex.length < PLAIN_SIZE_MAX && PLAIN_NAME.test(written);
      if (isPlain && apex !== ".") {
        if (written.endsWith(end)) return written;
        if (written.endsWith(endWithoutDot)) return `${written}.`;
        if (!written.endsWith(".") && written.length !== apex.length - 1) return written + end;
      }
      const owner = ownerOf(written, origin);
      return owner !== null && isSubdomain(owner, origin) ? nameToText(lowerName(owner)) : null;
    },
    hasWarning: (written, owner) => written.includes(".") && lacksDot(written, owner, apex),
  };
}

/** Its map and regions are checked with the policies (check-policies.ts). */
function decodeAliases(
  origin: Uint8Array,
  { aliases: rows = {}, primaries }: ZoneFields,
  path: Path,
  placeOf: PlaceOf,
  faults: Fault[],
): Pick<Zone, "aliases"> {
  const entries = Object.entries(rows).flatMap(([written, { map, regions: list }]) => {
    const owner = ownerOf(written, origin);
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
    const regions = list.map((one) =>
      typeof one === "string" ? { location: one } : { location: one.region, subnet: one.subnet },
    );
    return [[nameToText(lowerName(owner)), { map, regions }] as const];
  });
  return entries.length === 0 ? {} : { aliases: Object.fromEntries(entries) };
}

const DEFAULT_TYPES: readonly string[] = steerFields.parse({ policy: "-" }).types;

/** Steered names of one zone in order of owner. */
function decodeSteers(
  apex: string,
  origin: Uint8Array,
  rows: ZoneFields["steer"],
  path: Path,
  options: ZoneOptions,
  faults: Fault[],
): WrittenSteer[] {
  const steers: WrittenSteer[] = [];
  const taken = new Map<string, Path>();
  const entries = Object.entries(rows).flatMap(([written, row]) =>
    Array.isArray(row)
      ? row.map((one, i) => ({ written, row: one, at: [...path, written, i] }))
      : [{ written, row, at: [...path, written] }],
  );
  for (const { written, row, at } of entries) {
    const place = (): Place => options.placeOf(at, "key");
    const owner = ownerOf(written, origin);
    if (owner === null) {
      faults.push(noName(written, place()));
      continue;
    }
    const text = nameToText(lowerName(owner));
    if (!isSubdomain(owner, origin)) {
      faults.push(fault("CONFIG_STEER_OUTSIDE", place(), `${text} is not in the zone ${apex}`));
      continue;
    }
    if (lacksDot(written, text, apex)) {
      const detail = `${written} has no final dot, so in the zone ${apex} it means ${text}`;
      faults.push(fault("CONFIG_STEER_DOT", place(), detail));
    }
    const short = typeof row === "string";
    const fields = short ? { policy: row, types: DEFAULT_TYPES } : row;
    const isDefault = short || valueAt(options.raw, [...at, "types"]) === undefined;
    const types = isDefault
      ? DEFAULT_TYPES
      : [...new Set(fields.types.map((type) => typeText(typeNumber(type))))].sort(byCode);
    for (const type of types) {
      const key = `${text} ${type}`;
      const before = taken.get(key);
      if (before === undefined) taken.set(key, at);
      else {
        const { line } = options.placeOf(before, "key");
        const detail = `${text} ${type} is already steered${line > 0 ? ` at line ${line}` : ""}`;
        faults.push(fault("CONFIG_STEER_TWICE", place(), detail));
      }
    }
    steers.push({
      zone: apex,
      steered: { owner: text, types, policy: fields.policy },
      policyPath: short ? at : [...at, "policy"],
      typesPath: isDefault ? null : [...at, "types"],
    });
  }
  return steers.sort((a, b) => byCode(a.steered.owner, b.steered.owner));
}
