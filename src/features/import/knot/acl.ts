// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the sections `remote`, `remotes` and `acl` of a knot.conf to Azimuth's remote servers
 * and access lists.
 *
 * A zone of Knot lists rules in order, and the first that matches allows or denies. Our lists have
 * no order and no exceptions. So a deny rule makes the whole list of its action empty, with a note:
 * leaving out only that rule would allow the clients that it excludes. An allow rule is left out if
 * it has a condition that is unknown or has no equivalent here. Updates are in update.ts.
 */

import { type Draft, type DraftAccess, note, noteZoneSetting } from "../draft.ts";
import { buildAccessRule, requireCertificate } from "../draft-access.ts";
import { addRemoteServer, chooseSourceAddress } from "../draft-remotes.ts";
import { noteMissingClientCa } from "../tls.ts";
import { type Block, type Item, isOn, readLastValue } from "./text.ts";
import type { KnotTls } from "./tls.ts";

/** `forward` is the action `update` in a secondary zone. */
export type KnotAction = "transfer" | "notify" | "update" | "forward";
export type AccessLists = readonly (string | DraftAccess)[];

/** The blocks that zones refer to, by id, and caches of their conversion. */
export interface KnotNames {
  readonly draft: Draft;
  /** Knot's remote servers. `groups` are the named lists of them, from the section `remotes`. */
  readonly remotes: ReadonlyMap<string, Block>;
  readonly groups: ReadonlyMap<string, Block>;
  readonly acls: ReadonlyMap<string, Block>;
  /** The server's certificate, key and authorities, for connections to remotes. */
  readonly tls?: KnotTls;
  /** The converted rules, by action and id. Zones share them, so each gets its notes once. */
  readonly cachedRules: Map<string, Rule>;
  /** The ids in the draft, by the id of Knot's remote. */
  readonly ids: Map<string, readonly string[]>;
}

/**
 * The access rules that an acl grants for one action, or null if it denies that action. An acl that
 * does not concern the action, or is left out, gives an empty list.
 */
type Rule = AccessLists | null;

export const listKnotValues = (block: Block, key: string): readonly string[] =>
  block.items.get(key)?.values ?? [];

/** Returns the id and block of each remote that an item names, with groups expanded. */
export function listKnotRemotes(
  names: KnotNames,
  item: Item | undefined,
): readonly (readonly [string, Block])[] {
  return (item?.values ?? []).flatMap((id) => {
    const group = names.groups.get(id);
    return (group === undefined ? [id] : listKnotValues(group, "remote")).flatMap((remoteId) => {
      const block = names.remotes.get(remoteId);
      if (block !== undefined) return [[remoteId, block] as const];
      note(names.draft, item!.at, `server ${remoteId} is left out: this remote does not exist`);
      return [];
    });
  });
}

/** Adds the servers that an item names to the draft, and returns their ids. */
export function convertKnotServers(names: KnotNames, item: Item | undefined): readonly string[] {
  const ids = listKnotRemotes(names, item).flatMap(([id, block]) => {
    if (!names.ids.has(id)) names.ids.set(id, addRemote(names, id, block));
    return names.ids.get(id) ?? [];
  });
  return [...new Set(ids)];
}

/**
 * Adds one remote to the draft. Ours have a single source address, so a remote with `via` may
 * become one for each family.
 */
function addRemote({ draft, tls: files }: KnotNames, id: string, block: Block): readonly string[] {
  const isSecure = isOn(readLastValue(block, "tls"));
  const [hostname] = listKnotValues(block, "cert-hostname");
  // Azimuth verifies a server by its name, not by a pinned key (`cert-key`).
  const canVerify = hostname !== undefined && !block.items.has("cert-key");
  if (isOn(readLastValue(block, "quic")) || (isSecure && !canVerify)) {
    const text = `server ${id} is left out: add tls by hand, with the name in its certificate`;
    note(draft, block.at, text);
    return [];
  }

  const tls = isSecure ? { hostname: hostname!, ...files } : undefined;
  for (const [key, { at, values }] of block.items) {
    if (tls && key === "cert-hostname") {
      if (values.length > 1) note(draft, at, `server ${id}: only the first cert-hostname is used`);
    } else if (!REMOTE_KEYS.has(key)) note(draft, at, `server ${id}: ${key} is not mapped`);
  }

  const addresses = listKnotValues(block, "address").map((text) => {
    const [host = "", port = tls ? "853" : "53"] = text.split("@");
    return { host, port: Number(port) };
  });

  const key = readLastValue(block, "key") || null;
  // `via` lists the local addresses from which the remote is contacted.
  const via = listKnotValues(block, "via");
  const bySource = Map.groupBy(addresses, ({ host }) =>
    chooseSourceAddress(draft, block.at, host, via),
  );
  return [...bySource].flatMap(
    ([source, sameSource]) =>
      addRemoteServer(draft, block.at, { name: id, addresses: sameSource, key, source, tls }) ?? [],
  );
}

const REMOTE_KEYS = new Set(["id", "address", "via", "key", "tls", "automatic-acl", "comment"]);

/**
 * Conditions on the peer's connection. Azimuth can require only `cert-hostname`, and only for
 * transfers.
 */
const PEER_CONDITIONS = ["cert-key", "cert-hostname", "quic"];

/** Returns the access rules that admit a remote: its addresses, with its key. */
export function convertRemoteToAccess(
  draft: Draft,
  id: string,
  block: Block,
  action: KnotAction,
): AccessLists {
  // Find a condition of the remote that Azimuth cannot require for this action. `quic` counts only
  // if it is on.
  const unsupported = PEER_CONDITIONS.filter((key) => !isTransferCondition(key, action)).find(
    (key) => (key === "quic" ? isOn(readLastValue(block, key)) : block.items.has(key)),
  );
  if (unsupported !== undefined) {
    note(
      draft,
      block.at,
      `remote ${id} gets no access: Azimuth cannot require ${unsupported} of a client`,
    );
    return [];
  }

  const hosts = listKnotValues(block, "address").map((text) => text.split("@")[0]!);
  // The last key, as a list of at most one.
  const keys = listKnotValues(block, "key").slice(-1);
  return buildAccessRules(draft, block, hosts, keys, isOn(readLastValue(block, "tls")));
}

const isTransferCondition = (key: string, action: KnotAction): boolean =>
  key === "cert-hostname" && action === "transfer";

/** Converts the `acl` of a zone to the access list for one action. */
export function convertKnotAccess(
  names: KnotNames,
  apex: string,
  acl: Item | undefined,
  action: Exclude<KnotAction, "update">,
): AccessLists {
  const rules = (acl?.values ?? []).map(
    (id) => [id, convertKnotAcl(names, acl!, id, action)] as const,
  );
  const denying = rules.find(([, rule]) => rule === null);
  const rows = rules.flatMap(([, rule]) => rule ?? []);

  // If nothing is granted, a deny rule changes nothing and needs no note.
  if (denying === undefined || rows.length === 0) return rows;
  const text = `all rules for ${action === "forward" ? "update" : action} are left out: the acl ${denying[0]} is a deny rule, and access lists of Azimuth have no exceptions`;
  noteZoneSetting(names.draft, acl!.at, apex, text);
  return [];
}

/** Returns the access rules that one acl grants for `action`, or null if it denies that action. */
export function convertKnotAcl(names: KnotNames, acl: Item, id: string, action: KnotAction): Rule {
  const key = `${action} ${id}`;
  const cached = names.cachedRules.get(key);
  if (cached !== undefined) return cached;

  const block = names.acls.get(id);
  if (block === undefined) note(names.draft, acl.at, `acl ${id} does not exist`);
  const rule = block === undefined ? [] : readRule(names, id, block, action);
  names.cachedRules.set(key, rule);
  return rule;
}

/** The items of an acl that limit which records an update may change. */
const RESTRICTIONS = ["update-type", "update-owner", "update-owner-match", "update-owner-name"];
const ACL_KEYS = new Set([
  "id",
  "address",
  "key",
  "remote",
  "action",
  "protocol",
  "deny",
  "comment",
  ...RESTRICTIONS,
]);

/**
 * Converts the block of one acl for one action. Its clients are the remotes that it names, or else
 * its own addresses and keys.
 */
function readRule(names: KnotNames, id: string, block: Block, action: KnotAction): Rule {
  const { draft } = names;
  const actions = listKnotValues(block, "action").map((word) => word.toLowerCase());
  const coversAction = actions.includes(action === "forward" ? "update" : action);
  if (isOn(readLastValue(block, "deny"))) {
    // A deny rule without an action denies all actions.
    return actions.length === 0 || coversAction ? null : [];
  }
  if (!coversAction) return [];

  // Azimuth does not look at the records of an update that it forwards.
  const isSupported = (key: string): boolean =>
    isTransferCondition(key, action) ||
    (ACL_KEYS.has(key) && !(action === "forward" && RESTRICTIONS.includes(key)));
  const unsupported = [...block.items.keys()].find((key) => !isSupported(key));
  const protocols = listKnotValues(block, "protocol").map((word) => word.toLowerCase());
  // Three cases can be expressed: no `protocol`, both UDP and TCP, or TLS without either of them.
  const isPlain = protocols.includes("udp") && protocols.includes("tcp");
  const isSecure =
    protocols.includes("tls") && !protocols.some((protocol) => /^(?:udp|tcp)$/.test(protocol));
  if (unsupported !== undefined || !(protocols.length === 0 || isPlain || isSecure)) {
    const what = unsupported ?? `protocol ${protocols.join(" ")}`;
    note(draft, block.at, `acl ${id} is left out: Azimuth cannot require ${what} of a client`);
    return [];
  }

  const remote = block.items.get("remote");
  const rows =
    remote === undefined
      ? buildAccessRules(
          draft,
          block,
          readAclAddresses(draft, id, block),
          listKnotValues(block, "key"),
          isSecure,
        )
      : listKnotRemotes(names, remote).flatMap(([name, remoteBlock]) =>
          convertRemoteToAccess(draft, name, remoteBlock, action),
        );
  return action === "update" ? rows.filter((row) => checkHasKey(draft, id, block, row)) : rows;
}

/** Whether an update rule requires a key. If it does not, a note is added. */
function checkHasKey(draft: Draft, id: string, { at }: Block, row: string | DraftAccess): boolean {
  if (typeof row !== "string" && row.key !== undefined) return true;
  note(draft, at, `acl ${id}: update: a rule without a key is left out`);
  return false;
}

/**
 * Returns the addresses of an acl, without ranges. Returns null if it has no `address`, and so
 * matches any.
 */
function readAclAddresses(draft: Draft, id: string, block: Block): readonly string[] | null {
  const item = block.items.get("address");
  if (item === undefined) return null;
  return item.values.filter((text) => {
    if (!text.includes("-")) return true;
    note(draft, item.at, `acl ${id}: the range ${text} is left out: write it as networks`);
    return false;
  });
}

/**
 * Builds an access rule for each pair of address and key. Null for `addresses` means any address.
 */
function buildAccessRules(
  draft: Draft,
  block: Block,
  addresses: readonly string[] | null,
  keys: readonly string[],
  tls: boolean,
): AccessLists {
  const { at } = block;
  const prefixes = addresses ?? [null];
  const signers = keys.length === 0 ? [null] : keys;
  const rows = prefixes.flatMap((prefix) =>
    signers.flatMap((key) => buildAccessRule(draft, at, { prefix, key, tls }) ?? []),
  );

  const hostnames = listKnotValues(block, "cert-hostname");
  if (hostnames.length === 0) return rows;
  noteMissingClientCa(draft, at);
  return rows.flatMap((row) => hostnames.map((name) => requireCertificate(row, name)));
}
