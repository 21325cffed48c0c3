// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the settings of a zone that the console can edit, and converts between their values and the
 * text of their form fields. It also formats access rules and servers for display.
 */
import type { TransfersDocument } from "../../../features/zones/schemas.ts";
import { splitWords } from "./words.ts";

type Rule = Partial<
  Pick<TransfersDocument["allowTransfer"][number], "prefix" | "key" | "tls" | "certificate">
>;
type Texts = Readonly<Record<string, string>>;

export interface Setting {
  readonly key: string;
  readonly label: string;
  /**
   * `words` is a list on one line, `rules` has one entry on each line, `word` is a single value,
   * and `flag` a boolean.
   */
  readonly kind: "words" | "rules" | "word" | "flag";
  readonly hint?: string;
  /** The label of each allowed value. */
  readonly choices?: Texts;
}

const RULES_HINT =
  "One rule per line: an address, network, remote or any, then key:ID and tls if needed.";
const YES_NO = { true: "Yes", false: "No" };

export const SETTINGS: readonly Setting[] = [
  {
    key: "primaries",
    label: "Primaries",
    kind: "words",
    hint: "Addresses or remotes. A zone with primaries is a secondary.",
  },
  { key: "notify", label: "Send NOTIFY to", kind: "words", hint: "Addresses or remotes." },
  {
    key: "key",
    label: "TSIG key",
    kind: "word",
    hint: "For the servers that are given by address.",
  },
  { key: "notifyNs", label: "Notify its name servers", kind: "flag", choices: YES_NO },
  { key: "allowQuery", label: "May query", kind: "rules", hint: RULES_HINT },
  { key: "allowTransfer", label: "May transfer", kind: "rules", hint: RULES_HINT },
  { key: "allowUpdate", label: "May send UPDATE", kind: "rules", hint: "Each rule needs key:ID." },
  { key: "allowUpdateForwarding", label: "Forward UPDATE from", kind: "rules", hint: RULES_HINT },
  {
    key: "allowNotify",
    label: "May send NOTIFY",
    kind: "rules",
    hint: "In addition to its primaries.",
  },
  { key: "catalogGroups", label: "Groups in catalogs", kind: "rules", hint: "One per line." },
  {
    key: "transferSteered",
    label: "Transfers with steered names",
    kind: "word",
    choices: { refuse: "Refuse", flatten: "Send the public endpoints" },
  },
  {
    key: "zonemd",
    label: "ZONEMD",
    kind: "word",
    choices: { off: "Off", verify: "Verify", generate: "Generate", both: "Verify and generate" },
  },
  { key: "strict", label: "Refuse records with warnings", kind: "flag", choices: YES_NO },
];

/** The text for an empty list. An empty field means the default instead. */
const NONE = "none";

function ruleToFieldText(rule: string | Rule): string {
  if (typeof rule === "string") return rule;
  const words = [
    rule.prefix,
    rule.key && `key:${rule.key}`,
    rule.tls && "tls",
    rule.certificate && `certificate:${rule.certificate}`,
  ].filter(Boolean);
  return words.join(" ") || "any";
}

/**
 * Returns the text of a field: "" for a setting that is not set, and `NONE` for an empty list. A
 * flag that is given as an object with options is shown as "true".
 */
export function settingToFieldText({ kind }: Setting, value: unknown): string {
  if (!Array.isArray(value)) return typeof value === "object" ? "true" : String(value ?? "");
  if (value.length === 0) return NONE;
  return kind === "words" ? value.join(", ") : value.map(ruleToFieldText).join("\n");
}

/**
 * Parses one line, such as `192.0.2.0/24 key:a tls`, into a rule for each address or remote on it.
 */
function parseRuleLine(line: string): unknown[] {
  const words = splitWords(line);
  const key = words.find((word) => word.startsWith("key:"))?.slice(4);
  const tls = words.includes("tls") || undefined;
  const certificate = words.find((word) => word.startsWith("certificate:"))?.slice(12);

  const conditions = ["tls", `key:${key}`, `certificate:${certificate}`];
  const places = words.filter((word) => !conditions.includes(word));
  if (key === undefined && certificate === undefined && !tls) return places;

  return (places.length === 0 ? ["any"] : places).map((place) => {
    return {
      ...(place !== "any" && { prefix: place }),
      ...(key !== undefined && { key }),
      ...(tls && { tls }),
      ...(certificate !== undefined && { certificate }),
    };
  });
}

function parseSetting({ key, kind }: Setting, text: string): unknown {
  if (kind === "word") return text;
  if (kind === "flag") return text === "true";
  if (text === NONE) return [];
  if (kind === "words") return splitWords(text);
  const lines = text.split("\n").map((line) => line.trim());
  return key === "catalogGroups" ? lines.filter(Boolean) : lines.flatMap(parseRuleLine);
}

/**
 * Builds the request from the fields whose text was changed. So values that the text cannot
 * express, and other writers' changes, are kept.
 */
export function buildSettingsChange(before: Readonly<Record<string, unknown>>, typed: Texts) {
  const settings: Record<string, unknown> = {};
  const unset: string[] = [];
  for (const setting of SETTINGS) {
    const text = typed[`settings.${setting.key}`]!.replaceAll("\r", "").trim();
    if (text === settingToFieldText(setting, before[setting.key])) continue;
    if (text === "") unset.push(setting.key);
    else settings[setting.key] = parseSetting(setting, text);
  }
  return { settings, unset };
}

export function ruleText({ prefix, key, tls, certificate }: Rule): string {
  const conditions = [
    key && `with key ${key}`,
    tls && "over TLS",
    certificate && `as ${certificate}`,
  ].filter(Boolean);
  return [prefix ?? "any address", ...conditions].join(" ");
}

export function serverText({
  remote,
  addresses,
  key,
  tls,
}: TransfersDocument["primaries"][number]): string {
  const addressList = addresses.join(", ");
  const place =
    remote === null ? addressList : addressList === "" ? remote : `${remote} (${addressList})`;
  return ruleText({ prefix: place, key, tls });
}
