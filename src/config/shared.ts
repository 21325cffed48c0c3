// SPDX-License-Identifier: Apache-2.0
/**
 * The shared configuration of a cluster, which the cluster thread writes into the state folder.
 *
 * With `node.cluster`, only section `node` comes from the machine's own file; all others are in the
 * latest revision. Until there is a revision, the other sections of the own file are used. So a
 * single server keeps serving while it joins a cluster.
 *
 * Zone files are beside the shared configuration. All other paths in it, such as databases and
 * secrets, refer to files of this machine, relative to the folder of its own configuration.
 */
import { existsSync, readFileSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { type Fault, fault, hasError } from "../base/faults.ts";
import { reasonOf } from "../base/reason.ts";
import { textOf } from "../base/text.ts";
import { SHARED_FOLDER, SHARED_LOADED } from "../fleet/revision.ts";
import type { PlaceOf } from "../resource/place.ts";
import { parseYaml } from "./yaml.ts";

/** Where sections stand, and what paths in them mean. */
export interface Sections {
  /** Of the whole text; null if that is no mapping. */
  readonly raw: Readonly<Record<string, unknown>>;
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  /** For folders and patterns of zone files. */
  readonly resolveZones: (path: string) => string;
  /** A revision has only files, so an empty zone folder is not there at all. */
  readonly isRevision?: boolean;
}

/** The number and the files of the revision that is there; "" for none. It changes with any of them. */
export function sharedStamp(stateFolder: string): string {
  try {
    return readFileSync(join(stateFolder, SHARED_LOADED), "utf8");
  } catch {
    return "";
  }
}

/**
 * The sections in force: those of the latest revision, or of the machine's own file without any.
 * `staged`: the folder of a revision that is read instead.
 */
export function sharedSections(
  stateFolder: string,
  own: Sections & { readonly file: string; readonly octets: Uint8Array },
  faults: Fault[],
  staged = "",
): Sections {
  if (staged === "" && sharedStamp(stateFolder) === "") return own;
  const folder = staged || join(stateFolder, SHARED_FOLDER);
  const file = join(folder, "azimuth.yaml");
  // The error is not that the file of this machine has no zones.
  const nothing = { ...own, raw: { zones: {} } };
  let octets: Uint8Array;
  try {
    octets = readFileSync(file);
  } catch (error) {
    faults.push(fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error)));
    return nothing;
  }
  const { value, placeOf, faults: found } = parseYaml(file, octets);
  faults.push(...found);
  if (hasError(found)) return nothing;
  const hasOthers = Object.keys(own.raw).some((key) => key !== "node");
  if (staged === "" && hasOthers && withoutNode(textOf(own.octets)) !== textOf(octets)) {
    const detail = "the sections beside node are not those in force";
    faults.push(fault("CONFIG_SHARED", { file: own.file, line: 0, column: 0 }, detail));
  }
  return {
    raw: (value ?? {}) as Sections["raw"],
    placeOf: placesOf(own.placeOf, placeOf),
    resolvePath(path) {
      const shared = join(folder, path);
      return !isAbsolute(path) && existsSync(shared) ? shared : own.resolvePath(path);
    },
    resolveZones: (path) => join(folder, path),
    isRevision: true,
  };
}

/** Places in the configuration in force; `own` are those in the file of the machine. */
export function sharedPlaces(stateFolder: string, own: PlaceOf): PlaceOf {
  if (sharedStamp(stateFolder) === "") return own;
  const file = sharedFile(stateFolder);
  return placesOf(own, parseYaml(file, readFileSync(file)).placeOf);
}

function placesOf(own: PlaceOf, shared: PlaceOf): PlaceOf {
  return (path, part) => (path[0] === "node" ? own : shared)(path, part);
}

function sharedFile(stateFolder: string): string {
  return join(stateFolder, SHARED_FOLDER, "azimuth.yaml");
}

/** A configuration as it is shared. Its lines stay; section `node` must be an indented block. */
export function withoutNode(text: string): string {
  return text.replace(/^node:.*(?:\r?\n(?:[ \t].*)?(?=\r?\n|$))*\r?\n?/m, "");
}
