// SPDX-License-Identifier: Apache-2.0
/**
 * Converts resources of gdnsd to stages in failover order, for each row of a map.
 *
 * metafo and geoip refer to other resources, which may refer to others again. All of them are in
 * one list, because gdnsd uses the next datacenter when everything inside one is down. Each stage
 * knows the resource that it comes from, so that policies can refer to each other in the same way.
 * Cycles, which gdnsd notices only at a query, are reported here.
 */
import { ImportError, note, type Place } from "../draft.ts";
import { type GdnsdMap, isAuto } from "./maps.ts";
import {
  addressOf,
  type Lines,
  SET_PLUGINS,
  type SetContext,
  type SetSource,
  type Stage,
  stagesOf,
} from "./sets.ts";
import { EMPTY, joined, linesFrom, nearStages, rowAt } from "./stages.ts";
import { emptyHash, flagOf, type Hash, hashOf, textOf, textsOf, type Value } from "./text.ts";

export interface ResourceContext extends SetContext {
  readonly plugins: Hash;
  /** A map of geoip by its name. */
  readonly mapOf: (name: string, at: Place) => GdnsdMap;
  /** Resources that were looked up, as `plugin!resource`. */
  readonly used: Set<string>;
  /** How often for one record, since a few resources that name each other twice unfold to millions. */
  readonly lookups: { count: number };
}

const LOOKUPS_MAX = 2000;
/** Policies may lead through eight others (check-chains.ts); what is deeper is written into the last one. */
const NAMED_DEPTH_MAX = 7;

interface ResourceRequest {
  readonly plugin: string;
  readonly resource: string;
  /** Where it is named. */
  readonly at: Place;
  readonly place: string | null;
  /** Resources around it, to notice circles. */
  readonly around: readonly string[];
}

/** What `plugin!resource` answers. */
export function linesOf(context: ResourceContext, plugin: string, resource: string, at: Place) {
  context.lookups.count = 0;
  const lines = resolveResource(context, { plugin, resource, at, place: null, around: [] });
  const rows = [...lines.rows].map(([row, list]): [string, readonly Stage[]] => [
    row,
    list.length === 0 ? [EMPTY] : list,
  ]);
  return { ...lines, rows: new Map(rows) };
}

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
    return simple(at, []);
  }
  if (!isMeta && !SET_PLUGINS.has(plugin))
    throw new ImportError(at, `there is no plugin ${plugin}`);
  const scope = config === undefined ? emptyHash(at) : hashOf(config, plugin);
  if (plugin === "null") return simple(at, stagesOf(context, setOf(request, scope, emptyHash(at))));
  if (!isMeta) {
    const value = scope.entries.get(resource);
    if (value === undefined) throw new ImportError(at, `${plugin} has no resource ${resource}`);
    return simple(value.at, stagesOf(context, setOf(request, scope, value)));
  }
  const resources = hashOf(scope.entries.get("resources") ?? emptyHash(scope.at), "resources");
  const [whole = "", datacenter] = resource.split("/");
  context.used.add(`${plugin}!${whole}`);
  const value = resources.entries.get(resource) ?? resources.entries.get(whole);
  if (value === undefined) throw new ImportError(at, `${plugin} has no resource ${resource}`);
  const meta: Meta = {
    plugin,
    name: whole,
    hash: hashOf(value, whole),
    scope,
    around: [...around, name],
    place,
  };
  if (datacenter === undefined || resources.entries.has(resource)) {
    const lines = metaLines(context, meta);
    const isNamed = place !== null && around.length < NAMED_DEPTH_MAX;
    return isNamed ? linesFrom(name, lines) : lines;
  }
  return partOf(context, meta, datacenter) ?? missing(meta, datacenter);
}

const simple = (at: Place, stages: readonly Stage[]): Lines => ({
  at,
  map: null,
  rows: new Map([["default", stages]]),
  together: false,
});

function setOf({ plugin, resource, place }: ResourceRequest, scope: Hash, value: Value): SetSource {
  return { plugin, name: resource, place, value, scopes: [scope] };
}

/** A resource of metafo or geoip. */
interface Meta {
  readonly plugin: string;
  readonly name: string;
  readonly hash: Hash;
  /** Settings of the plugin as a whole. */
  readonly scope: Hash;
  readonly around: readonly string[];
  /** The datacenter that it stands in itself. */
  readonly place: string | null;
}

function missing({ name, hash }: Meta, datacenter: string): never {
  throw new ImportError(hash.at, `resource ${name} has no datacenter ${datacenter} in its dcmap`);
}

function metaLines(context: ResourceContext, meta: Meta): Lines {
  const { plugin, name, hash, scope, around } = meta;
  const skip = flagOf(
    hash.entries.get("skip_first") ?? scope.entries.get("skip_first"),
    "skip_first",
  );
  const whole = { draft: context.draft, name, at: hash.at };
  const parts = new Map<string, Lines | null>();
  const part = (datacenter: string): Lines | null => {
    const existing = parts.get(datacenter);
    if (existing !== undefined) return existing;
    const made = partOf(context, meta, datacenter);
    parts.set(datacenter, made);
    return made;
  };
  const undefinedOk = flagOf(
    scope.entries.get("undefined_datacenters_ok"),
    "undefined_datacenters_ok",
  );
  const partsOf = (list: readonly string[]): readonly Lines[] =>
    (skip && list.length > 1 ? list.slice(1) : list).flatMap(
      (one) => part(one) ?? (undefinedOk ? [] : missing(meta, one)),
    );
  if (plugin === "metafo") {
    const written = hash.entries.get("datacenters");
    if (written === undefined)
      throw new ImportError(hash.at, `resource ${name} has no datacenters`);
    const chain = joined(whole, partsOf(textsOf(written, "datacenters")));
    return { ...chain, together: true, at: hash.at };
  }
  const value = hash.entries.get("map");
  if (value === undefined) throw new ImportError(hash.at, `resource ${name} has no map`);
  const map = context.mapOf(textOf(value, "map"), value.at);
  const rows = [...map.rows].map(([location, list]): [string, readonly Stage[]] => {
    if (!isAuto(list)) {
      const stages = rowAt(whole, partsOf(list), map, location);
      return [location, stages.length === 0 ? [EMPTY] : stages];
    }
    const near = [...map.points.keys()].flatMap((one): [string, Lines][] => {
      const found = part(one) ?? (undefinedOk ? null : missing(meta, one));
      return found === null ? [] : [[one, found]];
    });
    return [location, nearStages(whole, near, map, location)];
  });
  const lines = { map, rows: new Map(rows), together: true, at: hash.at };
  const near = [...map.rows.values()].filter(isAuto).length;
  if (!skip || near === 0 || map.points.size === 1) return lines;
  // A policy skips in all of its rows, or in none.
  if (near === map.rows.size && around.length === 1) return { ...lines, skip: true };
  const text = `skip_first of ${name} is not mapped where datacenters are ordered by distance`;
  note(context.draft, hash.at, text);
  return lines;
}

/** What a datacenter of a resource answers with; null if the resource does not have it. */
function partOf(context: ResourceContext, meta: Meta, datacenter: string): Lines | null {
  const { name, hash, scope, around } = meta;
  const dcmap = hash.entries.get("dcmap");
  if (dcmap === undefined) throw new ImportError(hash.at, `resource ${name} has no dcmap`);
  const value = hashOf(dcmap, "dcmap").entries.get(datacenter);
  if (value === undefined) return null;
  const own = value.kind === "hash" ? [value] : [];
  const written = [...own, hash, scope].find(({ entries }) => entries.has("plugin"));
  const usual =
    written === undefined ? "multifo" : textOf(written.entries.get("plugin")!, "plugin");
  const at = value.at;
  const request = { at, place: datacenter, around, resource: `${name}-${datacenter}` };
  if (value.kind === "text") {
    const [, plugin = usual, resource] = /^(?:%([^!]*))?!(.+)$/.exec(value.text) ?? [];
    if (resource !== undefined)
      return resolveResource(context, { ...request, plugin: plugin || usual, resource });
    if (addressOf(value, value.text).target !== undefined) {
      return simple(at, stagesOf(context, setOf({ ...request, plugin: "static" }, scope, value)));
    }
  }
  // An address or a list of them is one of multifo, whatever else the resource uses.
  const plugin = value.kind === "hash" ? usual : "multifo";
  const whole = inherited(value, [hash, scope]);
  if (plugin === "metafo") {
    return metaLines(context, {
      ...meta,
      plugin,
      name: request.resource,
      hash: whole,
      place: datacenter,
    });
  }
  if (!SET_PLUGINS.has(plugin))
    throw new ImportError(at, `there is no plugin ${plugin} for addresses`);
  const settings = context.plugins.entries.get(plugin);
  const outer = settings?.kind === "hash" ? settings : emptyHash(at);
  return simple(at, stagesOf(context, setOf({ ...request, plugin }, outer, whole)));
}

/** What only metafo and geoip themselves read. */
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

/** The hash of a datacenter, with all keys of the hashes around it that it does not have itself. */
function inherited(value: Value, around: readonly Hash[]): Hash {
  const items = value.kind === "array" ? value.items : [value];
  const own =
    value.kind === "hash"
      ? [...value.entries]
      : items.map((item, i): [string, Value] => [`${i + 1}`, item]);
  const outer = around.toReversed().flatMap(({ entries }) => [...entries]);
  const rows = [...outer.filter(([key]) => !META_KEYS.has(key)), ...own];
  return { kind: "hash", at: value.at, entries: new Map(rows) };
}
