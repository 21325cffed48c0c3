// SPDX-License-Identifier: Apache-2.0
/** The text of a LUA record: a type, and a script in one or more pairs of quotes. */
import { isOn, type Settings } from "../access.ts";
import type { SourceRecord } from "../names.ts";

export function luaRecord(content: string, ttl: number): SourceRecord {
  const [, type = "", script = ""] = /^\s*([^\s"]*)\s*(.*)$/s.exec(content)!;
  return { type: type.toUpperCase(), ttl, content: script, kind: "lua" };
}

/** PowerDNS cuts longer strings of a record into parts of this size. */
const PART_MAX = 255;
const JOIN = "lua-records-insert-whitespace";

/**
 * Escapes are left to Lua. Before version 5 parts are joined with a space, and from then on without.
 * A pdns.conf does not tell its version, but only a part that was cut is harmed by a space.
 */
export function scriptOf(content: string, settings: Settings): string {
  const parts = content.split('"').filter((_, i) => i % 2 === 1);
  if (settings.has(JOIN)) return parts.join(isOn(settings, JOIN) ? " " : "");
  return parts.map((part) => (part.length === PART_MAX ? part : `${part} `)).join("");
}
