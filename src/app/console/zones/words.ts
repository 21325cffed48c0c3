// SPDX-License-Identifier: Apache-2.0
/**
 * Text helpers of the view Zones. They parse typed names, describe the kind and state of a zone,
 * and split up findings, the errors and warnings about a zone's records.
 */
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { bareName, type Tone } from "../parts/words.ts";

/**
 * Converts international labels to Punycode. A label that cannot be converted is left for the
 * server to refuse.
 */
export function asciiName(name: string): string {
  const convert = (label: string): string => {
    // Printable ASCII needs no conversion, and the characters of the second test would be read as
    // URL syntax. Otherwise the URL parser does the conversion.
    if (/^[ -~]*$/.test(label) || /[\s/\\:@?#%]/.test(label)) return label;
    return URL.parse(`http://${label}`)?.hostname ?? label;
  };
  return name.trim().split(".").map(convert).join(".");
}

/**
 * Returns an error text for a name that DNS allows, but that probably comes from pasting the wrong
 * thing. "" if the name looks right.
 */
export function checkTypedName(typed: string): string {
  if (typed.includes("://")) return "Write the name alone, not a URL.";
  // A space or comma after a backslash is escaped, and allowed.
  return /(?<!\\)[\s,]/.test(typed.trim()) ? "Write one name, without spaces or commas." : "";
}

export const isSameName = (a: string, b: string): boolean =>
  bareName(asciiName(a)).toLowerCase() === bareName(asciiName(b)).toLowerCase();

/** Turns `www`, `@` or a full name into an absolute name in the zone. */
export function qualifyTypedName(zone: string, typed: string): string {
  const name = asciiName(typed).toLowerCase();
  if (name === "@" || name === "") return zone;
  if (name.endsWith(".")) return name;
  return zone === "." || `.${name}.`.endsWith(`.${zone}`) ? `${name}.` : `${name}.${zone}`;
}

export const splitWords = (text = ""): string[] =>
  text.split(/[\s,]+/).filter((word) => word !== "");

export function fragmentToSentence(text: string): string {
  // A name or a path keeps its case.
  const capitalised = /^[a-z]+(\s|$)/.test(text) ? text[0]!.toUpperCase() + text.slice(1) : text;
  return /[.!?]$/.test(capitalised) ? capitalised : `${capitalised}.`;
}

export function kindText({ source, origin }: Pick<ZoneStatus, "source" | "origin">): string {
  if (source === "forward") return "Forwarded";
  const role = source === "secondary" ? "Secondary" : "Primary";
  if (origin === "catalog") return `${role}, from a catalog`;
  return role === "Primary" && origin !== "api" ? "Primary, from a file" : role;
}

const STATES: Readonly<Record<ZoneStatus["state"], readonly [string, Tone]>> = {
  loaded: ["served", "good"],
  loading: ["loading", "warn"],
  stale: ["stale", "warn"],
  failed: ["failed", "bad"],
  expired: ["expired", "bad"],
};

/**
 * Returns the text and colour of a zone's badge. `trouble` is the tone of its other problems, so
 * that a served zone with problems is not green.
 */
export function describeZoneState(
  state: ZoneStatus["state"],
  trouble: Tone,
): readonly [string, Tone] {
  if (trouble === "" || trouble === "good" || state !== "loaded") return STATES[state];
  return [trouble === "bad" ? "failing" : "at risk", trouble];
}

/**
 * Derives the tone of a zone's problems from its status, by the same rules that the list of zones
 * uses.
 */
export function troubleTone({ dnssec, aliases = [], secondary, catalog }: ZoneStatus): Tone {
  const signing = dnssec && describeSigningState(dnssec)[1];
  const has = (wanted: string) => aliases.some(({ state }) => state === wanted);
  if (signing === "bad" || has("failed")) return "bad";
  return signing === "warn" || has("stale") || secondary?.error || catalog?.broken ? "warn" : "";
}

/** The text for each phase of signing. All other phases belong to a key rollover. */
const PHASES: Readonly<Record<string, string>> = {
  pending: "waits for keys",
  signing: "being signed",
  "awaiting-ds": "DS needed",
  secure: "secure",
  "ksk-ds": "DS changes",
  "algorithm-ds": "DS changes",
  unsigning: "turning off",
  off: "off",
};

const CONDITIONS: Readonly<Record<string, readonly [string, Tone]>> = {
  unsigned: ["not signed yet", "warn"],
  failing: ["signing fails", "warn"],
  expiring: ["signatures expire soon", "warn"],
  critical: ["signatures expire soon", "bad"],
  bogus: ["wrong DS", "bad"],
  expired: ["signatures expired", "bad"],
};

export function describeSigningState(dnssec: {
  phase: string;
  condition: string;
}): readonly [string, Tone] {
  const tone = dnssec.phase === "secure" ? "good" : "";
  return CONDITIONS[dnssec.condition] ?? [PHASES[dnssec.phase] ?? "key rollover", tone];
}

export interface Finding {
  readonly file: string;
  /** 0 if the finding has no line. */
  readonly line: number;
  readonly isError: boolean;
  readonly text: string;
}

/**
 * Parses `file:line:column severity CODE detail`. Any other text is taken as the detail of an
 * error.
 */
export function parseZoneFinding(fault: string): Finding {
  // The file is optional, and so are its line and column. The lazy `??` first tries the text
  // without a file.
  const match = /^(?:(.*?)(?::(\d+):\d+)? )??(error|warning|note) [A-Z][A-Z\d_]+ (.*)$/s.exec(
    fault,
  );
  const [, file = "", line = "0", severity = "error", text = fault] = match ?? [];
  return { file, line: Number(line), isError: severity === "error", text };
}

export function briefFinding(fault: string): string {
  const { file, line, text } = parseZoneFinding(fault);
  return line === 0 ? text : `${file.split("/").at(-1)}, line ${line}: ${text}`;
}
