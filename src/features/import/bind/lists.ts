// SPDX-License-Identifier: Apache-2.0
/**
 * The access lists of a named.conf (address_match_list).
 *
 * An access list of BIND has an order and exceptions; ours has neither. So a list with an exception
 * becomes an empty list with a note: leaving out only the exception would allow the clients that it
 * excludes.
 */
import { append } from "../../../base/common/append.ts";
import { type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import {
  accessRow,
  createDraft,
  type Draft,
  type DraftAccess,
  INCLUDE_DEPTH_MAX,
  networkOf,
  note,
  type Place,
  requireCertificate,
} from "../draft.ts";
import { coversEverybody } from "../everybody.ts";
import { noteMissingClientCa } from "../tls.ts";
import { after, blockOf, type Part, type Statement, splitNegation, wordOf } from "./text.ts";
import type { BindTls } from "./tls.ts";

/** By lower-case names: BIND takes them in any case. */
export interface BindLists {
  readonly acls: ReadonlyMap<string, Statement>;
  readonly primaries: ReadonlyMap<string, Statement>;
  /** Of all listeners and servers for which no other is written. */
  readonly port: string;
  /** Statements `server`, which may name the key for a server. */
  readonly peers: readonly Statement[];
  readonly tls?: BindTls;
  readonly blackhole?: Blackhole | undefined;
  /** `match-clients` of a view that is set apart. Nobody else reaches its server. */
  readonly audience?: Statement | null | undefined;
}

/** The networks that BIND ignores (blackhole.ts). */
export interface Blackhole {
  readonly networks: readonly Prefix[];
  /** They are most of the Internet. */
  readonly isPrivate: boolean;
  /** It has more, whose addresses are not known. */
  readonly isVague?: true;
}

export type AccessLists = readonly (string | DraftAccess)[];

export interface ListContext {
  readonly draft: Draft;
  readonly lists: BindLists;
  readonly at: Place;
  /** What the list is for, for notes. */
  readonly what: string;
}

type Row = { readonly prefix: string | null; readonly key: string | null };

/**
 * The access list of a statement. Words before the list are conditions that all of it has: of
 * `allow-transfer port 853 transport tls { any; };` TLS can be expressed here, and 853 is its port anyway.
 */
export function accessOf(context: ListContext, statement: Statement): AccessLists {
  const words = statement.parts.slice(1).filter((part) => typeof part === "string");
  if (words.length === 0) return accessRows(context, blockOf(statement), false);
  const transport = after(statement.parts, "transport")?.toLowerCase();
  const port = after(statement.parts, "port");
  const tlsPort = context.lists.tls?.port ?? "853";
  const understood = 2 * (Number(transport !== undefined) + Number(port !== null));
  if (transport === "tls" && (port ?? tlsPort) === tlsPort && words.length === understood) {
    const rows = accessRows(context, blockOf(statement), true);
    if (!context.lists.tls?.asksClients) return rows;

    noteMissingClientCa(context.draft, context.at);
    return rows.map((row) => requireCertificate(row, "any"));
  }
  const text = `it is only for ${words.join(" ")}, which Azimuth does not support`;
  note(context.draft, context.at, `${context.what} is left out as a whole: ${text}`);
  return [];
}

/** The rows of an access list. */
export function accessRows(
  context: ListContext,
  list: readonly Statement[],
  tls: boolean,
): AccessLists {
  const { draft, at, what } = context;
  const rows = rowsOf(context, list);
  if (rows === null) {
    note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);
    return [];
  }
  return rows
    .flatMap((row) => outside(context.lists.blackhole, row))
    .flatMap((row) => accessRow(draft, at, { ...row, tls }) ?? []);
}

/** What is left of a rule without the blackhole, which counts before any key. */
function outside(blackhole: Blackhole | undefined, row: Row): readonly Row[] {
  if (blackhole === undefined) return [row];
  if (blackhole.isVague) return [];
  const texts = row.prefix === null ? ["0.0.0.0/0", "::/0"] : [networkOf(row.prefix)];
  if (texts.includes(null)) return [row];
  const whole = texts.map((text) => parsePrefix(text!) as Prefix);
  const left = whole.flatMap((one) => subtractPrefixes(one, blackhole.networks));
  if (whole.every((one) => left.includes(one))) return [row];
  return left.map((one) => ({ prefix: printPrefix(one), key: row.key }));
}

/** A context for questions about a list, whose notes are dropped. */
function quietly(lists: BindLists, { at }: Statement): ListContext {
  return { draft: createDraft(), lists, at, what: "" };
}

/** Whether a list lets in everybody, so that leaving it out changes nothing. */
export function isOpen(lists: BindLists, statement: Statement): boolean {
  const list = blockOf(statement);
  // An exception has no effect on the clients that the entries before it let in.
  const end = list.findIndex((element) => splitNegation(element).isNegated);
  const rows = rowsOf(quietly(lists, statement), end < 0 ? list : list.slice(0, end)) ?? [];
  const open = rows.filter(({ key }) => key === null).map(({ prefix }) => prefix);
  return open.includes(null) || coversEverybody(open as string[]);
}

/** False if the list has exceptions, or if all its clients would be lost, as with `localnets` alone. */
export function isConvertible(lists: BindLists, statement: Statement): boolean {
  const context = quietly(lists, statement);
  return accessOf(context, statement).length > 0 || context.draft.notes.length === 0;
}

/** Whether to follow a name to its list. One that names itself would multiply at every level. */
export function mayEnter(list: Statement, around: readonly Statement[]): boolean {
  return around.length < INCLUDE_DEPTH_MAX && !around.includes(list);
}

/** Null if there is an exception in it. `around`: the named lists that it is in. */
export function rowsOf(
  context: ListContext,
  list: readonly Statement[],
  around: readonly Statement[] = [],
): readonly Row[] | null {
  const out: Row[] = [];
  for (const { parts } of list) {
    const first = parts[0]!;
    if (typeof first === "string" && first.startsWith("!")) return null;
    // It means "not any": the entries after it never match.
    if (wordOf(first).toLowerCase() === "none") return out;
    const rows =
      typeof first === "string" ? wordRows(context, parts, around) : rowsOf(context, first, around);
    if (rows === null) return null;
    append(out, rows);
  }
  return out;
}

function wordRows(
  context: ListContext,
  parts: readonly Part[],
  around: readonly Statement[],
): readonly Row[] | null {
  const { draft, lists, at, what } = context;
  const word = wordOf(parts[0]).toLowerCase();
  if (word === "any") return [{ prefix: null, key: null }];
  if (word === "key") return [{ prefix: null, key: wordOf(parts[1]) }];
  if (word === "localhost") {
    // To BIND it is every address that the machine has, which is not known here.
    note(draft, at, `${what}: localhost was converted to 127.0.0.1 and ::1`);
    return ["127.0.0.1", "::1"].map((prefix) => ({ prefix, key: null }));
  }
  const acl = lists.acls.get(word);
  if (acl !== undefined && mayEnter(acl, around))
    return rowsOf(context, blockOf(acl), [...around, acl]);
  if (/^[\d.]+(?:\/\d+)?$|:/.test(word)) return [{ prefix: wholePrefix(word), key: null }];
  note(draft, at, `${what}: ${word} is left out`);
  return [];
}

/** BIND takes `10/8` for 10.0.0.0/8. */
export function wholePrefix(text: string): string {
  const [address = "", size] = text.split("/");
  if (size === undefined || address.includes(":")) return text;
  const numbers = address.split(".").filter((part) => part !== "");
  while (numbers.length < 4) numbers.push("0");
  return `${numbers.join(".")}/${size}`;
}
