// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the access lists of a named.conf (address_match_list) to Azimuth's access rules.
 *
 * An access list of BIND has an order and exceptions; ours has neither. So an exception is subtracted
 * from the entries after it. If that is not possible, the list becomes empty, with a note: leaving
 * out only the exception would allow the clients that it excludes.
 */
import { networkInterfaces } from "node:os";
import { append } from "../../../base/common/append.ts";
import {
  type Prefix,
  parseAddress,
  parsePrefix,
  printPrefix,
} from "../../../steering/geo/prefix.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import {
  createDraft,
  type Draft,
  type DraftAccess,
  normalizeImportedName,
  note,
  type Place,
} from "../draft.ts";
import { buildAccessRule, requireCertificate, toNetworkText } from "../draft-access.ts";
import { coversEverybody, EVERYBODY } from "../everybody.ts";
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
  /** Whether `allowQuery` can list all other networks. */
  readonly fitsQueries: boolean;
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
    note(draft, at, `${what} is left out as a whole: its exceptions (!) cannot be converted`);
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

  return subtractNetworks(row, blackhole.networks);
}

function subtractNetworks(row: Row, holes: readonly Prefix[]): readonly Row[] {
  const whole = readNetworks(row);
  // An invalid prefix is passed on, and `buildAccessRule` notes it.
  if (whole === null) return [row];

  const remaining = whole.flatMap((prefix) => subtractPrefixes(prefix, holes));
  // If nothing was removed, the rule keeps its original form.
  if (whole.every((prefix) => remaining.includes(prefix))) return [row];
  return remaining.map((prefix) => ({ prefix: printPrefix(prefix), key: row.key }));
}

/** Returns null if the prefix of the row is invalid. */
function readNetworks({ prefix }: Row): readonly Prefix[] | null {
  if (prefix === null) return EVERYBODY;
  const text = toNetworkText(prefix);
  return text === null ? null : [parsePrefix(text) as Prefix];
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
 * False if the conversion gives notes and no rule, so that all clients of the list would be lost. A
 * list that admits nobody by intent gives no note, and is convertible.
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
 * Flattens a list and its nested lists into rows. Returns null if an exception cannot be subtracted.
 * `enclosingLists` are the named lists being expanded.
 */
export function flattenAccessList(
  context: ListContext,
  list: readonly Statement[],
  enclosingLists: readonly Statement[] = [],
): readonly Row[] | null {
  const flattened: Row[] = [];
  const exceptions: Exception[] = [];
  for (const element of list) {
    const { isNegated, parts } = splitNegation(element);
    const [first = ""] = parts;
    // `none` means `!any`, so the entries after it never match.
    if (wordOf(first).toLowerCase() === "none") return isNegated ? null : flattened;

    const inner = isNegated ? createScratchContext(context.lists, element) : context;
    const rows =
      typeof first === "string"
        ? flattenWordEntry(inner, parts, enclosingLists)
        : flattenAccessList(inner, first, enclosingLists);
    if (rows === null) return null;

    if (!isNegated) {
      const remaining = subtractExceptions(rows, exceptions);
      if (remaining === null) return null;
      append(flattened, remaining);
      continue;
    }

    // An exception that is known only in part would admit the rest of its clients.
    const isKnown = inner.draft.notes.length === 0 && rows.every(readNetworks);
    if (!isKnown || exceptions.length + rows.length > EXCEPTIONS_MAX) return null;
    // In `11/8; !{ 11/8; };` BIND keeps one entry for both, and rejects the network.
    const isNested = typeof first !== "string" || context.lists.acls.has(first.toLowerCase());
    const prefixes = new Set(rows.flatMap(({ prefix }) => prefix ?? []));
    if (isNested && flattened.some(({ prefix }) => prefixes.has(prefix ?? ""))) return null;

    for (const row of rows) exceptions.push({ networks: readNetworks(row)!, key: row.key });
  }
  return flattened;
}

/** More would take long to subtract, and leave more networks than a list can have. */
const EXCEPTIONS_MAX = 4096;

interface Exception {
  readonly networks: readonly Prefix[];
  /** Null if it applies to all clients in these networks. */
  readonly key: string | null;
}

/** Returns null if a row without a key follows an exception with one: no rule can forbid a key. */
function subtractExceptions(rows: readonly Row[], exceptions: readonly Exception[]) {
  if (exceptions.length === 0) return rows;
  if (rows.some(({ key }) => key === null) && exceptions.some(({ key }) => key !== null))
    return null;

  return rows.flatMap((row) => {
    const applying = exceptions.filter(({ key }) => key === null || key === row.key);
    return subtractNetworks(
      row,
      applying.flatMap(({ networks }) => networks),
    );
  });
}

/**
 * Flattens an entry that is not a block: a keyword, a key, the name of an `acl`, or an address.
 * Returns null if a named list cannot be flattened.
 */
function flattenWordEntry(
  context: ListContext,
  parts: readonly Part[],
  enclosingLists: readonly Statement[],
): readonly Row[] | null {
  const { draft, lists, at, what } = context;
  const word = wordOf(parts[0]).toLowerCase();
  if (word === "any") return [{ prefix: null, key: null }];
  if (word === "key") return [{ prefix: null, key: normalizeImportedName(wordOf(parts[1])) }];
  if (word === "localhost") {
    note(
      draft,
      at,
      `${what}: localhost was converted to 127.0.0.1 and ::1, without the other addresses of the machine`,
    );
    return ["127.0.0.1", "::1"].map((prefix) => ({ prefix, key: null }));
  }

  if (word === "localnets") {
    const networks = listLocalNetworks();
    const text = `localnets was converted to the networks of this machine, ${networks.join(", ")}`;
    note(draft, at, `${what}: ${text}: correct them if BIND has others`);
    return networks.map((prefix) => ({ prefix, key: null }));
  }

  const acl = lists.acls.get(word);
  if (acl !== undefined && mayExpandList(acl, enclosingLists))
    return flattenAccessList(context, blockOf(acl), [...enclosingLists, acl]);
  // Digits and dots with an optional length are IPv4, and anything with a colon is IPv6.
  if (/^[\d.]+(?:\/\d+)?$|:/.test(word)) return [{ prefix: expandShortPrefix(word), key: null }];

  note(draft, at, `${what}: ${word} is left out`);
  return [];
}

function listLocalNetworks(): readonly string[] {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const networks = addresses.flatMap(({ address, netmask, cidr }) => {
    const [host, mask] = [parseAddress(address), parseAddress(netmask)];
    if (host === null || mask === null || cidr === null) return [];
    const octets = host.octets.map((octet, i) => octet & mask.octets[i]!);
    return printPrefix({ ...host, octets, length: Number(cidr.split("/")[1]) });
  });
  return [...new Set(networks)];
}

/** Completes an abbreviated IPv4 network: BIND reads `10/8` as 10.0.0.0/8. */
export function expandShortPrefix(text: string): string {
  const [address = "", size] = text.split("/");
  if (size === undefined || address.includes(":")) return text;
  const numbers = address.split(".").filter((part) => part !== "");
  while (numbers.length < 4) numbers.push("0");
  return `${numbers.join(".")}/${size}`;
}
