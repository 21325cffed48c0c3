// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the remote servers of a named.conf: primaries, and the servers that receive NOTIFY.
 *
 * BIND's `server` statement, called a peer here, has the settings for one address or network:
 * `server 192.0.2.1 { keys k; };`. Its key must be converted too. Without the key, a zone would be
 * accepted from any server at that address.
 */
import { contains, covers, parseAddress, parsePrefix } from "../../../steering/geo/prefix.ts";
import { type Draft, note } from "../draft.ts";
import { addRemoteAddress, chooseSourceAddress } from "../draft-remotes.ts";
import { isNo } from "./clients.ts";
import type { ListContext } from "./lists.ts";
import { mayExpandList } from "./lists.ts";
import { blockOf, findStatement, findWordAfter, keyword, type Statement, wordOf } from "./text.ts";

/** Options with the local address of transfers and of NOTIFY. */
export const SOURCE_KEYS: readonly string[] = ["transfer-source", "notify-source"].flatMap(
  (key) => [key, `${key}-v6`],
);

export interface ServersContext extends ListContext {
  /** Scopes that may have the source address, the innermost first. */
  readonly scopes: readonly (readonly Statement[])[];
}

/**
 * Adds the servers of a statement like `also-notify port 53 { 192.0.2.1 key "k"; };` to the draft,
 * and returns their ids.
 */
export function convertRemoteList(
  context: ServersContext,
  statement: Statement,
): readonly string[] {
  const option = keyword(statement) === "also-notify" ? "notify-source" : "transfer-source";
  return convertServers({ ...context, option }, statement, { key: null, tls: null }, []);
}

/**
 * Converts the servers of one list, and recurses into the named lists that it refers to.
 * `inherited` has the key and the TLS name written on the reference to this list. `enclosingLists`
 * are the named lists being expanded, and `context.option` names the option with the source
 * address.
 */
function convertServers(
  context: ServersContext & { readonly option: string },
  statement: Statement,
  inherited: { readonly key: string | null; readonly tls: string | null },
  enclosingLists: readonly Statement[],
): readonly string[] {
  const { draft, lists, at, what } = context;
  const ids = blockOf(statement).flatMap(({ parts }) => {
    // `host` is an address, or the name of another list.
    const host = typeof parts[0] === "string" ? parts[0] : "";
    const key = findWordAfter(parts, "key") ?? inherited.key;
    const tlsName = findWordAfter(parts, "tls")?.toLowerCase() ?? inherited.tls;
    const isPlain = tlsName === null || tlsName === "none";
    const tls = isPlain ? undefined : lists.tls?.statements.get(tlsName);
    if (!isPlain && !tls?.hostname) {
      const text = `${what}: server ${host} is left out: add tls by hand, with the name in its certificate`;
      note(draft, at, text);
      return [];
    }

    const list = lists.primaries.get(host.toLowerCase());
    if (list !== undefined) {
      if (!mayExpandList(list, enclosingLists)) return [];
      return convertServers(context, list, { key, tls: tlsName }, [...enclosingLists, list]);
    }

    const address = parseAddress(host);
    if (address && lists.blackhole?.networks.some((network) => contains(network, address.octets))) {
      note(draft, at, `${what}: server ${host} is left out: it is in the blackhole`);
      return [];
    }

    const peer = findPeerBlock(lists.peers, host);
    const source = findSourceAddress(context, statement, peer, host);
    // The port of the entry has priority, then that of the list, then the global one for TLS or
    // plain DNS.
    const usualPort =
      findWordAfter(statement.parts, "port") ?? (tls ? lists.tls!.port : lists.port);
    const server = { host, port: Number(findWordAfter(parts, "port") ?? usualPort), source, tls };
    return addRemoteAddress(draft, at, { ...server, key: key ?? findPeerKey(peer) }) ?? [];
  });
  return [...new Set(ids)];
}

/**
 * Returns the value of the option `notifyNs`, for NOTIFY to the servers of the NS records: `true`
 * if the defaults fit, or else an object. It also adds each peer with a key to the draft as a
 * remote, so that NOTIFY to that address is signed.
 */
export function buildNotifyNsOption(servers: ServersContext): true | object {
  const { draft, lists, at, scopes } = servers;
  const context = { ...servers, option: "notify-source" };
  const port = Number(lists.port);

  for (const peer of lists.peers) {
    // Remove /32 or /128. If a slash remains, the peer is a network, which cannot be a remote.
    const host = wordOf(peer.parts[1]).replace(/^([\d.]+)\/32$|\/128$/, "$1");
    const key = findPeerKey(blockOf(peer));
    if (key === null) continue;
    if (host.includes("/"))
      note(draft, peer.at, `server ${host}: NOTIFY to NS records is not signed`);
    else {
      const source = findSourceAddress(context, peer, blockOf(peer), host);
      addRemoteAddress(draft, peer.at, { host, port, key, source });
    }
  }

  // Find the zone's source address for each family. The empty list and peer leave only the scopes
  // to search.
  const sources = ["0.0.0.0", "::"].flatMap((family) => {
    return findSourceAddress(context, { at, parts: [] }, [], family) ?? [];
  });

  // `notify-to-soa` also notifies the primary that the SOA names.
  const toSoa = findStatement(scopes, "notify-to-soa");
  const options = {
    ...(port === 53 ? {} : { port }),
    ...(toSoa === null || isNo(wordOf(toSoa.parts[1])) ? {} : { primary: true }),
    ...(sources.length === 0 ? {} : { sources }),
  };
  return Object.keys(options).length === 0 || options;
}

/**
 * Finds the local address used to contact a server. The list's `source` (BIND 9.20) has priority,
 * then the `server` statement, then the zone.
 */
function findSourceAddress(
  { draft, at, scopes, option }: ServersContext & { readonly option: string },
  list: Statement,
  peer: readonly Statement[],
  host: string,
): string | undefined {
  const suffix = host.includes(":") ? "-v6" : "";
  const listSource = findWordAfter(list.parts, `source${suffix}`);
  if (listSource !== null) return chooseSourceAddress(draft, at, host, [listSource]);

  const statement = findStatement([peer, ...scopes], option + suffix);
  if (statement === null) return undefined;

  const port = findWordAfter(statement.parts, "port") ?? "*";
  if (port !== "*") note(draft, statement.at, `${keyword(statement)}: the port is not mapped`);
  return chooseSourceAddress(draft, statement.at, host, [wordOf(statement.parts[1])]);
}

/** Returns the block of the most specific `server` statement that covers the address. */
function findPeerBlock(peers: readonly Statement[], host: string): readonly Statement[] {
  const address = parseAddress(host);
  if (address === null) return [];

  const hostPrefix = { ...address, length: address.octets.length * 8 };
  const narrowest = peers
    .flatMap((peer) => {
      const text = wordOf(peer.parts[1]);
      const prefix = parsePrefix(
        text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`,
      );
      return typeof prefix !== "string" && covers(prefix, hostPrefix) ? [{ peer, prefix }] : [];
    })
    .sort((a, b) => b.prefix.length - a.prefix.length)[0];
  return narrowest === undefined ? [] : blockOf(narrowest.peer);
}

/** Reads the key of a peer's block, written as `keys k;` or as `keys { k; };`. */
function findPeerKey(peer: readonly Statement[]): string | null {
  const keys = findStatement([peer], "keys");
  if (keys === null) return null;
  return wordOf(keys.parts[1]) || wordOf(blockOf(keys)[0]?.parts[0]) || null;
}

/** Adds notes for the settings of a server other than its key and source addresses. */
export function notePeers(draft: Draft, peers: readonly Statement[]): void {
  for (const peer of peers) {
    for (const setting of blockOf(peer)) {
      if (keyword(setting) === "keys" || SOURCE_KEYS.includes(keyword(setting))) continue;
      note(draft, setting.at, `server ${wordOf(peer.parts[1])}: ${keyword(setting)} is not mapped`);
    }
  }
}
