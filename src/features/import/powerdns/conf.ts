// SPDX-License-Identifier: Apache-2.0
/**
 * Reads pdns.conf and the files of its `include-dir`. Notes never quote values, since some are
 * passwords.
 */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { type Draft, ImportError, note, type Place } from "../draft.ts";
import { folderOf, readIncluded } from "../includes.ts";
import { readText } from "../read.ts";
import type { Settings } from "./access.ts";

/** The defaults of PowerDNS for the converted settings, except those that are empty or `no`. */
const DEFAULTS = {
  "local-address": "0.0.0.0, ::",
  "allow-axfr-ips": "127.0.0.0/8, ::1",
  "allow-dnsupdate-from": "127.0.0.0/8, ::1",
  "only-notify": "0.0.0.0/0, ::/0",
  "send-signed-notify": "yes",
};

const matchAnyOf = (...parts: string[]): RegExp => new RegExp(`^(?:${parts.join("|")})$`);

const CONVERTED = matchAnyOf(
  ...Object.keys(DEFAULTS),
  "launch|include-dir|local-port|primary|master|secondary|slave|secondary-do-renotify|slave-renotify",
  "also-notify|disable-axfr|dnsupdate|edns-subnet-processing|enable-lua-records|expand-alias",
  "lua-global-include-dir|lua-health-checks-interval|lua-records-insert-whitespace|lua-dnsupdate-policy-script",
  "bind-(?:.*-)?(?:config|dnssec-db)|geoip-(?:.*-)?(?:zones-file|database-files|dnssec-keydir)",
);
const HARMLESS = matchAnyOf(
  "set[ug]id|daemon|guardian|config-dir|module-dir|socket-dir|write-pid|.*log.*|carbon-.*|api.*",
  "webserver.*|security-poll-suffix|.*cache.*|.*-threads|reuseport|non-local-bind|.*-fail",
  "consistent-backends|max-queue-length|queue-limit|overload-queue-length|(?:max-)?tcp-.*|bind-check-interval|.*journal-mode",
  "lua-records-exec-limit|lua-health-checks-expire-delay|g(?:mysql|pgsql|sqlite3|odbc)-.*",
  // These apply only to zones and keys that are yet to be created or changed.
  "default-(?:[kz]sk-.*|api-rectify|soa-content|catalog-zone)",
);

/** Throws an ImportError. */
export function readSettings(draft: Draft, file: string): Settings {
  const settings = new Map(Object.entries(DEFAULTS));
  const readFile = (path: string): void => {
    for (const { at, name, isAdded, value } of parseSettings(path)) {
      const before = isAdded ? settings.get(name) : undefined;
      settings.set(name, before ? `${before}, ${value}` : value);
      if (CONVERTED.test(name)) continue;
      note(draft, at, `${name} is not mapped`, HARMLESS.test(name) ? { kind: "none" } : undefined);
    }
  };

  readFile(file);
  const folder = settings.get("include-dir");
  const included = folder ? listPdnsFiles(resolve(folderOf(file), folder), /^[^.].*\.conf$/) : [];
  for (const path of included) readFile(path);
  return settings;
}

/**
 * Lists the matching files of a folder, in the order in which PowerDNS reads them. Throws an
 * ImportError.
 */
export function listPdnsFiles(folder: string, pattern: RegExp): readonly string[] {
  try {
    const names = readdirSync(folder).filter((name) => pattern.test(name));
    names.sort((a, b) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1));
    return names.map((name) => join(folder, name));
  } catch (error) {
    throw new ImportError({ file: folder, line: 0 }, reasonOf(error));
  }
}

function* parseSettings(file: string) {
  const lines = readIncluded(file, readText, 0, { file, line: 0 }).split("\n");
  let joinedLine = "";
  for (const [i, line] of lines.entries()) {
    joinedLine += line.trimEnd();
    if (joinedLine.endsWith("\\")) {
      joinedLine = joinedLine.slice(0, -1);
      continue;
    }

    const text = joinedLine.replace(/(?:^|\s)#.*/, "").trim();
    joinedLine = "";
    if (text === "") continue;

    const at: Place = { file, line: i + 1 };
    const [, name, sign, value] = /^([\w-]+)\s*(?:(\+?=)\s*(.*))?$/.exec(text) ?? [];
    if (name === undefined) throw new ImportError(at, "this is not a setting of a pdns.conf");
    yield { at, name, isAdded: sign === "+=", value: value ?? "" };
  }
}
