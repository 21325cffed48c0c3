// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the configuration of catalog zones (RFC 9432). A catalog that this server consumes has
 * *templates*, the settings of its member zones: one for all members, and others by group (§4.4.2).
 *
 * Missing options of a template come from the next more general one: a group inherits from
 * `members`, and `members` from the catalog's own row. So with `catalog: true` alone, members are
 * served like the catalog itself, and a group lists only its differences.
 *
 * `decodeProducedCatalogs` decodes the catalogs that this server produces.
 */
import { fault } from "../../../base/common/faults.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { findZoneByApex } from "../changes.ts";
import type { Path } from "../place.ts";
import type {
  CatalogFields,
  ProducedCatalogFields,
  ZoneDefaultsFields,
} from "../schema/schema-transfer.ts";
import { pickDnssec } from "../signing.ts";
import type { CatalogTemplates, MemberTemplate, ProducedCatalog, Zone } from "../types.ts";
import { keepOpenList } from "./decode-access.ts";
import type { TransferContext } from "./decode-remotes.ts";
import { canonicalName, compareByCodeUnits } from "./decode-rows.ts";
import type { DnssecDecoder } from "./decode-signing.ts";
import { type AccessDefaults, decodeTransfer } from "./decode-transfer.ts";

interface Decoders {
  readonly transfer: TransferContext;
  readonly decodeDnssec: DnssecDecoder;
}

/**
 * Decodes the option `catalog` of a zone. Returns null for a zone that is not a catalog (`false`);
 * `true` is a catalog without settings of its own. `zoneSettings` are those of the catalog zone
 * itself.
 */
export function decodeCatalog(
  fields: boolean | CatalogFields,
  zoneSettings: MemberTemplate,
  path: Path,
  decoders: Decoders,
): CatalogTemplates | null {
  if (fields === false) return null;
  const { faults, placeOf } = decoders.transfer;
  const { members: common, groups: rows } = fields === true ? EMPTY : fields;

  // Members do not inherit the catalog's `allowUpdate`.
  const base = { ...zoneSettings, transfer: { ...zoneSettings.transfer, allowUpdate: [] } };
  const members = decodeTemplate(common, base, [...path, "members"], decoders);
  const groups = Object.entries(rows).map(([group, row]) => {
    return { group, template: decodeTemplate(row, members, [...path, "groups", group], decoders) };
  });

  const templates = [members, ...groups.map(({ template }) => template)];
  if (templates.every(({ transfer }) => transfer.primaries.length === 0)) {
    const detail =
      "the member zones have no primaries: set primaries for the catalog zone, or in catalog.members";
    faults.push(fault("CONFIG_CATALOG_PRIMARIES", placeOf(path), detail));
  }
  return { members, groups };
}

const EMPTY: CatalogFields = { members: {}, groups: {} };

/** Decodes the settings of member zones. Each key that `fields` lacks comes from `inherited`. */
function decodeTemplate(
  fields: CatalogFields["members"],
  inherited: MemberTemplate,
  path: Path,
  { transfer: context, decodeDnssec }: Decoders,
): MemberTemplate {
  // `decodeTransfer` wants its defaults in two parts: options in their written form, and decoded
  // access lists.
  const { notify, notifyNs, steered, zonemd, ...lists } = inherited.transfer;
  const defaults = { notify: [...notify], notifyNs, transferSteered: steered, zonemd };
  const transfer = decodeTransfer(fields, defaults, lists, path, context);
  const primaries = fields.primaries ?? inherited.transfer.primaries;
  const dnssec = decodeDnssec(fields, path, pickDnssec(inherited));
  return {
    transfer: { ...transfer, primaries },
    strict: fields.strict ?? inherited.strict,
    ...dnssec,
  };
}

/** Octets of the longest name of a catalog that leaves room for `group.<id>.zones`. */
const APEX_SIZE_MAX = 200;

/**
 * Decodes the produced catalogs, sorted by apex. From `zoneDefaults` they inherit only `notify`
 * and `allowTransfer`.
 */
export function decodeProducedCatalogs(
  rows: ReadonlyMap<string, ProducedCatalogFields>,
  zones: readonly Zone[],
  { defaults, lists }: { readonly defaults: ZoneDefaultsFields; readonly lists: AccessDefaults },
  context: TransferContext,
): readonly ProducedCatalog[] {
  const catalogs = new Map<string, ProducedCatalog>();
  for (const [written, row] of rows) {
    const { zones: members, exceptZones = [], includePrivate, ...fields } = row;
    const path = ["catalogs", written];
    const place = context.placeOf(path, "key");
    // Octets in wire form. An invalid name gives 0, and the root 1.
    const size = nameFromText(written)?.length ?? 0;
    if (size < 2 || size > APEX_SIZE_MAX) {
      const detail = `${JSON.stringify(written)} is not a domain name of at most ${APEX_SIZE_MAX} bytes`;
      context.faults.push(fault("CONFIG_NAME", place, detail));
      continue;
    }

    const apex = canonicalName(written);
    if (catalogs.has(apex) || findZoneByApex({ zones }, apex) !== undefined) {
      context.faults.push(fault("CONFIG_ZONE_TWICE", place, `there is already a zone ${apex}`));
      continue;
    }

    // This server generates the catalog, so it accepts neither NOTIFY nor updates for it.
    const accessDefaults = { allowTransfer: lists.allowTransfer, allowNotify: [], allowUpdate: [] };
    const transfer = decodeTransfer(
      fields,
      { notify: defaults.notify },
      accessDefaults,
      path,
      context,
    );
    catalogs.set(apex, {
      apex,
      zones: members,
      exceptZones,
      ...(includePrivate !== undefined && { includePrivate }),
      transfer: { ...keepOpenList(transfer, fields.allowQuery), isProduced: true },
    });
  }
  return [...catalogs.values()].sort((a, b) => compareByCodeUnits(a.apex, b.apex));
}
