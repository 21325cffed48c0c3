// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a file of verdicts: a mapping of subjects to states in JSON, in YAML, or as the plugin extfile of
 * gdnsd has it (gdnsd-plugin-extfile(8)). One wrong entry refuses the whole file, since a truncated file
 * looks the same. A refusal quotes no long text: a wrong path may lead to a secret, and every reader of the status
 * sees the message.
 */

import { parse } from "yaml";
import { reasonOf } from "../../base/common/reason.ts";
import { subjectOf, type Verdict } from "../../steering/health/outside.ts";
import { isPlainText, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { shownMessage } from "../../steering/resource/secrets.ts";

/** By subject. */
export type Verdicts = ReadonlyMap<string, Verdict>;

type Entries = Iterable<readonly [unknown, unknown]>;

/** The YAML parser is slow, and probes wait while it runs. Characters. */
const YAML_MAX = 128 * 1024;

/** The verdicts, or why the file is refused. */
export function parseVerdicts(octets: Uint8Array): Verdicts | string {
  const verdicts = new Map<string, Verdict>();
  try {
    for (const [key, value] of entriesOf(decode(octets))) {
      const subject = subjectOf(String(key).trim());
      if (subject === null) return `${quoted(key)} is not a pool/endpoint, address or host name`;
      const verdict = verdictOf(value);
      if (verdict === null) return `${subject} must be up or down, not ${quoted(value)}`;
      if (verdicts.get(subject)?.state !== "down") verdicts.set(subject, verdict);
    }
  } catch (error) {
    return shownMessage(reasonOf(error).split("\n")[0]!.replace(/:$/, ""));
  }
  return verdicts;
}

const quoted = (value: unknown): string =>
  shownMessage(JSON.stringify(value) ?? "nothing").slice(0, 80);

/** Windows PowerShell writes UTF-16. */
function decode(octets: Uint8Array): string {
  const mark = 256 * (octets[0] ?? 0) + (octets[1] ?? 0);
  const encoding = mark === 0xfffe ? "utf-16le" : mark === 0xfeff ? "utf-16be" : "utf-8";
  return new TextDecoder(encoding).decode(octets).replace(/\r\n?/g, "\n");
}

function entriesOf(text: string): Entries {
  const first = /^[ \t]*([^\s#;].*)/m.exec(text)?.[1];
  if (first === undefined) return [];
  if (/^("[^"]*"|[^\s"={]+)\s*=/.test(first)) return gdnsdEntries(text);
  const document = parseJson(text) ?? parseYaml(text);
  // Only the marks of a YAML document.
  if (document === "") return [];
  if (typeof document === "object" && !Array.isArray(document))
    return Object.entries(document ?? {});
  throw new Error("it must be a mapping, such as `192.0.2.1: down`");
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function parseYaml(text: string): unknown {
  if (text.length > YAML_MAX) throw new Error("it is not valid JSON, and too large for YAML");
  return parse(text, { schema: "failsafe", logLevel: "error" });
}

const GAP = String.raw`(?:\s|[#;][^\n]*(?![^\n]))*`;
const WORD = String.raw`(?:"([^"\n]*)"|([^\s\]\[}{;#,"=]+))`;
const ENTRY = `${GAP}(?:$|${WORD}${GAP}(?:=>|=(?!>))${GAP}${WORD}${GAP},?)`;

function* gdnsdEntries(text: string): Entries {
  const pattern = new RegExp(ENTRY, "y");
  while (pattern.lastIndex < text.length) {
    const at = pattern.lastIndex;
    const match = pattern.exec(text);
    if (match === null) {
      const line = text.slice(0, at).split("\n").length;
      throw new Error(`line ${line} does not have the form \`192.0.2.1 => DOWN\``);
    }
    const key = match[1] ?? match[2];
    if (key !== undefined) yield [key, match[3] ?? match[4]];
  }
}

/** gdnsd may have a TTL behind the state. Here TTLs belong to policies. */
function verdictOf(value: unknown): Verdict | null {
  const fields = typeof value === "object" && value !== null ? value : { state: value };
  const { state: text, reason = "" } = fields as Record<string, unknown>;
  const found = typeof text === "string" ? /^\s*(up|down)(?:\/\d+)?\s*$/i.exec(text) : null;
  if (found === null) return null;
  const isShown = typeof reason === "string" && isPlainText(reason);
  const state = found[1]!.toLowerCase() as Verdict["state"];
  return { state, reason: isShown ? reason.slice(0, REASON_MAX) : "" };
}
