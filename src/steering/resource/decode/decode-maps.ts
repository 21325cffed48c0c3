// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes one map of the configuration with its rules for networks and ASNs, after the schema has
 * checked its shape. It reports keys of the map that exclude or require each other.
 */

import { fault } from "../../../base/common/faults.ts";
import { parsePrefix, printPrefix } from "../../geo/prefix.ts";
import { listSchemaKeys } from "../issues.ts";
import { type Path, valueAt } from "../place.ts";
import { type MapFields, mapFields, type NetworkFields } from "../schema/schema.ts";
import { hasMistypedKey } from "../suggest.ts";
import type { AsnRule, GeoMap, NetworkRule } from "../types.ts";
import { addFault, compareByCodeUnits, type RowContext } from "./decode-rows.ts";

export function decodeMap(id: string, fields: MapFields, context: RowContext): GeoMap {
  checkMapKeys(id, fields, context);

  const path = ["maps", id];
  // A map names its database in one of two ways. `database` is a file or "builtin"; it also makes
  // distances follow the cables (`isRouted`), and the default granularity finer. `city` or
  // `country` do neither.
  const { database } = fields;
  const resolve = (file: string | undefined) =>
    file === undefined ? "" : context.resolvePath(file);
  const isBuiltin = database === "builtin";
  // `country: default` selects the default database file.
  const usesDefaultCountryFile = fields.country === "default";

  return {
    id,
    cityFile: isBuiltin ? "" : resolve(database ?? fields.city),
    ...(isBuiltin && { isBuiltin }),
    ...(database !== undefined && { isRouted: true }),
    ...(fields.geofeeds?.length && { feedFiles: fields.geofeeds.map(resolve) }),
    countryFile: usesDefaultCountryFile ? context.defaultCountryFile : resolve(fields.country),
    asnFile: resolve(fields.asn),
    ...(fields.latency === undefined ? {} : { latencyFile: resolve(fields.latency) }),
    ...(fields.latencySmoothing === undefined ? {} : { latencySmoothing: fields.latencySmoothing }),
    ...(fields.reachability && { reachability: fields.reachability }),
    ...decodeResolverSource(id, fields, context),
    /**
     * Only a map with a latency file, resolvers, geofeeds or the built-in database needs the
     * folder.
     */
    ...((fields.latency ?? fields.resolvers ?? fields.geofeeds) === undefined && !isBuiltin
      ? {}
      : { listFolder: context.learnedFolder }),
    granularity: fields.granularity ?? (database === undefined ? "country" : "subdivision"),
    networks: decodeNetworks(fields.networks, [...path, "networks"], context),
    asns: decodeAsns(fields.asns, [...path, "asns"], context),
    defaultLocation: fields.default ?? "",
  };
}

/** Reports keys of a map that exclude or require each other. */
function checkMapKeys(id: string, fields: MapFields, context: RowContext): void {
  const path = ["maps", id];
  const { database } = fields;
  if (fields.city !== undefined && fields.country !== undefined) {
    const detail = "give either a city database or a country database, not both";
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, "country"], detail);
  }
  if (database !== undefined && (fields.city ?? fields.country) !== undefined) {
    const detail = "give either database, or city or country";
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, "database"], detail);
  }

  // A mistyped key has a fault of its own.
  const isMistyped = hasMistypedKey(
    valueAt(context.raw, path),
    ["default", "database"],
    listSchemaKeys(mapFields),
  );
  const lacksDefault =
    database === undefined && valueAt(context.raw, [...path, "default"]) === undefined;
  if (lacksDefault && !isMistyped) {
    const place = context.placeOf(path, "key");
    context.faults.push(fault("CONFIG_MAP_NO_DEFAULT", place, `maps.${id}.default is missing`));
  }

  if (fields.asn === undefined && Object.keys(fields.asns).length > 0) {
    const detail = "asns need an ASN database: add the key asn";
    addFault(context, "CONFIG_KEY_MISSING", [...path, "asns"], detail);
  }
}

function decodeResolverSource(
  id: string,
  { resolvers }: MapFields,
  { resolvePath, learnedFolder }: RowContext,
): Pick<GeoMap, "resolverFile" | "learnsResolvers"> {
  if (resolvers === undefined) return {};
  if (resolvers !== "learned") return { resolverFile: resolvePath(resolvers) };
  return { resolverFile: `${learnedFolder}/resolvers-${id}.csv`, learnsResolvers: true };
}

function decodeNetworks(
  rules: MapFields["networks"],
  path: Path,
  context: RowContext,
): NetworkRule[] {
  return Object.keys(rules)
    .sort(compareByCodeUnits)
    .map((name) => {
      const fields = rules[name]!;
      return {
        name,
        prefixes: fields.prefixes.map(canonicalPrefix),
        ...decodeRulePlace(fields, [...path, name], context),
      };
    });
}

function decodeAsns(rules: MapFields["asns"], path: Path, context: RowContext): AsnRule[] {
  return Object.keys(rules)
    .sort(compareByCodeUnits)
    .map((name) => {
      const fields = rules[name]!;
      // An AS number is written as 64500 or as AS64500.
      const asns = fields.asns.map((asn) =>
        typeof asn === "number" ? asn : Number(asn.slice("AS".length)),
      );
      return { name, asns, ...decodeRulePlace(fields, [...path, name], context) };
    });
}

function decodeRulePlace(
  fields: Pick<NetworkFields, "location" | "latitude" | "longitude">,
  path: Path,
  context: RowContext,
): Pick<NetworkRule, "location" | "latitude" | "longitude"> {
  if ((fields.latitude === undefined) !== (fields.longitude === undefined)) {
    const [given, other] =
      fields.latitude === undefined ? ["longitude", "latitude"] : ["latitude", "longitude"];
    addFault(
      context,
      "CONFIG_KEY_MISSING",
      [...path, given!],
      `${given} is given without ${other}`,
    );
  }
  return {
    location: fields.location ?? null,
    latitude: fields.latitude ?? null,
    longitude: fields.longitude ?? null,
  };
}

function canonicalPrefix(text: string): string {
  // An accepted IPv4 prefix is already canonical.
  if (!text.includes(":")) return text;
  const prefix = parsePrefix(text);
  return typeof prefix === "string" ? text : printPrefix(prefix);
}
