// SPDX-License-Identifier: Apache-2.0
/**
 * Defines how steering resources are identified (`ResourceKey`), and how a change made through the
 * API is stored (`Override`). An override, or *row*, is served in place of the value in the
 * configuration files. Its *base* is the value that the files have, which shows when they are edited.
 */

import type { Place } from "../../../base/common/faults.ts";
import type { Path } from "../place.ts";
import { canonicalText, writtenSections } from "../written.ts";

/**
 * The sections of the configuration that the API can change, and two kinds that are nested in
 * others: the endpoints of pools and the steered names of zones.
 */
export const resourceKinds = [...writtenSections, "endpoints", "names"] as const;
export type ResourceKind = (typeof resourceKinds)[number];

export interface ResourceKey {
  readonly kind: ResourceKind;
  /** The pool of an endpoint, the apex of a steered name, or else "". */
  readonly parent: string;
  /** For a steered name, its owner: absolute and in lower case. */
  readonly id: string;
}

/** One resource that was changed by API. A pool has only its settings here; each endpoint is a resource of its own. */
export interface Override {
  /** As in azimuth.yaml; null if it was deleted. */
  readonly value: unknown;
  /** The canonical text of the value in the files (`computeOverrideBase`); "" if they lack it. */
  readonly base: string;
  /** Set if the row was written while a revision of the cluster was being rolled out. */
  readonly staged?: {
    readonly revision: number;
    /** What is to be served with that revision. */
    readonly value: unknown;
    /** The value in force and the staged value, before the first change during the rollout. */
    readonly began?: readonly [inForce: unknown, staged: unknown];
  };
  /** A text that is stored for the client that made the change. */
  readonly note?: string;
}

/** False for a row that equals the files, and is kept for its note or for a rollout. */
export const isChange = ({ base, value }: Override): boolean => base !== canonicalText(value);

/** Both maps are keyed by `keyText`. */
export interface Overrides {
  readonly rows: ReadonlyMap<string, Override>;
  /**
   * Copies of the resources of the files that rows depend on, as they were last served. Pools
   * include their endpoints.
   */
  readonly copies: ReadonlyMap<string, unknown>;
}

export const NO_OVERRIDES: Overrides = { rows: new Map(), copies: new Map() };

/** The key of a row in the store, such as `endpoints edge fra1`. Neither ids nor names in text form have a space. */
export function keyText({ kind, parent, id }: ResourceKey): string {
  return `${kind} ${parent} ${id}`;
}

/** The reverse of `keyText`. */
export function resourceKeyFromText(text: string): ResourceKey {
  const [kind, parent = "", id = ""] = text.split(" ");
  return { kind: kind as ResourceKind, parent, id };
}

/** Returns the key of an endpoint's pool. Any other key is returned unchanged. */
export function toWholeResourceKey(key: ResourceKey): ResourceKey {
  return key.kind === "endpoints" ? { kind: "pools", parent: "", id: key.parent } : key;
}

/** The id as operators write it: `edge`, `edge/fra1`, `www.example.org.`. */
export function fullId({ kind, parent, id }: ResourceKey): string {
  return kind === "endpoints" ? `${parent}/${id}` : id;
}

export const KIND_WORDS: Readonly<Record<ResourceKind, string>> = {
  pops: "POP",
  probes: "probe",
  maps: "map",
  pools: "pool",
  endpoints: "endpoint",
  policies: "policy",
  names: "steered name",
};

/** For messages, such as `endpoint edge/fra1`. */
export function resourceText(key: ResourceKey): string {
  return `${KIND_WORDS[key.kind]} ${fullId(key)}`;
}

/** The path of a resource in azimuth.yaml. */
export function pathOfKey({ kind, parent, id }: ResourceKey): Path {
  if (kind === "endpoints") return ["pools", parent, "endpoints", id];
  return kind === "names" ? ["zones", parent, "steer", id] : [kind, id];
}

export type PathPlace = Place & { readonly path: Path };

/** A change by API is in no file, so the place of its findings is just their path. */
export const placeAtPath = (path: Path): PathPlace => ({ file: "", line: 0, column: 0, path });

/** Returns the key of the resource that contains a path, or null. */
export function resourceKeyFromPath(path: Path): ResourceKey | null {
  // For example `pools`, `edge`, `endpoints`, `fra1`.
  const [section, id, part, innerId] = path.map(String);
  if (id === undefined) return null;

  if (innerId !== undefined) {
    if (part === "steer") return { kind: "names", parent: id, id: innerId };
    if (section === "pools" && part === "endpoints")
      return { kind: "endpoints", parent: id, id: innerId };
  }

  const kind = writtenSections.find((name) => name === section);
  return kind === undefined ? null : { kind, parent: "", id };
}
