// SPDX-License-Identifier: Apache-2.0
/**
 * The records of PowerDNS as the importer handles them, and the parsing of LUA records. The content
 * of a LUA record is the type of its answers, then a script in one or more quoted parts.
 */
import { isOn, type Settings } from "./access.ts";

export interface SourceRecord {
  /** In upper case. For a LUA record it is the type of its answers. */
  readonly type: string;
  readonly ttl: number;
  /** As PowerDNS stores it: all names are complete. */
  readonly content: string;
  /** `lua`: the content is a script in quotes. `host`: it is a name whose addresses are meant. */
  readonly kind?: "lua" | "host";
  /** Among the records with a weight, one is chosen at random. */
  readonly weight?: number;
  /** Why it cannot be converted. */
  readonly problem?: string;
}

export function parseLuaRecord(content: string, ttl: number): SourceRecord {
  const [, type = "", script = ""] = /^\s*([^\s"]*)\s*(.*)$/s.exec(content)!;
  return { type: type.toUpperCase(), ttl, content: script, kind: "lua" };
}

/** PowerDNS cuts longer strings of a record into parts of this size. */
const PART_MAX = 255;
const JOIN = "lua-records-insert-whitespace";

/** Caches the scripts, because a record is evaluated for thousands of regions. */
const scripts = new WeakMap<SourceRecord, string>();

/**
 * Joins the quoted parts of a LUA record into its script. Escapes are left to Lua. PowerDNS before
 * version 5 joins them with a space, and later versions without. A pdns.conf does not show its
 * version, so without the setting a space is added except after a part that was cut, where it would
 * do harm.
 */
export function joinLuaScript(record: SourceRecord, settings: Settings): string {
  if (scripts.has(record)) return scripts.get(record)!;
  const parts = record.content.split('"').filter((_, i) => i % 2 === 1);
  const isSpaced = (part: string): boolean =>
    settings.has(JOIN) ? isOn(settings, JOIN) : part.length !== PART_MAX;
  const text = parts.map((part) => (isSpaced(part) ? `${part} ` : part)).join("");
  scripts.set(record, text);
  return text;
}
