// SPDX-License-Identifier: Apache-2.0
/**
 * Joins what slices, Services, Pods and Nodes say into targets. The work for a change depends on the
 * changed object, not on the number of targets.
 */
import { sameValue } from "../../../base/common/same-value.ts";
import { phases, type Target } from "../../../steering/discovery/types.ts";
import type { Mapping } from "../shapes.ts";
import { joinLocations, pickLabels } from "../targets.ts";
import { type Mention, type Mentions, OWNERS, type Owner } from "./objects.ts";

export interface Merger {
  /** Of a slice or a Service. */
  mentions: Table<Mentions>;
  owner(kind: Owner): Table<Mapping>;
  /** The targets that may have changed since the last call; null for one that is gone. */
  takeTouched(): ReadonlyMap<string, Target | null>;
  size(): number;
  warning(): string | undefined;
}

export interface Table<T> {
  keys(): Iterable<string>;
  set(key: string, value: T | null): void;
}

export function createMerger(labelNames: readonly string[]): Merger {
  /** The ids that each object mentions. */
  const byObject = new Map<string, readonly string[]>();
  /** By id, then by object. */
  const byId = new Map<string, Map<string, readonly Mention[]>>();
  const warnings = new Map<string, string>();
  /** Only the kinds that are followed: the labels of each object, and the ids that refer to it. */
  const owners = new Map<Owner, { labels: Map<string, Mapping>; ids: Map<string, Set<string>> }>();
  let touched = new Set<string>();

  const link = (id: string, isLinked: boolean): void => {
    for (const mention of [...(byId.get(id)?.values() ?? [])].flat()) {
      for (const [kind, { ids }] of owners) {
        const key = mention.owners[kind];
        if (key === undefined) continue;
        if (isLinked) ids.set(key, (ids.get(key) ?? new Set<string>()).add(id));
        else if (ids.get(key)?.delete(id) && ids.get(key)!.size === 0) ids.delete(key);
      }
    }
  };
  const setMentions = (key: string, said: Mentions | null): void => {
    const now = Map.groupBy(said?.mentions ?? [], (mention) => mention.id);
    for (const id of new Set([...(byObject.get(key) ?? []), ...now.keys()])) {
      // An event has a whole slice, of which mostly one endpoint has changed.
      if (sameValue(byId.get(id)?.get(key), now.get(id))) continue;
      link(id, false);
      const objects = byId.get(id) ?? new Map();
      setOrDelete(objects, key, now.get(id));
      setOrDelete(byId, id, objects.size === 0 ? undefined : objects);
      link(id, true);
      touched.add(id);
    }
    setOrDelete(byObject, key, said === null ? undefined : [...now.keys()]);
    setOrDelete(warnings, key, said?.warning);
  };
  const labelsOf = (mention: Mention) => {
    const ofOwners = OWNERS.map((kind) => owners.get(kind)?.labels.get(mention.owners[kind] ?? ""));
    return pickLabels(labelNames, ...ofOwners, mention.labels);
  };
  return {
    mentions: { keys: () => byObject.keys(), set: setMentions },
    owner(kind) {
      const { labels, ids } = owners.set(kind, { labels: new Map(), ids: new Map() }).get(kind)!;
      const set = (key: string, value: Mapping | null): void => {
        setOrDelete(labels, key, value ?? undefined);
        for (const id of ids.get(key) ?? []) touched.add(id);
      };
      return { keys: () => labels.keys(), set };
    },
    takeTouched() {
      const ids = touched;
      touched = new Set();
      return new Map(ids.values().map((id) => [id, targetOf(id, byId.get(id), labelsOf)]));
    },
    size: () => byId.size,
    warning() {
      const [first] = warnings.values();
      return warnings.size > 1 ? `${first} (and ${warnings.size - 1} more)` : first;
    },
  };
}

/**
 * Mentions disagree while slices are updated one by one, or when a Pod has taken the name of one that
 * ends. Those in the most useful phase count, in an order that does not depend on that of the events.
 */
function targetOf(
  id: string,
  objects: ReadonlyMap<string, readonly Mention[]> | undefined,
  labelsOf: (mention: Mention) => Pick<Target, "labels">,
): Target | null {
  if (objects === undefined) return null;
  const all = [...objects.keys()].sort().flatMap((key) => objects.get(key)!);
  const phase = phases.find((one) => all.some((mention) => mention.phase === one))!;
  const counted = all.filter((mention) => mention.phase === phase);
  const first = counted[0]!;
  return {
    id,
    ...joinLocations(counted.map((mention) => mention.location)),
    ...(first.port !== undefined && { port: first.port }),
    ...(phase !== "ready" && { phase }),
    ...labelsOf(first),
  };
}

export function setOrDelete<T>(map: Map<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}
