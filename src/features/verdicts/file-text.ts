// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the file of a `file` probe. It maps subjects (endpoints, addresses or host names) to up or
 * down, in JSON, in YAML, or in the format of gdnsd-plugin-extfile(8). One wrong entry refuses the
 * whole file, since a truncated file looks the same. An error message quotes no long text: a wrong
 * path may lead to a secret, and every reader of the status sees the message.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { decodeText } from "../../base/common/text.ts";
import { readYamlStrings } from "../../base/common/yaml.ts";
import { normaliseVerdictSubject, type Verdict } from "../../steering/health/outside.ts";
import { isPlainText, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { redactParserMessage } from "../../steering/resource/secrets.ts";

/** By subject. */
export type Verdicts = ReadonlyMap<string, Verdict>;

type Entries = Iterable<readonly [unknown, unknown]>;

/** The most characters of YAML. Its parser is slower than that of JSON, and blocks the probes. */
const YAML_MAX = 128 * 1024;

export function parseVerdicts(octets: Uint8Array): Verdicts | string {
  const text = decodeText(octets);
  if (typeof text !== "string") return text.reason;

  const verdicts = new Map<string, Verdict>();
  try {
    for (const [key, value] of parseEntries(text.replaceAll("\r\n", "\n"))) {
      const subject = normaliseVerdictSubject(String(key).trim());
      if (subject === null) return `${quoted(key)} is not a pool/endpoint, address or host name`;
      const verdict = parseVerdict(value);
      if (verdict === null) return `${subject} must be up or down, not ${quoted(value)}`;
      // If a subject appears twice, down wins.
      if (verdicts.get(subject)?.state !== "down") verdicts.set(subject, verdict);
    }
  } catch (error) {
    return redactParserMessage(reasonOf(error));
  }
  return verdicts;
}

const quoted = (value: unknown): string =>
  redactParserMessage(JSON.stringify(value) ?? "nothing").slice(0, 80);

function parseEntries(text: string): Entries {
  const first = /^[ \t]*([^\s#;].*)/m.exec(text)?.[1];
  if (first === undefined) return [];
  if (/^("[^"]*"|[^\s"={]+)\s*=/.test(first)) return parseGdnsdEntries(text);

  const document = parseJson(text) ?? parseYaml(text);
  // An empty YAML document has only markers such as `---`.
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

  const documents = readYamlStrings(text);
  if (!Array.isArray(documents)) throw new Error(`line ${documents.line}: ${documents.reason}`);
  if (documents.length > 1) throw new Error("it has several YAML documents");
  return documents[0] ?? "";
}

/**
 * The grammar of gdnsd's format: space or comments, a quoted or bare word, and one `key => value`.
 */
const GAP = String.raw`(?:\s|[#;][^\n]*(?![^\n]))*`;
const WORD = String.raw`(?:"([^"\n]*)"|([^\s\]\[}{;#,"=]+))`;
const ENTRY = `${GAP}(?:$|${WORD}${GAP}(?:=>|=(?!>))${GAP}${WORD}${GAP},?)`;

function* parseGdnsdEntries(text: string): Entries {
  const pattern = new RegExp(ENTRY, "y");
  while (pattern.lastIndex < text.length) {
    const offset = pattern.lastIndex;
    const match = pattern.exec(text);
    if (match === null) {
      const line = text.slice(0, offset).split("\n").length;
      throw new Error(`line ${line} does not have the form \`192.0.2.1 => DOWN\``);
    }
    const key = match[1] ?? match[2];
    if (key !== undefined) yield [key, match[3] ?? match[4]];
  }
}

/**
 * Parses a state, or an object with state and reason. A TTL after the state, as in gdnsd's `UP/60`,
 * is ignored, since TTLs belong to policies.
 */
function parseVerdict(value: unknown): Verdict | null {
  const fields = typeof value === "object" && value !== null ? value : { state: value };
  const { state: text, reason = "" } = fields as Record<string, unknown>;
  const match = typeof text === "string" ? /^\s*(up|down)(?:\/\d+)?\s*$/i.exec(text) : null;
  if (match === null) return null;

  const isShown = typeof reason === "string" && isPlainText(reason);
  const state = match[1]!.toLowerCase() as Verdict["state"];
  return { state, reason: isShown ? reason.slice(0, REASON_MAX) : "" };
}
