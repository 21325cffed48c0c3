// SPDX-License-Identifier: Apache-2.0
/**
 * Defines how steering resources are identified (`ResourceKey`), and how a change made through the
 * API is stored (`Override`). An override, or *row*, is served in place of the value in the
 * configuration files. Its *base* is the value that the files had at the time, which shows whether
 * they were edited since. An *export* writes the served configuration as new files, with an export
 * number, and so *takes up* the change into the files. In a cluster each version of the files is a
 * numbered *revision*. A new one may first be *rolled out* (staged) to a part of the clients,
 * beside the one *in force*.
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

/**
 * One resource that was changed by API. A pool has only its settings here; each endpoint is a
 * resource of its own. These fields are stored, and src/state/merge/steering sets the flags.
 */
export interface Override {
  /** As in azimuth.yaml; null if it was deleted. */
  readonly value: unknown;
  /**
   * The canonical text of the value in the files when it was changed (`baseOf`); "" if they lacked
   * it. Null if the row has ended.
   */
  readonly base: string | null;
  /**
   * A second base, which replaces `base` for the revisions of a cluster from `from` up to, but not
   * including, `until`. If `from` is 0, it serves the servers that do not have the latest revision
   * yet. Otherwise it serves a revision that was being rolled out when the row was written.
   */
  readonly other?: {
    readonly base: string;
    readonly from: number;
    readonly until: number;
    /** The value that is served with this base. Missing if it is the value of the row. */
    readonly value?: unknown;
    /** The value in force and the staged value, before the first change during the rollout. */
    readonly began?: readonly [inForce: unknown, staged: unknown];
  };
  /** Earlier changes of this resource that exported files have taken up, the oldest first. */
  readonly taken?: readonly TakenChange[];
  /** The revision of the cluster for which the row was written. */
  readonly revision?: number;
  /** A text that is stored for the client that made the change. */
  readonly note?: string;
}

/** `base` is the canonical text of the value before the change; "" for a new resource. */
export interface Change {
  readonly base: string;
  readonly value: unknown;
}

/**
 * Records in which revisions the files of a cluster contain a change. src/state/merge/uptake.ts has
 * an example.
 */
export interface Uptake {
  /** The first revision that had the change. */
  readonly revision?: number;
  /**
   * The revisions at which the files lost the change by a rollback and got it back, alternately.
   * Files that were made between a loss and the next return lack the change.
   */
  readonly crossings?: readonly number[];
}

/**
 * An earlier change that is remembered for rollbacks. It has no flag while the files in force have
 * taken it up; the flags below mark the other cases. A merge sorts the changes with `isAhead` last,
 * and one with `isOpen` at the very end. An open change is always ahead.
 */
export interface TakenChange extends Change, Uptake {
  /**
   * The export number of the first files that had the change. While it is open, that of the files
   * in force.
   */
  readonly exportNumber: number;
  /**
   * Later files have taken the change back, so files that lose their number by accident do not restore it. Only a
   * cluster stores such a change; a single server forgets it.
   *
   * Example: the API adds an endpoint, export 1 takes it up, and an edit removes it. A rollback to the revision
   * before the export brings it back. An edit that drops the export line does not.
   */
  readonly isUndone?: boolean;
  /**
   * The files in force have not seen the change, which is served from the store again.
   *
   * Example: the API adds an endpoint with `.2`, export 1 takes it up, and an edit of the export sets `.3`. A rollback
   * to the files before the export serves `.2`. When the edited export returns, its `.3` is no conflict.
   */
  readonly isAhead?: boolean;
  /**
   * No export has the change yet. It is remembered for its base, which the files in force do not show.
   *
   * Example: an endpoint has `.1` in revision 1 and `.2` in revision 2. The API sets `.1`. After a rollback to revision
   * 1 the row equals the files, and only the open change shows that the API has set it. So `.1` is still served when
   * revision 2 returns.
   */
  readonly isOpen?: boolean;
}

/** False for a row that equals the files, and is kept for its note or for a rollback. */
export const isChange = ({ base, value }: Override): boolean => base !== canonicalText(value);

/** Both maps are keyed by `keyText`. */
export interface Overrides {
  readonly rows: ReadonlyMap<string, Override>;
  /**
   * Copies of the resources of the files that rows depend on, as they were last served. Pools
   * include their endpoints.
   */
  readonly copies: ReadonlyMap<string, unknown>;
  /**
   * Not stored. The rows that were included when the current files were exported, so that edits of
   * that export do not conflict with them.
   */
  readonly inExport?: ReadonlySet<string>;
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
