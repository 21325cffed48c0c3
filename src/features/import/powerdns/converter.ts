// SPDX-License-Identifier: Apache-2.0
/**
 * The input and the result of the conversion of a PowerDNS name (names.ts), and the converter that
 * all zones of a server share.
 */
import { resolve } from "node:path";
import type { SteeredName } from "../../../steering/translate/form.ts";
import {
  type Draft,
  type DraftZone,
  ImportError,
  normalizeImportedName,
  note,
  type Place,
} from "../draft.ts";
import { readIncluded } from "../includes.ts";
import { readText } from "../read.ts";
import type { Settings } from "./access.ts";
import type { Client } from "./clients.ts";
import { listPdnsFiles } from "./conf.ts";
import { type Databases, readPdnsDatabases } from "./geography.ts";
import { type Evaluate, openEvaluator } from "./lua/evaluate.ts";
import type { SourceRecord } from "./record.ts";

/** What all zones of a server share. */
export interface Converter {
  readonly draft: Draft;
  readonly settings: Settings;
  /** Where relative paths begin. */
  readonly folder: string;
  /** Reads the GeoIP databases at its first call. */
  readonly databases: () => Databases;
  /** Loads Lua at its first call. */
  readonly evaluator: () => Promise<Evaluate>;
}

export function createConverter(draft: Draft, settings: Settings, folder: string): Converter {
  let databases: Databases | undefined;
  let evaluator: Promise<Evaluate> | undefined;
  return {
    draft,
    settings,
    folder,
    databases: () =>
      (databases ??= readPdnsDatabases(settings.get("geoip-database-files"), folder)),
    evaluator: () =>
      (evaluator ??= openEvaluator(
        readLuaLibrary(draft, settings, folder),
        settings.get("lua-health-checks-interval"),
      )),
  };
}

/**
 * Reads the scripts of `lua-global-include-dir`. If that fails, only the records that need them are
 * lost.
 */
function readLuaLibrary(draft: Draft, settings: Settings, folder: string): readonly string[] {
  const includeFolder = settings.get("lua-global-include-dir");
  try {
    const files = includeFolder ? listPdnsFiles(resolve(folder, includeFolder), /\.lua$/) : [];
    return files.map((file) => readIncluded(file, readText, 0, { file, line: 0 }));
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, `lua-global-include-dir: ${error.message}`);
    return [];
  }
}

export interface SourceZone {
  /** Without its final dot. */
  readonly name: string;
  /** Whether PowerDNS runs its LUA records. */
  readonly hasLua: boolean;
  readonly isSigned?: boolean;
  readonly negativeTtlSecs: number;
  /** Returns the LUA records of a name, for `include`. */
  luaRecordsOf(owner: string): readonly SourceRecord[];
}

/** Returns the TTL of negative answers. The SOA's times must be plain numbers. */
export const readPdnsNegativeTtl = (soa: SourceRecord | undefined): number =>
  Math.min(soa?.ttl ?? 0, Number(soa?.content.trim().split(/\s+/).at(-1)) || 0);

export const toSteerField = (steer: NonNullable<DraftZone["steer"]>): DraftZone =>
  Object.keys(steer).length > 0 ? { steer } : {};

export interface SourceName {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  /** Throws Unconvertible. */
  recordsFor(client: Client): readonly SourceRecord[];
  /**
   * Like `recordsFor`, but with CNAMEs resolved. It is used if the name is a CNAME for some clients
   * only.
   */
  flatFor?(client: Client): readonly SourceRecord[];
}

export interface ConvertedName {
  /** For the zone file. */
  readonly lines: string[];
  readonly steered: SteeredName[];
}

export function notePdnsName(
  { draft }: Converter,
  zone: SourceZone,
  { at, owner }: Pick<SourceName, "at" | "owner">,
  kind: "lost" | "approximated",
  text: string,
): void {
  const name = normalizeImportedName(owner);
  note(draft, at, `${name}: ${text}`, { kind, zone: zone.name, name });
}
