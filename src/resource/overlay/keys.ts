// SPDX-License-Identifier: Apache-2.0
/** The names of steering resources, and what is stored of one that was changed by API. */

import type { Path } from "../place.ts";
import { canonicalText, writtenSections } from "../written.ts";

export const resourceKinds = [...writtenSections, "endpoints", "names"] as const;
export type ResourceKind = (typeof resourceKinds)[number];

export interface ResourceKey {
  readonly kind: ResourceKind;
  /** The pool of an endpoint, the apex of a steered name, or else "". */
  readonly parent: string;
  /** Of a steered name: its owner. Names are absolute and in lower case. */
  readonly id: string;
}

/** One changed resource. A pool has its settings here, and each endpoint is a resource of its own. */
export interface Override {
  /** As in azimuth.yaml; null if it was deleted. */
  readonly value: unknown;
  /** What the files said when it was changed (`baseOf`). Null once they have won. */
  readonly base: string | null;
  /**
   * A second base for some revisions of a cluster, `until` excluded: for a revision that was being
   * rolled out, or for servers that do not have the latest one yet.
   */
  readonly other?: {
    readonly base: string;
    readonly from: number;
    readonly until: number;
    /** What is served with it. Not given: the same value. */
    readonly value?: unknown;
    /** Both values before the first change during the rollout. */
    readonly began?: readonly [inForce: unknown, staged: unknown];
  };
  /** Its earlier changes that exported files have taken up, the oldest first. */
  readonly taken?: readonly TakenChange[];
  /** Of the cluster's configuration, when it was changed. */
  readonly revision?: number;
  /** Kept for the client that has made the change. */
  readonly note?: string;
}

export interface Change {
  readonly base: string;
  readonly value: unknown;
}

export interface Uptake {
  /** The first one that had the change. */
  readonly revision?: number;
  /** The revisions that went back past it, and forward again, by turns. Files that were made in between lack it. */
  readonly crossings?: readonly number[];
}

export interface TakenChange extends Change, Uptake {
  /** Of the first files that had it; while it is open, of those in force. */
  readonly exportNumber: number;
  /** Later files have taken the change back. */
  readonly isUndone?: boolean;
  /** The files in force are older, and the change has returned. */
  readonly isAhead?: boolean;
  /** No export has it yet. It is kept for its base, which the files in force lack. */
  readonly isOpen?: boolean;
}

/** False for a row that says what the files say, and is kept for its note or for a rollback. */
export const isChange = ({ base, value }: Override): boolean => base !== canonicalText(value);

/** Both by `keyText`. */
export interface Overrides {
  readonly rows: ReadonlyMap<string, Override>;
  /** Resources of the files that rows depend on, as they were served last. Pools are whole. */
  readonly copies: ReadonlyMap<string, unknown>;
}

export const NO_OVERRIDES: Overrides = { rows: new Map(), copies: new Map() };

/** Neither ids nor names in text form have a space. */
export function keyText({ kind, parent, id }: ResourceKey): string {
  return `${kind} ${parent} ${id}`;
}

export function keyOf(text: string): ResourceKey {
  const [kind, parent = "", id = ""] = text.split(" ");
  return { kind: kind as ResourceKind, parent, id };
}

/** As operators write it: `edge`, `edge/fra1`, `www.example.org.`. */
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

export function resourceText(key: ResourceKey): string {
  return `${KIND_WORDS[key.kind]} ${fullId(key)}`;
}

/** Where a resource stands in azimuth.yaml. */
export function pathOfKey({ kind, parent, id }: ResourceKey): Path {
  if (kind === "endpoints") return ["pools", parent, "endpoints", id];
  return kind === "names" ? ["zones", parent, "steer", id] : [kind, id];
}

/** The resource that a path leads into; null if there is none. */
export function keyAt(path: Path): ResourceKey | null {
  const [section, first, part, second] = path.map(String);
  if (first === undefined) return null;
  if (second !== undefined && (part === "steer" || (section === "pools" && part === "endpoints"))) {
    return { kind: part === "steer" ? "names" : "endpoints", parent: first, id: second };
  }
  const kind = writtenSections.find((one) => one === section);
  return kind === undefined ? null : { kind, parent: "", id: first };
}
