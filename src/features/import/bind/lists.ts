// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the access lists of a named.conf (address_match_list) to Azimuth's access rules.
 *
 * An access list of BIND has an order and exceptions; ours has neither. So a list with an exception
 * becomes an empty list with a note: leaving out only the exception would allow the clients that it
 * excludes.
 */
import { append } from "../../../base/common/append.ts";
import { type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import { createDraft, type Draft, type DraftAccess, note, type Place } from "../draft.ts";
import { buildAccessRule, requireCertificate, toNetworkText } from "../draft-access.ts";
import { coversEverybody } from "../everybody.ts";
import { INCLUDE_DEPTH_MAX } from "../includes.ts";
import { noteMissingClientCa } from "../tls.ts";
import {
  blockOf,
  findWordAfter,
  type Part,
  type Statement,
  splitNegation,
  wordOf,
} from "./text.ts";
import type { BindTls } from "./tls.ts";

/**
 * The parts of a named.conf that lists refer to. The maps have lower-case keys, because BIND
 * ignores the case of names.
 */
export interface BindLists {
  /** The `acl` statements, by name. */
  readonly acls: ReadonlyMap<string, Statement>;
  /** The named lists of servers, by name. */
  readonly primaries: ReadonlyMap<string, Statement>;
  /** The default port of listeners and remote servers. */
  readonly port: string;
  /** The `server` statements, which may name the key for a server. */
  readonly peers: readonly Statement[];
  readonly tls?: BindTls;
  readonly blackhole?: Blackhole | undefined;
  /**
   * `match-clients` of a view that is converted for a separate server. Only these clients reach
   * that server.
   */
  readonly audience?: Statement | null | undefined;
}

/** The networks that BIND ignores (blackhole.ts). */
export interface Blackhole {
  readonly networks: readonly Prefix[];
  /** Whether the networks cover most of the Internet, which makes the zones private. */
  readonly isPrivate: boolean;
  /** Set if the blackhole also has entries whose addresses are not known. */
  readonly isVague?: true;
}

/**
 * One access list. A rule is "any", an address, a network, or an object with further conditions.
 */
export type AccessLists = readonly (string | DraftAccess)[];

export interface ListContext {
  readonly draft: Draft;
  readonly lists: BindLists;
  /** The file and line, for notes. */
  readonly at: Place;
  /** What the list is for, for notes. */
  readonly what: string;
}

/**
 * One entry of a flattened list. A null prefix means any address, and a null key means that none is
 * required.
 */
type Row = { readonly prefix: string | null; readonly key: string | null };

/**
 * Converts a statement's list to access rules. Words before the list are conditions for all its
 * entries. Only TLS on the usual TLS port can be expressed, as in `allow-transfer port 853
 * transport tls { any; };`.
 */
export function convertAccessStatement(context: ListContext, statement: Statement): AccessLists {
  const words = statement.parts.slice(1).filter((part) => typeof part === "string");
  // No conditions precede the list, so its rules do not require TLS (`false`).
  if (words.length === 0) return convertAccessEntries(context, blockOf(statement), false);

  const transport = findWordAfter(statement.parts, "transport")?.toLowerCase();
  const port = findWordAfter(statement.parts, "port");
  const tlsPort = context.lists.tls?.port ?? "853";
  // `transport X` and `port N` are two words each. Any further word is a condition that we do not
  // know.
  const understoodWordCount = 2 * (Number(transport !== undefined) + Number(port !== null));
  if (
    transport === "tls" &&
    (port ?? tlsPort) === tlsPort &&
    words.length === understoodWordCount
  ) {
    const rows = convertAccessEntries(context, blockOf(statement), true);
    // `asksClients`: BIND demands a certificate from its TLS clients.
    if (!context.lists.tls?.asksClients) return rows;

    noteMissingClientCa(context.draft, context.at);
    return rows.map((row) => requireCertificate(row, "any"));
  }

  const text = `it is only for ${words.join(" ")}, which Azimuth does not support`;
  note(context.draft, context.at, `${context.what} is left out as a whole: ${text}`);
  return [];
}

/** Converts the entries of a list to access rules. With `tls`, each rule requires TLS. */
export function convertAccessEntries(
  context: ListContext,
  list: readonly Statement[],
  tls: boolean,
): AccessLists {
  const { draft, at, what } = context;
  const rows = flattenAccessList(context, list);
  if (rows === null) {
    note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);
    return [];
  }

  return rows
    .flatMap((row) => subtractBlackhole(context.lists.blackhole, row))
    .flatMap((row) => buildAccessRule(draft, at, { ...row, tls }) ?? []);
}

/**
 * Removes the blackhole's networks from a rule. BIND applies the blackhole before it looks at any
 * key.
 */
function subtractBlackhole(blackhole: Blackhole | undefined, row: Row): readonly Row[] {
  if (blackhole === undefined) return [row];
  // The unknown addresses could be in any rule, so no rule is safe.
  if (blackhole.isVague) return [];

  const texts = row.prefix === null ? ["0.0.0.0/0", "::/0"] : [toNetworkText(row.prefix)];
  // An invalid prefix is passed on, and `buildAccessRule` notes it.
  if (texts.includes(null)) return [row];

  const whole = texts.map((text) => parsePrefix(text!) as Prefix);
  const remaining = whole.flatMap((prefix) => subtractPrefixes(prefix, blackhole.networks));
  // If nothing was removed, the rule keeps its original form.
  if (whole.every((prefix) => remaining.includes(prefix))) return [row];
  return remaining.map((prefix) => ({ prefix: printPrefix(prefix), key: row.key }));
}

/** Creates a context for inspecting a list without adding notes to the real draft. */
function createScratchContext(lists: BindLists, { at }: Statement): ListContext {
  return { draft: createDraft(), lists, at, what: "" };
}

/** Whether a list admits every client, so that leaving it out changes nothing. */
export function isOpen(lists: BindLists, statement: Statement): boolean {
  const list = blockOf(statement);
  // An exception has no effect on the clients that the entries before it let in.
  const end = list.findIndex((element) => splitNegation(element).isNegated);
  const rows =
    flattenAccessList(
      createScratchContext(lists, statement),
      end < 0 ? list : list.slice(0, end),
    ) ?? [];
  const keylessPrefixes = rows.filter(({ key }) => key === null).map(({ prefix }) => prefix);
  return keylessPrefixes.includes(null) || coversEverybody(keylessPrefixes as string[]);
}

/**
 * False if the conversion gives notes and no rule: the list has exceptions, or all its clients
 * would be lost, as with `localnets` alone. A list that admits nobody by intent gives no note, and
 * is convertible.
 */
export function isConvertible(lists: BindLists, statement: Statement): boolean {
  const context = createScratchContext(lists, statement);
  return convertAccessStatement(context, statement).length > 0 || context.draft.notes.length === 0;
}

/**
 * Whether to expand a reference to a named list. It refuses cycles, which would multiply at every
 * level, and deep nesting.
 */
export function mayExpandList(list: Statement, enclosingLists: readonly Statement[]): boolean {
  return enclosingLists.length < INCLUDE_DEPTH_MAX && !enclosingLists.includes(list);
}

/**
 * Flattens a list and its nested lists into rows. Returns null if it has an exception.
 * `enclosingLists` are the named lists being expanded.
 */
export function flattenAccessList(
  context: ListContext,
  list: readonly Statement[],
  enclosingLists: readonly Statement[] = [],
): readonly Row[] | null {
  const flattened: Row[] = [];
  for (const { parts } of list) {
    const first = parts[0]!;
    if (typeof first === "string" && first.startsWith("!")) return null;
    // `none` means "not any", so the entries after it never match.
    if (wordOf(first).toLowerCase() === "none") return flattened;

    const rows =
      typeof first === "string"
        ? flattenWordEntry(context, parts, enclosingLists)
        : flattenAccessList(context, first, enclosingLists);
    if (rows === null) return null;
    append(flattened, rows);
  }
  return flattened;
}

/**
 * Flattens an entry that is not a block: a keyword, a key, the name of an `acl`, or an address.
 * Returns null if a named list has an exception.
 */
function flattenWordEntry(
  context: ListContext,
  parts: readonly Part[],
  enclosingLists: readonly Statement[],
): readonly Row[] | null {
  const { draft, lists, at, what } = context;
  const word = wordOf(parts[0]).toLowerCase();
  if (word === "any") return [{ prefix: null, key: null }];
  if (word === "key") return [{ prefix: null, key: wordOf(parts[1]) }];
  if (word === "localhost") {
    // In BIND, `localhost` is every address of the machine. These are not known here.
    note(draft, at, `${what}: localhost was converted to 127.0.0.1 and ::1`);
    return ["127.0.0.1", "::1"].map((prefix) => ({ prefix, key: null }));
  }

  const acl = lists.acls.get(word);
  if (acl !== undefined && mayExpandList(acl, enclosingLists))
    return flattenAccessList(context, blockOf(acl), [...enclosingLists, acl]);
  // Digits and dots with an optional length are IPv4, and anything with a colon is IPv6.
  if (/^[\d.]+(?:\/\d+)?$|:/.test(word)) return [{ prefix: expandShortPrefix(word), key: null }];

  note(draft, at, `${what}: ${word} is left out`);
  return [];
}

/** Completes an abbreviated IPv4 network: BIND reads `10/8` as 10.0.0.0/8. */
export function expandShortPrefix(text: string): string {
  const [address = "", size] = text.split("/");
  if (size === undefined || address.includes(":")) return text;
  const numbers = address.split(".").filter((part) => part !== "");
  while (numbers.length < 4) numbers.push("0");
  return `${numbers.join(".")}/${size}`;
}
