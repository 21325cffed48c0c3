// SPDX-License-Identifier: Apache-2.0
/**
 * How the members of a catalog are served: a template for all, and others by group (RFC 9432 §4.4.2).
 *
 * Missing options of a template come from the next more general one: a group inherits from
 * `members`, and `members` from the catalog's own row. So with `catalog: true` alone, members are
 * served like the catalog itself, and a group lists only its differences.
 */
import { fault } from "../base/faults.ts";
import { decodeTransfer, type TransferContext } from "./decode-transfer.ts";
import type { Path } from "./place.ts";
import type { CatalogFields } from "./schema-transfer.ts";
import type { CatalogTemplates, MemberTemplate } from "./types.ts";

/** Null for a zone that is no catalog. `own`: the settings of the catalog zone itself. */
export function decodeCatalog(
  fields: boolean | CatalogFields,
  own: MemberTemplate,
  path: Path,
  context: TransferContext,
): CatalogTemplates | null {
  if (fields === false) return null;
  const { members: common, groups: rows } = fields === true ? EMPTY : fields;
  // Members are not changed by UPDATE, even where the catalog is.
  const base = { ...own, transfer: { ...own.transfer, allowUpdate: [] } };
  const members = templateOf(common, base, [...path, "members"], context);
  const groups = Object.entries(rows).map(([group, row]) => {
    return { group, template: templateOf(row, members, [...path, "groups", group], context) };
  });
  const all = [members, ...groups.map(({ template }) => template)];
  if (all.every(({ transfer }) => transfer.primaries.length === 0)) {
    const detail = "neither the catalog nor the template of its members has primaries";
    context.faults.push(fault("CONFIG_CATALOG_PRIMARIES", context.placeOf(path), detail));
  }
  return { members, groups };
}

const EMPTY: CatalogFields = { members: {}, groups: {} };

function templateOf(
  fields: CatalogFields["members"],
  behind: MemberTemplate,
  path: Path,
  context: TransferContext,
): MemberTemplate {
  const { notify, steered, ...lists } = behind.transfer;
  const defaults = { notify: [...notify], transferSteered: steered };
  const transfer = decodeTransfer(fields, defaults, lists, path, context);
  const primaries = fields.primaries ?? behind.transfer.primaries;
  return { transfer: { ...transfer, primaries }, strict: fields.strict ?? behind.strict };
}
