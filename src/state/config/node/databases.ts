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
  /**
   * May contain `{secret}`, as may `checksumUrl`. It is "" for a database that is only uploaded
   * with `azimuth database put`.
   */
  readonly url: string;
  /** "" for none. */
  readonly checksumUrl: string;
  /** "" for none. */
  readonly user: string;
  /** Absolute path, or ""; so is `ca`. */
  readonly secretFile: string;
  readonly ca: string;
  readonly everyMs: number;
  /** The largest share of a name's clients that a new version may move to other endpoints, 0..1. */
  readonly movedMax: number;
  /** New versions are condensed into the built-in database. */
  readonly isBuiltin?: true;
}

/** The file of the updated built-in database, in the state folder. */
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
  const idByFile = new Map<string, string>();

  return Object.entries(databases).map(([id, row]) => {
    const place = (key: string) => placeOf(["node", "databases", id, key]);
    const isBuiltin = id === "builtin" && row.file === undefined;
    if (row.file === undefined && !isBuiltin) {
      const detail = `node.databases.${id}.file is missing`;
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["node", "databases", id], "key"), detail));
    }

    const file = isBuiltin ? join(absolute(state), BUILTIN_NAME) : absolute(row.file);
    const otherId = idByFile.get(file);
    if (otherId !== undefined) {
      faults.push(
        fault("CONFIG_VALUE", place("file"), `the database ${otherId} already uses this file`),
      );
    }
    idByFile.set(file, id);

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
