// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the `config-file` of Knot's mod-geoip: names, each with views, each with records.
 *
 * Its syntax is that of knot.conf, but its keys are names and record types. Its values keep their
 * backslashes, because they are parsed as in a zone file.
 */
import { typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../../dns/protocol/rdata-text.ts";
import { ImportError, type Place } from "../draft.ts";
import { withoutComment } from "./text.ts";

/** One entry of a name: the clients that it is for, and their records. */
export interface View {
  readonly at: Place;
  /** A network, a location or a weight. */
  readonly clients: string;
  /** The record data by type, with absolute names. */
  readonly records: ReadonlyMap<string, readonly string[]>;
}

const LINE = /^([ \t]*)(-[ \t]+)?([^\s:]+)[ \t]*:(?:[ \t]+(.*?))?[ \t]*$/s;

/**
 * Returns the views of each absolute owner name. `key` is the word that begins a view, such as
 * `net`. Throws an ImportError.
 */
export function parseGeoipViews(
  file: string,
  text: string,
  key: string,
): ReadonlyMap<string, View[]> {
  const names = new Map<string, View[]>();
  let owner: Uint8Array | null = null;
  let records: Map<string, string[]> | null = null;

  for (const [i, raw] of text.split(/\r?\n/).entries()) {
    const at = { file, line: i + 1 };
    const line = withoutComment(raw, at).trimEnd();
    if (line === "") continue;

    const [, indent, dash, word, rest = ""] = LINE.exec(line) ?? [];
    if (word === undefined) throw new ImportError(at, "expected `key: value`");

    if (indent === "" && dash === undefined) {
      owner = nameFromText(word.endsWith(".") ? word : `${word}.`);
      if (owner === null) throw new ImportError(at, `${word} is not a domain name`);
      records = null;
    } else if (owner !== null && dash !== undefined && word === key) {
      const name = nameToText(lowerName(owner));
      records = new Map();
      if (!names.has(name)) names.set(name, []);
      names.get(name)!.push({ at, clients: splitValues(at, rest)[0] ?? "", records });
    } else if (owner !== null && records !== null && dash === undefined) {
      addRecords(records, at, owner, word, rest);
    } else throw new ImportError(at, `expected a name, or \`- ${key}:\` after one`);
  }

  return dropEmptyViews(names);
}

/** Adds the records of a line `type: values` to those of a view. */
function addRecords(
  records: Map<string, string[]>,
  at: Place,
  owner: Uint8Array,
  typeName: string,
  values: string,
): void {
  const type = typeNumber(typeName.toUpperCase());
  if (type <= 0) throw new ImportError(at, `${typeName} is not a record type`);
  const data = splitValues(at, values).map((value) => normalizeRdata(at, type, value, owner));
  records.set(typeText(type), [...(records.get(typeText(type)) ?? []), ...data]);
}

/** Drops the views without records, which Knot ignores, and the names that have no other. */
function dropEmptyViews(names: ReadonlyMap<string, View[]>): ReadonlyMap<string, View[]> {
  const nonEmpty = [...names].map(
    ([name, views]) => [name, views.filter((view) => view.records.size > 0)] as const,
  );
  return new Map(nonEmpty.filter(([, views]) => views.length > 0));
}

/** `a`, `"a b"` or `[a, b]`. */
function splitValues(at: Place, text: string): readonly string[] {
  if (text === "") throw new ImportError(at, "the value is missing");
  if (text.startsWith("[") && !text.endsWith("]")) throw new ImportError(at, "[ without ]");
  const inner = text.startsWith("[") ? text.slice(1, -1) : text;
  return [...inner.matchAll(/"((?:\\.|[^"\\])*)"|((?:\\.|[^\s",\\])+)/g)].map(
    ([, quoted, word]) => word ?? quoted!,
  );
}

function normalizeRdata(at: Place, type: number, text: string, origin: Uint8Array): string {
  const parsed = rdataFromText(type, text, origin);
  if ("error" in parsed) throw new ImportError(at, `${typeText(type)} ${text}: ${parsed.error}`);
  return rdataToText(type, parsed.rdata);
}
