// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the rows of `sources`, the discovery sources that list endpoints, and the setting
 * `allowAddresses`.
 */
import { append } from "../../../base/common/append.ts";
import { fault } from "../../../base/common/faults.ts";
import { hashText, mixHash, NAME_HASH_ROOT } from "../../../base/common/hash.ts";
import { type Prefix, parseNetwork, printPrefix } from "../../geo/prefix.ts";
import { checkWithSchema } from "../issues.ts";
import type { Listing } from "../listings.ts";
import { valueAt } from "../place.ts";
import { allowAddressesField, SOURCE_KINDS, type SourceFields } from "../schema/schema-sources.ts";
import type { DesiredState } from "../types.ts";
import type { DiscoverySource } from "../types-sources.ts";
import { canonicalText } from "../written.ts";
import {
  decodeConsul,
  decodeFile,
  decodeKubernetes,
  decodeSrv,
  decodeUrl,
} from "./decode-listings.ts";
import type { RowContext } from "./decode-rows.ts";

/** `fields` has exactly one kind. */
function decodeListing(
  id: string,
  fields: SourceFields,
  labels: readonly string[],
  context: RowContext,
): Listing {
  const contextFor = (kind: string) => ({ ...context, path: ["sources", id, kind], labels });
  if (fields.kubernetes) return decodeKubernetes(fields.kubernetes, contextFor("kubernetes"));
  if (fields.consul) return decodeConsul(fields.consul, contextFor("consul"));
  if (fields.srv) return decodeSrv(fields.srv, contextFor("srv"));
  if (fields.url) return decodeUrl(fields.url, contextFor("url"));
  return decodeFile(fields.file!, contextFor("file"));
}

/** Null if it does not have exactly one kind. */
export function decodeSource(
  id: string,
  fields: SourceFields,
  context: RowContext,
): DiscoverySource | null {
  const { raw, placeOf, faults } = context;
  const path = ["sources", id];
  const [kind, other] = SOURCE_KINDS.filter((key) => valueAt(raw, [...path, key]) !== undefined);
  if (kind === undefined || other !== undefined) {
    const key = kind === undefined ? "CONFIG_KEY_MISSING" : "CONFIG_KEYS_EXCLUSIVE";
    const detail = `source ${id} needs exactly one of ${SOURCE_KINDS.join(", ")}`;
    faults.push(fault(key, placeOf(other === undefined ? path : [...path, other], "key"), detail));
    return null;
  }

  // The schema has already reported its wrong shape.
  if (fields[kind] === undefined) return null;

  const { pop = null, weight, capacity, labels, pops, probeTargetPort = kind === "srv" } = fields;
  const { holdBelowRatio, holdSecs, identity } = fields;
  const identityLabels = identity === undefined || identity === "address" ? [] : [identity];
  const labelNames = [...new Set([...Object.values(labels), ...identityLabels])].sort();

  // The lookup's key changes whenever the listing's settings or its labels change.
  const written = canonicalText([kind, valueAt(raw, [...path, kind]), labelNames]);
  const key = `${id} ${(mixHash(hashText(NAME_HASH_ROOT, written)) >>> 0).toString(16)}`;
  const lookup = { ...decodeListing(id, fields, labelNames, context), key };

  const rules = { pop, weight, capacity, labels, pops, probeTargetPort, holdBelowRatio, holdSecs };
  return { id, lookup, ...rules, ...(identity && { identity }) };
}

export function decodeAllowAddresses({
  raw,
  placeOf,
  faults,
}: RowContext): Pick<DesiredState, "allowAddresses"> {
  const { allowAddresses: written = null } = raw;
  if (written === null) return {};

  const result = checkWithSchema(allowAddressesField, written, ["allowAddresses"], placeOf);
  append(faults, result.faults);
  const networks = (result.value ?? []).map((text) => printPrefix(parseNetwork(text) as Prefix));
  return networks.length === 0 ? {} : { allowAddresses: networks.sort() };
}
