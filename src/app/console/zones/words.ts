// SPDX-License-Identifier: Apache-2.0
/** Names, kinds, states and findings of zones in words. */
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { bareName, type Tone } from "../parts/words.ts";

/** International labels in Punycode. What cannot be converted is left for the server to refuse. */
export function asciiName(name: string): string {
  const convert = (label: string): string => {
    if (/^[ -~]*$/.test(label) || /[\s/\\:@?#%]/.test(label)) return label;
    return URL.parse(`http://${label}`)?.hostname ?? label;
  };
  return name.trim().split(".").map(convert).join(".");
}

/** DNS allows such names, but they come from pasting the wrong thing. "" if there is no doubt. */
export function doubtAbout(typed: string): string {
  if (typed.includes("://")) return "Write the name alone, not a URL.";
  return /(?<!\\)[\s,]/.test(typed.trim()) ? "Write one name, without spaces or commas." : "";
}

export const isSameName = (a: string, b: string): boolean =>
  bareName(asciiName(a)).toLowerCase() === bareName(asciiName(b)).toLowerCase();

/** `www`, `@` or a whole name, as an absolute name in the zone. */
export function nameIn(zone: string, typed: string): string {
  const name = asciiName(typed).toLowerCase();
  if (name === "@" || name === "") return zone;
  if (name.endsWith(".")) return name;
  return zone === "." || `.${name}.`.endsWith(`.${zone}`) ? `${name}.` : `${name}.${zone}`;
}

export const wordsOf = (text = ""): string[] => text.split(/[\s,]+/).filter((word) => word !== "");

/** The server writes parts of sentences. */
export function sentence(text: string): string {
  // A name or a path keeps its case.
  const first = /^[a-z]+(\s|$)/.test(text) ? text[0]!.toUpperCase() + text.slice(1) : text;
  return /[.!?]$/.test(first) ? first : `${first}.`;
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

/** `trouble`: the tone of what else is wrong, so that a zone that is served is not green in spite of it. */
export function stateWords(state: ZoneStatus["state"], trouble: Tone): readonly [string, Tone] {
  if (trouble === "" || trouble === "good" || state !== "loaded") return STATES[state];
  return [trouble === "bad" ? "failing" : "at risk", trouble];
}

/** The same judgement as that of the list, from the status of one zone. */
export function troubleTone({ dnssec, aliases = [], secondary, catalog }: ZoneStatus): Tone {
  const signing = dnssec && signingWords(dnssec)[1];
  const has = (wanted: string) => aliases.some(({ state }) => state === wanted);
  if (signing === "bad" || has("failed")) return "bad";
  return signing === "warn" || has("stale") || secondary?.error || catalog?.broken ? "warn" : "";
}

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

export function signingWords(of: { phase: string; condition: string }): readonly [string, Tone] {
  const tone = of.phase === "secure" ? "good" : "";
  return CONDITIONS[of.condition] ?? [PHASES[of.phase] ?? "key rollover", tone];
}

export interface Finding {
  readonly file: string;
  /** 0 if it is about no line. */
  readonly line: number;
  readonly isError: boolean;
  readonly text: string;
}

/** Reads `file:line:column severity CODE detail`. Any other text is all detail. */
export function findingOf(fault: string): Finding {
  const found = /^(?:(.*?)(?::(\d+):\d+)? )??(error|warning|note) [A-Z][A-Z\d_]+ (.*)$/s.exec(
    fault,
  );
  const [, file = "", line = "0", severity = "error", text = fault] = found ?? [];
  return { file, line: Number(line), isError: severity === "error", text };
}

/** With the name of the file alone, for a row of a list. */
export function briefFinding(fault: string): string {
  const { file, line, text } = findingOf(fault);
  return line === 0 ? text : `${file.split("/").at(-1)}, line ${line}: ${text}`;
}
