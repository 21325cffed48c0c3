// SPDX-License-Identifier: Apache-2.0
/** Decodes the options of geographic databases that are updated automatically. */
import { join } from "node:path";
import { type Fault, fault } from "../../../base/common/faults.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import type { NodeFields } from "../schema.ts";

/** Plain data: passes between threads. */
export interface DatabaseConfig {
  readonly id: string;
  /** Absolute path. */
  readonly file: string;
  /** May have `{secret}` in it, as `checksumUrl`; "" for a database that is only put. */
  readonly url: string;
  /** "" for none. */
  readonly checksumUrl: string;
  /** "" for none. */
  readonly user: string;
  /** Absolute path, or ""; so is `ca`. */
  readonly secretFile: string;
  readonly ca: string;
  readonly everyMs: number;
  /** The largest part of the clients of a name that a new version may move, 0..1. */
  readonly movedMax: number;
  /** New versions are condensed into the built-in database. */
  readonly isBuiltin?: true;
}

/** In the state folder. */
export const BUILTIN_NAME = "builtin.mmdb";
const BUILTIN_URL = "https://download.db-ip.com/free/dbip-city-lite-{month}.mmdb.gz";
const HOUR_MS = 3_600_000;

export function decodeDatabases(
  { databases, state }: NodeFields,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): readonly DatabaseConfig[] {
  const absolute = (path = ""): string => (path === "" ? "" : resolvePath(path));
  const taken = new Map<string, string>();
  return Object.entries(databases).map(([id, row]) => {
    const place = (key: string) => placeOf(["node", "databases", id, key]);
    const isBuiltin = id === "builtin" && row.file === undefined;
    if (row.file === undefined && !isBuiltin) {
      const detail = `node.databases.${id}.file is missing`;
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "databases", id], "key"), detail));
    }
    const file = isBuiltin ? join(absolute(state), BUILTIN_NAME) : absolute(row.file);
    const other = taken.get(file);
    if (other !== undefined) {
      faults.push(
        fault("CONFIG_VALUE", place("file"), `the database ${other} already uses this file`),
      );
    }
    taken.set(file, id);
    const {
      url = isBuiltin ? BUILTIN_URL : "",
      checksumUrl = "",
      user = "",
      secretFile = "",
    } = row;
    const needsSecret = user !== "" || `${url}${checksumUrl}`.includes("{secret}");
    if (needsSecret && secretFile === "") {
      const detail = "secretFile is missing: it is needed with user, or with {secret} in a URL";
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "databases", id]), detail));
    }
    return {
      id,
      file,
      url,
      checksumUrl,
      user,
      secretFile: absolute(secretFile),
      ca: absolute(row.ca),
      everyMs: row.everyHours * HOUR_MS,
      movedMax: row.maxMovedPercent / 100,
      ...(isBuiltin && { isBuiltin }),
    };
  });
}
