// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the servers that get a NOTIFY because a zone names them in its NS records (RFC 1996 §2.1).
 *
 * Invariants
 *   S1  This server is left out, and so is the primary of the SOA unless the zone asks for it.
 *   S2  A name in this server's own zones is not sent to a resolver, unless it is steered, or
 *       delegated without glue.
 *   S3  A name that waits for a resolver delays no other name.
 */
import { networkInterfaces } from "node:os";
import { addressText } from "../../../base/common/address.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import {
  equalName,
  lowerName,
  nameFromText,
  nameToText,
  parentName,
} from "../../../dns/protocol/names.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { servedZone, type ZonePlace, zoneNode } from "../../../serving/table/zone-records.ts";
import type { Remote, ZoneTransfer } from "../../../steering/resource/types.ts";
import { createAddressLookup } from "../../net/address-lookup.ts";
import type { TransferContext } from "./context.ts";

/**
 * Limits on the NS names of a zone and the addresses of each, since anyone who may write NS records
 * chooses them.
 */
const NAMES_MAX = 32;
const ADDRESSES_MAX = 8;
/**
 * Zones searched per turn of the event loop. At a start all zones are notified, and requests must
 * be served meanwhile.
 */
const ZONES_PER_TURN = 200;

/** No id of a configured remote begins with this. */
const ID_PREFIX = "@";
export const isNameServer = (id: string): boolean => id.startsWith(ID_PREFIX);

export interface NameServers {
  /**
   * Starts a search. `onFound` is called later for each address that is not already in the zone's
   * `notify`.
   */
  find(apex: string, serial: number): void;
  /** Resolves to the same servers by NS name, with each address as a remote. */
  list(apex: string): Promise<ReadonlyMap<string, readonly Remote[]>>;
  /**
   * Like `list`, without the names that have an address of this server or of the zone's `notify`.
   * Their other addresses belong to a known server.
   */
  listFurther(apex: string): Promise<readonly (readonly Remote[])[]>;
  /** A server that was found, in the form of a remote. */
  remoteOf(id: string): Remote | undefined;
  close(): void;
}

interface FoundName {
  readonly name: string;
  /** One for each address that is to be notified, and that no earlier name has. */
  readonly remotes: Remote[];
  readonly hasAddress: boolean;
  /** One of its addresses is this server's, or in the zone's `notify`. */
  isKnown: boolean;
}

interface Context extends Pick<TransferContext, "memory" | "log" | "listen" | "remoteOf"> {
  readonly watch: Pick<TransferContext["watch"], "read">;
  zoneOf(apex: string): { readonly transfer: ZoneTransfer } | undefined;
  wanted(): { readonly remotes: readonly Remote[]; readonly resolvers?: readonly string[] };
}

export function createNameServers(
  context: Context,
  onFound: (apex: string, serial: number, id: string) => void,
): NameServers {
  const { log, memory } = context;
  const lookup = createAddressLookup();
  const isOwn = createOwnAddressTest(context.listen);
  // Every server found so far, by id.
  const servers = new Map<string, Remote>();
  /**
   * The zones to search, with their serials. The search waits for a later turn, because a new
   * serial is noticed during a read of the table.
   */
  const waiting = new Map<string, number>();
  let nextTurn: NodeJS.Immediate | undefined;

  /**
   * Calls `onName` for each NS name of a zone. Returns the resolver lookups that are still running.
   */
  const search = (apex: string, onName: (found: FoundName) => void): Promise<void>[] => {
    const { primary, resolvers } = readNotifySettings(context, apex);
    // `primary` tells whether the primary of the SOA is notified too. It is undefined if the zone
    // does not notify its NS servers at all.
    if (primary === undefined) return [];

    const seen = new Set<string>();
    const addHosts = (name: string, hosts: readonly string[]): void => {
      // Read again, because the configuration may have changed during a lookup.
      const transfer = context.zoneOf(apex)?.transfer;
      if (transfer?.notifyNs === undefined) return;

      const found: FoundName = { name, remotes: [], hasAddress: hosts.length > 0, isKnown: false };
      for (const host of hosts.slice(0, ADDRESSES_MAX).filter(isUnicast)) {
        const isOwnAddress = isOwn(host, transfer.notifyNs.port);
        const server = isOwnAddress ? null : buildNotifyRemote(context, host, transfer);
        found.isKnown ||= server === null;
        if (server === null || seen.has(host)) continue;
        seen.add(host);
        servers.set(server.id, server);
        found.remotes.push(server);
      }
      onName(found);
    };

    const names = context.watch.read((root) =>
      listNsNames(memory.table, root, nameFromText(apex)!, primary).map((name) => {
        return { name: nameToText(name), hosts: findLocalAddresses(memory.table, root, name) };
      }),
    );

    // `hosts` is null for a name that needs a resolver.
    for (const { name, hosts } of names) if (hosts !== null) addHosts(name, hosts);
    return names
      .filter(({ hosts }) => hosts === null)
      .map(async ({ name }) => addHosts(name, await lookup.addressesOf(name, resolvers)));
  };

  const searchBatch = (): void => {
    nextTurn = waiting.size > ZONES_PER_TURN ? setImmediate(searchBatch) : undefined;
    let left = ZONES_PER_TURN;
    for (const [apex, serial] of waiting) {
      waiting.delete(apex);
      void search(apex, ({ name, remotes, hasAddress }) => {
        if (!hasAddress) log.warn({ zone: apex, name }, "no address for NOTIFY was found");
        for (const { id } of remotes) onFound(apex, serial, id);
      });
      left -= 1;
      if (left === 0) break;
    }
  };

  const listNames = async (apex: string): Promise<FoundName[]> => {
    const names: FoundName[] = [];
    await Promise.all(search(apex, (found) => names.push(found)));
    return names.filter(({ remotes }) => remotes.length > 0);
  };

  return {
    find(apex, serial) {
      waiting.set(apex, serial);
      nextTurn ??= setImmediate(searchBatch);
    },
    list: async (apex) =>
      new Map((await listNames(apex)).map(({ name, remotes }) => [name, remotes])),
    listFurther: async (apex) =>
      (await listNames(apex)).filter(({ isKnown }) => !isKnown).map(({ remotes }) => remotes),
    remoteOf: (id) => servers.get(id),
    close() {
      clearImmediate(nextTurn);
      lookup.close();
    },
  };
}

function listNsNames(
  table: TableViews,
  root: number,
  apex: Uint8Array,
  withPrimary: boolean,
): readonly Uint8Array[] {
  const zone = servedZone(table, root, apex);
  if (zone === null) return [];

  const { rrsets } = zoneNode(table, zone, apex)!;
  const soa = rrsets.get(Type.SOA)!.rdatas[0]!;
  // The data of a SOA begins with the name of the primary.
  return (rrsets.get(Type.NS)?.rdatas ?? [])
    .filter((name) => withPrimary || !equalName(name, soa.subarray(0, name.length)))
    .slice(0, NAMES_MAX)
    .map(lowerName);
}

/** Looks a name up in this server's own zones. Returns null if a resolver must be asked (S2). */
function findLocalAddresses(table: TableViews, root: number, name: Uint8Array): string[] | null {
  const below: Uint8Array[] = [];
  for (let above: Uint8Array | null = name; above !== null; above = parentName(above)) {
    const zone = servedZone(table, root, above);
    if (zone !== null) return findAddressesInZone(table, zone, name, below);
    below.push(above);
  }
  return null;
}

/**
 * Finds the addresses of a name in a zone, also by wildcard. `path` has the name and its ancestors
 * below the apex, the name first. Without addresses it returns null if the name is delegated or
 * steered, so that a resolver is asked, and otherwise an empty list.
 */
function findAddressesInZone(
  table: TableViews,
  zone: ZonePlace,
  name: Uint8Array,
  path: readonly Uint8Array[],
): string[] | null {
  const nodes = [...path, zone.apex].map((owner) => zoneNode(table, zone, owner));
  const isDelegated = nodes.slice(0, -1).some((pathNode) => pathNode?.rrsets.has(Type.NS));
  // The closest encloser: the longest of these names that exists (RFC 4592).
  const encloser = path[nodes.findIndex((pathNode) => pathNode !== null)] ?? zone.apex;
  const usesWildcard = encloser.length < name.length && !isDelegated;
  const node = usesWildcard ? zoneNode(table, zone, nameFromText("*", encloser)!) : nodes[0];
  const hosts = [Type.A, Type.AAAA].flatMap((type) => node?.rrsets.get(type)?.rdatas ?? []);
  if (hosts.length > 0) return hosts.map((octets) => addressText(octets));
  return isDelegated || (node?.steered.length ?? 0) > 0 ? null : [];
}

/**
 * Builds the remote for one address. It takes key and source from a configured remote with that
 * address, if there is one. Returns null if the zone already notifies that address.
 */
function buildNotifyRemote(
  context: Context,
  host: string,
  { notify, notifyNs }: ZoneTransfer,
): Remote | null {
  const { port, sources = [] } = notifyNs!;
  const hasAddress = (remote: Remote | undefined): boolean =>
    remote?.addresses.some((address) => address.host === host && address.port === port) === true;
  if (notify.some((id) => hasAddress(context.remoteOf(id)))) return null;

  const matchingRemotes = context.wanted().remotes.filter(hasAddress);
  const isV6 = host.includes(":");
  const key = matchingRemotes.find((remote) => remote.key !== null)?.key ?? null;
  // The first source address of the host's family. One of a matching remote wins over the zone's.
  const source =
    [...matchingRemotes.map((remote) => remote.source), ...sources].find(
      (address) => address?.includes(":") === isV6,
    ) ?? null;

  const id = [`${ID_PREFIX}${host}#${port}`, key, source].filter((part) => part !== null).join(" ");
  return { id, addresses: [{ host, port }], key, source, tls: null };
}

/**
 * False for multicast (ff00::/8), for `::`, and for IPv4 addresses that begin with 0, or with 224
 * and above.
 */
const isUnicast = (host: string): boolean =>
  host.includes(":") ? !/^(?:ff..:|::$)/.test(host) : !/^(?:0|22[4-9]|2[3-5]\d)\./.test(host);

/** The machine's addresses are read again after this time. */
const MACHINE_MS = 10_000;

/** Returns a test of whether this server itself listens at an address and port. */
function createOwnAddressTest(listen: Context["listen"]): (host: string, port: number) => boolean {
  let machineAddresses: ReadonlySet<string> = new Set();
  let readAt = Number.NEGATIVE_INFINITY;
  const isOfMachine = (host: string): boolean => {
    if (performance.now() > readAt + MACHINE_MS) {
      readAt = performance.now();
      try {
        const all = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
        machineAddresses = new Set(all.map(({ address }) => address));
      } catch {
        // Without a free descriptor the last list stays. A NOTIFY to this server itself does no
        // harm.
      }
    }
    return machineAddresses.has(host);
  };
  return (host, port) =>
    listen.some(({ address, every, family, port: listenPort }) => {
      if (listenPort !== port || (family === 6) !== host.includes(":")) return false;
      // `every` marks a wildcard listener, which has all addresses of the machine.
      return every ? isOfMachine(host) : address === host;
    });
}

function readNotifySettings(context: Context, apex: string) {
  const notifyNs = context.zoneOf(apex)?.transfer.notifyNs;
  return {
    primary: notifyNs?.primary,
    resolvers: notifyNs?.resolvers ?? context.wanted().resolvers ?? [],
  };
}
