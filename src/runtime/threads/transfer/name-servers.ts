// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the servers that get a NOTIFY because a zone names them in its NS records (RFC 1996 §2.1).
 *
 * Invariants
 *   S1  This server is left out, and so is the primary of the SOA unless the zone asks for it.
 *   S2  A name of our own zones is not sent to a resolver, unless it is steered or delegated without glue.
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

/** Of the NS records of a zone, and of the addresses of each. Whoever may write NS records chooses them. */
const NAMES_MAX = 32;
const ADDRESSES_MAX = 8;
/** At a start all zones are announced, and requests must get their turns meanwhile. */
const ZONES_OF_TURN = 200;

/** No id of a remote begins so. */
const ID_PREFIX = "@";
export const isNameServer = (id: string): boolean => id.startsWith(ID_PREFIX);

export interface NameServers {
  /** `onFound` is called later, for each address that is not in the zone's `notify`. */
  find(apex: string, serial: number): void;
  /** The same servers by their names, each address as a remote, when all are resolved. */
  list(apex: string): Promise<ReadonlyMap<string, readonly Remote[]>>;
  /** A server that was found, in the form of a remote. */
  remoteOf(id: string): Remote | undefined;
  close(): void;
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
  const isOwn = ownAddressTest(context.listen);
  const servers = new Map<string, Remote>();
  /** Serials by zone. They wait for a later turn, since a new serial is seen in the middle of a read. */
  const waiting = new Map<string, number>();
  let turn: NodeJS.Immediate | undefined;

  /** Returns the lookups that are under way. */
  const search = (apex: string, found: (name: string, server: Remote) => void): Promise<void>[] => {
    const { primary, resolvers } = notifyOf(context, apex);
    if (primary === undefined) return [];
    const seen = new Set<string>();
    const take = (name: string, hosts: readonly string[]): void => {
      const transfer = context.zoneOf(apex)?.transfer;
      if (transfer?.notifyNs === undefined) return;
      if (hosts.length === 0) log.warn({ zone: apex, name }, "no address for NOTIFY was found");
      for (const host of hosts.slice(0, ADDRESSES_MAX)) {
        if (seen.has(host) || !isUnicast(host) || isOwn(host, transfer.notifyNs.port)) continue;
        seen.add(host);
        const server = serverAt(context, host, transfer);
        if (server === null) continue;
        servers.set(server.id, server);
        found(name, server);
      }
    };
    const names = context.watch.read((root) =>
      nameServersOf(memory.table, root, nameFromText(apex)!, primary).map((name) => {
        return { name: nameToText(name), hosts: ownAddresses(memory.table, root, name) };
      }),
    );
    for (const { name, hosts } of names) if (hosts !== null) take(name, hosts);
    return names
      .filter(({ hosts }) => hosts === null)
      .map(async ({ name }) => take(name, await lookup.addressesOf(name, resolvers)));
  };

  const searchSome = (): void => {
    turn = waiting.size > ZONES_OF_TURN ? setImmediate(searchSome) : undefined;
    let left = ZONES_OF_TURN;
    for (const [apex, serial] of waiting) {
      waiting.delete(apex);
      void search(apex, (_, { id }) => onFound(apex, serial, id));
      left -= 1;
      if (left === 0) break;
    }
  };

  return {
    find(apex, serial) {
      waiting.set(apex, serial);
      turn ??= setImmediate(searchSome);
    },
    async list(apex) {
      const all = new Map<string, Remote[]>();
      const add = (name: string, one: Remote) => all.set(name, [...(all.get(name) ?? []), one]);
      await Promise.all(search(apex, add));
      return all;
    },
    remoteOf: (id) => servers.get(id),
    close() {
      clearImmediate(turn);
      lookup.close();
    },
  };
}

function nameServersOf(
  table: TableViews,
  root: number,
  apex: Uint8Array,
  withPrimary: boolean,
): readonly Uint8Array[] {
  const zone = servedZone(table, root, apex);
  if (zone === null) return [];
  const { rrsets } = zoneNode(table, zone, apex)!;
  const soa = rrsets.get(Type.SOA)!.rdatas[0]!;
  return (rrsets.get(Type.NS)?.rdatas ?? [])
    .filter((name) => withPrimary || !equalName(name, soa.subarray(0, name.length)))
    .slice(0, NAMES_MAX)
    .map(lowerName);
}

/** S2. Null if a resolver has to be asked. */
function ownAddresses(table: TableViews, root: number, name: Uint8Array): string[] | null {
  const below: Uint8Array[] = [];
  for (let above: Uint8Array | null = name; above !== null; above = parentName(above)) {
    const zone = servedZone(table, root, above);
    if (zone !== null) return addressesIn(table, zone, name, below);
    below.push(above);
  }
  return null;
}

/** `path`: the name and its ancestors below the apex. */
function addressesIn(
  table: TableViews,
  zone: ZonePlace,
  name: Uint8Array,
  path: readonly Uint8Array[],
): string[] | null {
  const nodes = [...path, zone.apex].map((one) => zoneNode(table, zone, one));
  const isDelegated = nodes.slice(0, -1).some((one) => one?.rrsets.has(Type.NS));
  const encloser = path[nodes.findIndex((one) => one !== null)] ?? zone.apex;
  const isWild = encloser.length < name.length && !isDelegated;
  const node = isWild ? zoneNode(table, zone, nameFromText("*", encloser)!) : nodes[0];
  const hosts = [Type.A, Type.AAAA].flatMap((type) => node?.rrsets.get(type)?.rdatas ?? []);
  if (hosts.length > 0) return hosts.map((octets) => addressText(octets));
  return isDelegated || (node?.steered.length ?? 0) > 0 ? null : [];
}

/** A remote with that address lends its key and source. Null if the zone notifies that remote anyway. */
function serverAt(
  context: Context,
  host: string,
  { notify, notifyNs }: ZoneTransfer,
): Remote | null {
  const { port, sources = [] } = notifyNs!;
  const isThere = (remote: Remote | undefined): boolean =>
    remote?.addresses.some((one) => one.host === host && one.port === port) === true;
  if (notify.some((id) => isThere(context.remoteOf(id)))) return null;
  const known = context.wanted().remotes.filter(isThere);
  const isV6 = host.includes(":");
  const key = known.find((one) => one.key !== null)?.key ?? null;
  const source =
    [...known.map((one) => one.source), ...sources].find((one) => one?.includes(":") === isV6) ??
    null;
  const id = [`${ID_PREFIX}${host}#${port}`, key, source].filter((one) => one !== null).join(" ");
  return { id, addresses: [{ host, port }], key, source, tls: null };
}

const isUnicast = (host: string): boolean =>
  host.includes(":") ? !/^(?:ff..:|::$)/.test(host) : !/^(?:0|22[4-9]|2[3-5]\d)\./.test(host);

/** The addresses of the machine are read again after this time. Milliseconds. */
const MACHINE_MS = 10_000;

function ownAddressTest(listen: Context["listen"]): (host: string, port: number) => boolean {
  let machine: ReadonlySet<string> = new Set();
  let readAt = Number.NEGATIVE_INFINITY;
  const isOfMachine = (host: string): boolean => {
    if (performance.now() > readAt + MACHINE_MS) {
      readAt = performance.now();
      try {
        const all = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
        machine = new Set(all.map(({ address }) => address));
      } catch {
        // Without a free descriptor the last list stays. A NOTIFY to ourselves does no harm.
      }
    }
    return machine.has(host);
  };
  return (host, port) =>
    listen.some(({ address, every, family, port: own }) => {
      if (own !== port || (family === 6) !== host.includes(":")) return false;
      return every ? isOfMachine(host) : address === host;
    });
}

function notifyOf(context: Context, apex: string) {
  const own = context.zoneOf(apex)?.transfer.notifyNs;
  return { primary: own?.primary, resolvers: own?.resolvers ?? context.wanted().resolvers ?? [] };
}
