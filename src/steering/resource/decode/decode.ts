// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the operator's configuration to the desired state: shapes checked, defaults filled in,
 * short forms expanded, names absolute, addresses in their canonical form, lists sorted by id.
 *
 * Each resource is checked by itself, not the document as a whole, because one bad endpoint must
 * not hide the errors of all others. A resource with a wrong shape is listed in `broken`, so that
 * references to it are not reported as missing. Its valid parts are in the state, so that they are
 * checked too. A state with anything broken is never served.
 *
 * Invariants
 *   R1  Nothing is thrown for any `raw`. Every error becomes a fault.
 *   R2  The state depends on the content alone: not on the order of keys, nor on short forms.
 */

import { append } from "../../../base/common/append.ts";
import type { Fault } from "../../../base/common/faults.ts";
import { findReplacementCountry } from "../country.ts";
import { checkWithSchema } from "../issues.ts";
import { markLearningMaps } from "../learning-maps.ts";
import type { PlaceOf } from "../place.ts";
import { decodeRecords } from "../records.ts";
import type {
  MapFields,
  PolicyFields,
  PoolFields,
  PopFields,
  SectionName,
  ZoneFields,
} from "../schema/schema.ts";
import type { LoadFields } from "../schema/schema-load.ts";
import type { ProbeFields } from "../schema/schema-probes.ts";
import type { SigningFields } from "../schema/schema-signing.ts";
import type { SourceFields } from "../schema/schema-sources.ts";
import { zoneTemplateFields } from "../schema/schema-template.ts";
import {
  type KeyFields,
  type ProducedCatalogFields,
  type RemoteFields,
  type ZoneDefaultsFields,
  zoneDefaultsFields,
} from "../schema/schema-transfer.ts";
import type { PlainState } from "../types.ts";
import { decodeProducedCatalogs } from "./decode-catalog.ts";
import { decodeLoad } from "./decode-load.ts";
import { decodeMap } from "./decode-maps.ts";
import { decodeProbe } from "./decode-probes.ts";
import { decodeKey, decodeRemote, type TransferContext } from "./decode-remotes.ts";
import {
  compareByCodeUnits,
  decodeActivePeriod,
  decodePolicy,
  decodePool,
  type RowContext,
} from "./decode-rows.ts";
import { createDnssecDecoder, decodeSigning } from "./decode-signing.ts";
import { decodeAllowAddresses, decodeSource } from "./decode-sources.ts";
import type { WrittenSteer } from "./decode-steers.ts";
import { decodeDefaults } from "./decode-transfer.ts";
import { decodeZones, type FoundZone } from "./decode-zones.ts";
import { readSection, type Section } from "./sections.ts";

export interface DecodeOptions {
  readonly placeOf: PlaceOf;
  /** Makes a path from the configuration absolute. */
  readonly resolvePath: (path: string) => string;
  /** The database file that `country: default` selects. */
  readonly defaultCountryFile: string;
  /** The zone files that were found in zone folders and by globs. */
  readonly foundZones: readonly FoundZone[];
  /** The absolute path of the folder for secondary zones. */
  readonly zonesFolder: string;
  /** The absolute path of the folder for learned data. */
  readonly learnedFolder: string;
  /**
   * If `raw` is only part of a configuration: the id of its only map, or "". By default it is
   * derived from `raw`.
   */
  readonly soleMap?: string;
}

/** The state, and what the checks of `check.ts` need besides. */
export interface Decoded {
  readonly state: PlainState;
  /**
   * Ids of the resources with a wrong shape, by section. The state has only their valid parts, if
   * any.
   */
  readonly broken: Readonly<Record<SectionName, ReadonlySet<string>>>;
  /** Steered names as written, with the paths of their keys. */
  readonly steers: readonly WrittenSteer[];
}

/** Decodes the sections with resources, and ignores the other keys of `raw`. */
export function decodeState(
  raw: Readonly<Record<string, unknown>>,
  options: DecodeOptions,
): { decoded: Decoded; faults: readonly Fault[] } {
  const faults: Fault[] = [];
  const { placeOf } = options;
  const checked = readMainSections(raw, placeOf, faults);
  const { pops, probes, loads, pools, maps, policies, keys, remotes, zones } = checked;
  const { zoneParts, steers, signing, catalogs } = decodeZoneSections(
    checked,
    raw,
    options,
    faults,
  );

  const context = { soleMap: findSoleId(raw["maps"]), ...options, faults, raw };
  const popRecords = decodePopRecords(pops, placeOf, faults);
  const sources = readSources(context);

  const state: PlainState = {
    pops: mapRowsSorted(pops.rows, decodePop),
    probes: mapRowsSorted(probes.rows, (id, fields) => decodeProbe(id, fields, context)),
    loads: mapRowsSorted(loads.rows, (id, fields) => decodeLoad(id, fields, context)),
    ...sources.parts,
    pools: mapRowsSorted(pools.rows, (id, fields) => decodePool(id, fields, popRecords, context)),
    ...decodeMapsAndPolicies(maps, policies, context),
    ...zoneParts,
    ...readTemplate(raw, placeOf, faults),
  };

  const allSections = { pops, probes, loads, pools, maps, policies, keys, remotes, signing, zones };
  const broken = collectBrokenIds({ ...allSections, sources, catalogs });
  return { decoded: { state, broken, steers }, faults };
}

function readMainSections(
  raw: Readonly<Record<string, unknown>>,
  placeOf: PlaceOf,
  faults: Fault[],
) {
  return {
    pops: readSection<PopFields>("pops", raw, placeOf, faults),
    probes: readSection<ProbeFields>("probes", raw, placeOf, faults),
    loads: readSection<LoadFields>("loads", raw, placeOf, faults),
    pools: readSection<PoolFields>("pools", raw, placeOf, faults),
    maps: readSection<MapFields>("maps", raw, placeOf, faults),
    policies: readSection<PolicyFields>("policies", raw, placeOf, faults),
    zones: readSection<ZoneFields>("zones", raw, placeOf, faults),
    keys: readSection<KeyFields>("keys", raw, placeOf, faults),
    remotes: readSection<RemoteFields>("remotes", raw, placeOf, faults),
  };
}

/** Decodes the zones and catalogs, and what they refer to. `zoneParts` go into the state. */
function decodeZoneSections(
  { keys, remotes, zones }: ReturnType<typeof readMainSections>,
  raw: Readonly<Record<string, unknown>>,
  options: DecodeOptions,
  faults: Fault[],
) {
  const { placeOf, resolvePath } = options;
  const keyRows = mapRowsSorted(keys.rows, (id, fields) =>
    decodeKey(id, fields, { ...options, faults }),
  );
  const remoteRows = mapRowsSorted(remotes.rows, (id, row) =>
    decodeRemote(id, row, { ...options, faults }),
  );

  const defaults = readDefaults(raw, placeOf, faults);
  const transfer: TransferContext = {
    placeOf,
    resolvePath,
    faults,
    remotes: new Map(remoteRows.map((remote) => [remote.id, remote])),
    remoteIds: new Set([...remotes.rows.keys(), ...remotes.broken]),
    keyIds: new Set([...keys.rows.keys(), ...keys.broken]),
  };
  const lists = decodeDefaults(defaults, transfer);

  const signing = readSection<SigningFields>("signing", raw, placeOf, faults);
  const signingRows = mapRowsSorted(signing.rows, (id, row) => decodeSigning(id, row, transfer));
  const decodeDnssec = createDnssecDecoder(signingRows, signing.broken, transfer);

  const zoneOptions = { ...options, raw, defaults, lists, transfer, decodeDnssec };
  const zonesDecoded = decodeZones(zones.rows, zoneOptions);
  append(faults, zonesDecoded.faults);

  const produced = readSection<ProducedCatalogFields>("catalogs", raw, placeOf, faults);
  const catalogs = decodeProducedCatalogs(
    produced.rows,
    zonesDecoded.zones,
    { defaults, lists },
    transfer,
  );

  const zoneParts = {
    keys: keyRows,
    remotes: remoteRows,
    ...(signingRows.length > 0 && { signing: signingRows }),
    zones: zonesDecoded.zones,
    ...(catalogs.length === 0 ? {} : { catalogs }),
    ...(Object.keys(defaults).length > 0 && { zoneDefaults: defaults }),
  };
  return { zoneParts, steers: zonesDecoded.steers, signing, catalogs: produced };
}

function decodePop(id: string, fields: PopFields): PlainState["pops"][number] {
  const { active, records: _records, ...plain } = fields;
  // A code such as UK is replaced by the official one. The POP's coordinates decide among several.
  const country = findReplacementCountry(fields.country, fields) ?? fields.country;
  return { id, ...plain, ...decodeActivePeriod(active), country };
}

/** Returns the records of each POP, by its id. */
function decodePopRecords(pops: Section<PopFields>, placeOf: PlaceOf, faults: Fault[]) {
  const entries = mapRowsSorted(pops.rows, (id, { records = {} }) => {
    return [id, decodeRecords(records, ["pops", id, "records"], placeOf, faults)] as const;
  });
  return new Map(entries);
}

function decodeMapsAndPolicies(
  mapSection: Section<MapFields>,
  policySection: Section<PolicyFields>,
  context: RowContext,
): Pick<PlainState, "maps" | "policies"> {
  const maps = mapRowsSorted(mapSection.rows, (id, fields) => decodeMap(id, fields, context));
  const policies = mapRowsSorted(policySection.rows, (id, fields) =>
    decodePolicy(id, fields, context),
  );
  return { maps: markLearningMaps(maps, policies), policies };
}

/** Decodes the discovery sources and `allowAddresses`. `parts` go into the state. */
function readSources(context: RowContext) {
  const section = readSection<SourceFields>(
    "sources",
    context.raw,
    context.placeOf,
    context.faults,
  );
  // A source that cannot be decoded leaves its id, a string, and so counts as broken.
  const rows = mapRowsSorted(section.rows, (id, fields) => decodeSource(id, fields, context) ?? id);
  const sources = rows.filter((row) => typeof row !== "string");
  const broken = new Set([...section.broken, ...rows.filter((row) => typeof row === "string")]);
  const parts = { ...(sources.length > 0 && { sources }), ...decodeAllowAddresses(context) };
  return { ...section, broken, parts };
}

function collectBrokenIds(
  allSections: Readonly<Record<SectionName, Section<unknown>>>,
): Decoded["broken"] {
  const entries = Object.entries(allSections).map(([name, { broken }]) => [name, broken]);
  return Object.fromEntries(entries);
}

/** Reads the section `zoneDefaults`. It is empty if it has an error. */
function readDefaults(
  raw: Readonly<Record<string, unknown>>,
  placeOf: PlaceOf,
  faults: Fault[],
): ZoneDefaultsFields {
  const result = checkWithSchema(
    zoneDefaultsFields,
    raw["zoneDefaults"] ?? {},
    ["zoneDefaults"],
    placeOf,
  );
  append(faults, result.faults);
  return result.value ?? {};
}

function readTemplate(
  { zoneTemplate: written = null }: Readonly<Record<string, unknown>>,
  placeOf: PlaceOf,
  faults: Fault[],
): Pick<PlainState, "zoneTemplate"> {
  if (written === null) return {};
  const result = checkWithSchema(zoneTemplateFields, written, ["zoneTemplate"], placeOf);
  append(faults, result.faults);
  return result.value === null ? {} : { zoneTemplate: result.value };
}

/** The id of the only map, which policies then need not name; "" if there are none or several. */
function findSoleId(written: unknown): string {
  if (typeof written !== "object" || written === null) return "";
  const ids = Object.keys(written);
  return ids.length === 1 ? ids[0]! : "";
}

function mapRowsSorted<F, T>(
  rows: ReadonlyMap<string, F>,
  decode: (id: string, fields: F) => T,
): T[] {
  return [...rows.keys()].sort(compareByCodeUnits).map((id) => decode(id, rows.get(id)!));
}
