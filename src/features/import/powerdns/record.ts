// SPDX-License-Identifier: Apache-2.0
/** Records as PowerDNS stores them. That of LUA has a type, and a script in one or more pairs of quotes. */
import { isOn, type Settings } from "./access.ts";

export interface SourceRecord {
  /** In upper case. That of a LUA record is the one of its answers. */
  readonly type: string;
  readonly ttl: number;
  /** As PowerDNS stores it: all names are complete. */
  readonly content: string;
  /** `lua`: the content is a script in quotes. `host`: it is a name whose addresses are meant. */
  readonly kind?: "lua" | "host";
  /** One of the records with a weight is drawn. */
  readonly weight?: number;
  /** Why it cannot be converted. */
  readonly problem?: string;
}

export function luaRecord(content: string, ttl: number): SourceRecord {
  const [, type = "", script = ""] = /^\s*([^\s"]*)\s*(.*)$/s.exec(content)!;
  return { type: type.toUpperCase(), ttl, content: script, kind: "lua" };
}

/** PowerDNS cuts longer strings of a record into parts of this size. */
const PART_MAX = 255;
const JOIN = "lua-records-insert-whitespace";

/** A record is asked for thousands of regions. */
const scripts = new WeakMap<SourceRecord, string>();

/**
 * Escapes are left to Lua. Before version 5 parts are joined with a space, and from then on without.
 * A pdns.conf does not tell its version, but only a part that was cut is harmed by a space.
 */
export function scriptOf(record: SourceRecord, settings: Settings): string {
  if (scripts.has(record)) return scripts.get(record)!;
  const parts = record.content.split('"').filter((_, i) => i % 2 === 1);
  const isSpaced = (part: string): boolean =>
    settings.has(JOIN) ? isOn(settings, JOIN) : part.length !== PART_MAX;
  const text = parts.map((part) => (isSpaced(part) ? `${part} ` : part)).join("");
  scripts.set(record, text);
  return text;
}
