// SPDX-License-Identifier: Apache-2.0
/**
 * Merges Kubernetes objects into targets, the discovered endpoints. EndpointSlices and balancers
 * supply mentions (objects.ts), and several may mention the same target. Its owners (Pod, Node and
 * Service) add labels. The work for a change depends on the changed object, not on the number of
 * targets.
 */
import { sameValue } from "../../../base/common/same-value.ts";
import { phases, type Target } from "../../../steering/discovery/types.ts";
import type { Mapping } from "../shapes.ts";
import { joinLocations, pickLabels } from "../targets.ts";
import { type Mention, type Mentions, OWNERS, type Owner } from "./objects.ts";

export interface Merger {
  /** Receives the mentions of each slice or balancer. */
  mentions: Table<Mentions>;
  /** Starts to track a kind of owner, and returns the table that receives its labels. */
  owner(kind: Owner): Table<Mapping>;
  /** The targets that may have changed since the last call; null for one that is gone. */
  takeTouched(): ReadonlyMap<string, Target | null>;
  /** The number of targets. */
  size(): number;
  warning(): string | undefined;
}

/** A receiver of objects by key. Setting null deletes one. */
export interface Table<T> {
  keys(): Iterable<string>;
  set(key: string, value: T | null): void;
}

export function createMerger(labelNames: readonly string[]): Merger {
  /** The ids that each object mentions. */
  const byObject = new Map<string, readonly string[]>();
  /** The mentions by target id, then by object. */
  const byId = new Map<string, Map<string, readonly Mention[]>>();
  const warnings = new Map<string, string>();
  /** Only the kinds that are followed: the labels of each object, and the ids that refer to it. */
  const owners = new Map<Owner, { labels: Map<string, Mapping>; ids: Map<string, Set<string>> }>();
  let touched = new Set<string>();

  // Adds a target to the index of each of its owners, or removes it. An owner's entry is deleted
  // with its last target.
  const linkToOwners = (id: string, isLinked: boolean): void => {
    for (const mention of [...(byId.get(id)?.values() ?? [])].flat()) {
      for (const [kind, { ids }] of owners) {
        const key = mention.owners[kind];
        if (key === undefined) continue;
        if (isLinked) ids.set(key, (ids.get(key) ?? new Set<string>()).add(id));
        else if (ids.get(key)?.delete(id) && ids.get(key)!.size === 0) ids.delete(key);
      }
    }
  };

  // Replaces the mentions of one object. It visits each target that the object mentioned before or
  // mentions now.
  const setMentions = (key: string, objectMentions: Mentions | null): void => {
    const newMentions = Map.groupBy(objectMentions?.mentions ?? [], (mention) => mention.id);
    for (const id of new Set([...(byObject.get(key) ?? []), ...newMentions.keys()])) {
      // An event carries a whole slice, in which usually only one endpoint has changed.
      if (sameValue(byId.get(id)?.get(key), newMentions.get(id))) continue;

      linkToOwners(id, false);
      const objects = byId.get(id) ?? new Map();
      setOrDelete(objects, key, newMentions.get(id));
      setOrDelete(byId, id, objects.size === 0 ? undefined : objects);
      linkToOwners(id, true);
      touched.add(id);
    }

    setOrDelete(byObject, key, objectMentions === null ? undefined : [...newMentions.keys()]);
    setOrDelete(warnings, key, objectMentions?.warning);
  };

  const collectLabels = (mention: Mention) => {
    const ownerLabels = OWNERS.map((kind) =>
      owners.get(kind)?.labels.get(mention.owners[kind] ?? ""),
    );
    return pickLabels(labelNames, ...ownerLabels, mention.labels);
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
      return new Map(ids.values().map((id) => [id, buildTarget(id, byId.get(id), collectLabels)]));
    },
    size: () => byId.size,
    warning() {
      const [first] = warnings.values();
      return warnings.size > 1 ? `${first} (and ${warnings.size - 1} more)` : first;
    },
  };
}

/**
 * Builds a target from its mentions. They disagree while slices are updated one by one, or when a
 * new Pod has the name of a terminating one. Only those in the best phase count, sorted so that the
 * order of events does not matter.
 */
function buildTarget(
  id: string,
  objects: ReadonlyMap<string, readonly Mention[]> | undefined,
  collectLabels: (mention: Mention) => Pick<Target, "labels">,
): Target | null {
  if (objects === undefined) return null;
  const mentions = [...objects.keys()].sort().flatMap((key) => objects.get(key)!);
  // `phases` is ordered from best to worst.
  const phase = phases.find((candidate) =>
    mentions.some((mention) => mention.phase === candidate),
  )!;
  const counted = mentions.filter((mention) => mention.phase === phase);
  const first = counted[0]!;

  return {
    id,
    ...joinLocations(counted.map((mention) => mention.location)),
    ...(first.port !== undefined && { port: first.port }),
    ...(phase !== "ready" && { phase }),
    ...collectLabels(first),
  };
}

export function setOrDelete<T>(map: Map<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}
