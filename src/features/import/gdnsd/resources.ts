// SPDX-License-Identifier: Apache-2.0
/**
 * Resolves a resource of gdnsd (`plugin!resource` in a zone) to a list of stages for each row of
 * its map. A stage is a set of addresses that serve together, and the list is in failover order.
 * The type `Lines` holds the result.
 *
 * The plugins in SET_PLUGINS list addresses directly. Resources of metafo and geoip instead have a
 * `dcmap`, which gives each datacenter its addresses or another resource, which may refer to others
 * again. All are flattened into one list, because gdnsd uses the next datacenter when everything
 * inside one is down. Each stage records the resource that it comes from, so that policies can
 * refer to each other in the same way. Cycles, which gdnsd notices only at a query, are reported
 * here.
 */
import { ImportError, note, type Place } from "../draft.ts";
import { type GdnsdMap, isAuto } from "./maps.ts";
import {
  convertSetToStages,
  type Lines,
  parseAddressOrTarget,
  SET_PLUGINS,
  type SetContext,
  type SetSource,
  type Stage,
} from "./sets.ts";
import {
  chainLines,
  EMPTY,
  listStagesAtRow,
  markStagesWithSource,
  mergeStagesByDistance,
  type Whole,
} from "./stages.ts";
import {
  emptyHash,
  expectFlag,
  expectHash,
  expectText,
  expectTexts,
  type Hash,
  type Value,
} from "./text.ts";

export interface ResourceContext extends SetContext {
  readonly plugins: Hash;
  /** A map of geoip by its name. */
  readonly mapOf: (name: string, at: Place) => GdnsdMap;
  /** Resources that were looked up, as `plugin!resource`. */
  readonly used: Set<string>;
  /**
   * The number of lookups for the current record. It is limited, since a few resources that each
   * name the next twice expand to millions.
   */
  readonly lookups: { count: number };
}

const LOOKUPS_MAX = 2000;
/**
 * A chain may pass through eight other policies (check-chains.ts). Deeper resources are inlined
 * into the last one.
 */
const NAMED_DEPTH_MAX = 7;

interface ResourceRequest {
  readonly plugin: string;
  readonly resource: string;
  /** The place in the configuration that refers to it. */
  readonly at: Place;
  /** The datacenter for which it is resolved, if any. */
  readonly place: string | null;
  /** The resources that led to this one, for detecting cycles. */
  readonly around: readonly string[];
}

/** Resolves `plugin!resource` for one record. A row without stages gets the stage EMPTY. */
export function resolveGdnsdResource(
  context: ResourceContext,
  plugin: string,
  resource: string,
  at: Place,
) {
  context.lookups.count = 0;
  const lines = resolveResource(context, { plugin, resource, at, place: null, around: [] });
  const rows = [...lines.rows].map(([row, list]): [string, readonly Stage[]] => [
    row,
    list.length === 0 ? [EMPTY] : list,
  ]);
  return { ...lines, rows: new Map(rows) };
}

/**
 * Resolves one `plugin!resource`. It recurses through `resolveMeta` and `resolveDatacenter`, and
 * ends at the plugins that list addresses.
 */
function resolveResource(context: ResourceContext, request: ResourceRequest): Lines {
  const { plugin, resource, at, around, place } = request;
  const name = `${plugin}!${resource}`;
  if (around.includes(name)) {
    throw new ImportError(at, `${name} refers to itself: ${[...around, name].join(" -> ")}`);
  }

  context.lookups.count += 1;
  if (context.lookups.count > LOOKUPS_MAX)
    throw new ImportError(at, `${name} refers to too many other resources`);
  context.used.add(name);

  const config = context.plugins.entries.get(plugin);
  const isMeta = plugin === "metafo" || plugin === "geoip";
  if (plugin === "reflect") {
    note(context.draft, at, `${name} is left out: a policy cannot answer with a client's address`);
    return linesWithoutMap(at, []);
  }
  if (!isMeta && !SET_PLUGINS.has(plugin))
    throw new ImportError(at, `there is no plugin ${plugin}`);

  const scope = config === undefined ? emptyHash(at) : expectHash(config, plugin);
  if (plugin === "null")
    return linesWithoutMap(
      at,
      convertSetToStages(context, toSetSource(request, scope, emptyHash(at))),
    );
  if (!isMeta) {
    const value = scope.entries.get(resource);
    if (value === undefined) throw new ImportError(at, `${plugin} has no resource ${resource}`);
    return linesWithoutMap(
      value.at,
      convertSetToStages(context, toSetSource(request, scope, value)),
    );
  }

  const resources = expectHash(scope.entries.get("resources") ?? emptyHash(scope.at), "resources");
  // `name/dc` selects one datacenter of the resource `name`, unless a resource has exactly that
  // name.
  const [baseName = "", datacenter] = resource.split("/");
  context.used.add(`${plugin}!${baseName}`);
  const value = resources.entries.get(resource) ?? resources.entries.get(baseName);
  if (value === undefined) throw new ImportError(at, `${plugin} has no resource ${resource}`);

  const meta: Meta = {
    plugin,
    name: baseName,
    hash: expectHash(value, baseName),
    scope,
    around: [...around, name],
    place,
  };

  if (datacenter === undefined || resources.entries.has(resource)) {
    const lines = resolveMeta(context, meta);
    // `place` is set if a datacenter of another resource refers to this one.
    const mayGetOwnPolicy = place !== null && around.length < NAMED_DEPTH_MAX;
    return mayGetOwnPolicy ? markStagesWithSource(name, lines) : lines;
  }
  return resolveDatacenter(context, meta, datacenter) ?? throwMissingDatacenter(meta, datacenter);
}

const linesWithoutMap = (at: Place, stages: readonly Stage[]): Lines => ({
  at,
  map: null,
  rows: new Map([["default", stages]]),
  together: false,
});

function toSetSource(
  { plugin, resource, place }: ResourceRequest,
  scope: Hash,
  value: Value,
): SetSource {
  return { plugin, name: resource, place, value, scopes: [scope] };
}

/** A resource of metafo or geoip. */
interface Meta {
  readonly plugin: string;
  readonly name: string;
  readonly hash: Hash;
  /** Settings of the plugin as a whole. */
  readonly scope: Hash;
  /** The resources that led to this one, and this one itself. */
  readonly around: readonly string[];
  /** The datacenter of the enclosing resource for which this one is resolved. */
  readonly place: string | null;
}

function throwMissingDatacenter({ name, hash }: Meta, datacenter: string): never {
  throw new ImportError(hash.at, `resource ${name} has no datacenter ${datacenter} in its dcmap`);
}

/**
 * Resolves a whole resource of metafo (a fixed order of datacenters) or geoip (an order for each
 * row of its map).
 */
function resolveMeta(context: ResourceContext, meta: Meta): Lines {
  const { plugin, name, hash } = meta;
  const resolver = createDatacenterResolver(context, meta);
  const whole = { draft: context.draft, name, at: hash.at };

  if (plugin === "metafo") {
    const written = hash.entries.get("datacenters");
    if (written === undefined)
      throw new ImportError(hash.at, `resource ${name} has no datacenters`);
    const chain = chainLines(whole, resolver.resolveList(expectTexts(written, "datacenters")));
    // `together`: A and AAAA come from the same datacenter.
    return { ...chain, together: true, at: hash.at };
  }

  const value = hash.entries.get("map");
  if (value === undefined) throw new ImportError(hash.at, `resource ${name} has no map`);
  const map = context.mapOf(expectText(value, "map"), value.at);
  const lines = { map, rows: resolveRows(whole, resolver, map), together: true, at: hash.at };
  return resolver.skipsFirst ? skipNearest(context, meta, map, lines) : lines;
}

interface DatacenterResolver {
  /**
   * The option `skip_first`: the first datacenter of a list is left out, unless it is the only one.
   */
  readonly skipsFirst: boolean;
  /** Returns null for a missing datacenter, if `undefined_datacenters_ok` allows that. */
  resolveOne(datacenter: string): Lines | null;
  /** Resolves a list in failover order, and applies `skip_first`. */
  resolveList(list: readonly string[]): readonly Lines[];
}

/** Creates a resolver for the datacenters of a resource, which remembers its results. */
function createDatacenterResolver(context: ResourceContext, meta: Meta): DatacenterResolver {
  const { hash, scope } = meta;
  const skipsFirst = expectFlag(
    hash.entries.get("skip_first") ?? scope.entries.get("skip_first"),
    "skip_first",
  );
  const undefinedOk = expectFlag(
    scope.entries.get("undefined_datacenters_ok"),
    "undefined_datacenters_ok",
  );

  const resolved = new Map<string, Lines | null>();
  const resolveOne = (datacenter: string): Lines | null => {
    if (!resolved.has(datacenter))
      resolved.set(datacenter, resolveDatacenter(context, meta, datacenter));
    return (
      resolved.get(datacenter) ?? (undefinedOk ? null : throwMissingDatacenter(meta, datacenter))
    );
  };
  const resolveList = (list: readonly string[]): readonly Lines[] => {
    const used = skipsFirst && list.length > 1 ? list.slice(1) : list;
    return used.flatMap((datacenter) => resolveOne(datacenter) ?? []);
  };
  return { skipsFirst, resolveOne, resolveList };
}

/** Returns the stages of a geoip resource for each row of its map. */
function resolveRows(whole: Whole, resolver: DatacenterResolver, map: GdnsdMap): Lines["rows"] {
  const rows = [...map.rows].map(([location, list]): [string, readonly Stage[]] => {
    if (!isAuto(list)) {
      const stages = listStagesAtRow(whole, resolver.resolveList(list), map, location);
      return [location, stages.length === 0 ? [EMPTY] : stages];
    }

    // The row is `auto`: all datacenters with coordinates compete by distance.
    const candidates = [...map.points.keys()].flatMap((datacenter): [string, Lines][] => {
      const resolved = resolver.resolveOne(datacenter);
      return resolved === null ? [] : [[datacenter, resolved]];
    });
    return [location, mergeStagesByDistance(whole, candidates, map, location)];
  });
  return new Map(rows);
}

/** Applies `skip_first` to the rows that are ordered by distance, or notes that it cannot. */
function skipNearest(
  { draft }: ResourceContext,
  { name, hash, around }: Meta,
  map: GdnsdMap,
  lines: Lines,
): Lines {
  const distanceRowCount = [...map.rows.values()].filter(isAuto).length;
  if (distanceRowCount === 0 || map.points.size === 1) return lines;
  // A policy skips the nearest datacenter in all of its rows, or in none. So all rows must be by
  // distance, and the zone must name this resource directly (`around` has only itself).
  if (distanceRowCount === map.rows.size && around.length === 1) return { ...lines, skip: true };

  const text = `skip_first of ${name} is not mapped where datacenters are ordered by distance`;
  note(draft, hash.at, text);
  return lines;
}

/**
 * Resolves the entry of one datacenter in a resource's `dcmap`. Returns null if there is none. The
 * entry is a reference to another resource, a CNAME target, one or more addresses, or a hash that
 * defines a resource on the spot.
 */
function resolveDatacenter(context: ResourceContext, meta: Meta, datacenter: string): Lines | null {
  const { name, hash, scope, around } = meta;
  const dcmap = hash.entries.get("dcmap");
  if (dcmap === undefined) throw new ImportError(hash.at, `resource ${name} has no dcmap`);
  const value = expectHash(dcmap, "dcmap").entries.get(datacenter);
  if (value === undefined) return null;

  const ownScope = value.kind === "hash" ? [value] : [];
  // The innermost `plugin` setting applies: that of the entry, of the resource, or of the plugin as
  // a whole.
  const scopeWithPlugin = [...ownScope, hash, scope].find(({ entries }) => entries.has("plugin"));
  const defaultPlugin =
    scopeWithPlugin === undefined
      ? "multifo"
      : expectText(scopeWithPlugin.entries.get("plugin")!, "plugin");
  const at = value.at;
  const request = { at, place: datacenter, around, resource: `${name}-${datacenter}` };

  if (value.kind === "text") {
    // A reference is `%plugin!resource`, or `!resource` for the default plugin.
    const [, plugin = defaultPlugin, resource] = /^(?:%([^!]*))?!(.+)$/.exec(value.text) ?? [];
    if (resource !== undefined)
      return resolveResource(context, { ...request, plugin: plugin || defaultPlugin, resource });
    if (parseAddressOrTarget(value, value.text).target !== undefined) {
      return linesWithoutMap(
        at,
        convertSetToStages(context, toSetSource({ ...request, plugin: "static" }, scope, value)),
      );
    }
  }

  // An address or a list of addresses always uses multifo, whatever the resource's default plugin
  // is.
  const plugin = value.kind === "hash" ? defaultPlugin : "multifo";
  const withInherited = addInheritedKeys(value, [hash, scope]);
  if (plugin === "metafo") {
    return resolveMeta(context, {
      ...meta,
      plugin,
      name: request.resource,
      hash: withInherited,
      place: datacenter,
    });
  }

  if (!SET_PLUGINS.has(plugin))
    throw new ImportError(at, `there is no plugin ${plugin} for addresses`);
  const settings = context.plugins.entries.get(plugin);
  const pluginScope = settings?.kind === "hash" ? settings : emptyHash(at);
  return linesWithoutMap(
    at,
    convertSetToStages(context, toSetSource({ ...request, plugin }, pluginScope, withInherited)),
  );
}

/** Keys that belong to metafo and geoip themselves, and so are not inherited. */
const META_KEYS: ReadonlySet<string> = new Set([
  "datacenters",
  "dcmap",
  "map",
  "skip_first",
  "plugin",
  "resources",
  "maps",
  "undefined_datacenters_ok",
]);

/** Returns the hash of a datacenter, plus the keys that it inherits from the enclosing hashes. */
function addInheritedKeys(value: Value, enclosing: readonly Hash[]): Hash {
  const items = value.kind === "array" ? value.items : [value];
  // Addresses without labels get the labels 1, 2 and so on.
  const ownEntries =
    value.kind === "hash"
      ? [...value.entries]
      : items.map((item, i): [string, Value] => [`${i + 1}`, item]);

  // A later entry replaces an earlier one, so the outermost hash comes first.
  const outerEntries = enclosing.toReversed().flatMap(({ entries }) => [...entries]);
  const rows = [...outerEntries.filter(([key]) => !META_KEYS.has(key)), ...ownEntries];
  return { kind: "hash", at: value.at, entries: new Map(rows) };
}
