// SPDX-License-Identifier: Apache-2.0
/** Finds the rules of nftables, iptables and tc that would no longer apply to queries, because XDP answers before them. */
import { isLoopback, type ListenAddress } from "../../../state/config/listen.ts";
import { type Link, listRelatives } from "./cards.ts";
import { listStoppingRules, type Packet, type Table } from "./chains.ts";
import { readIptables } from "./iptables.ts";
import { readNftables } from "./nftables.ts";
import { readTool } from "./tools.ts";

export interface FirewallFindings {
  /** The rules that XDP would bypass. A firewall that could not be read is listed too. */
  readonly bypassed: readonly string[];
  /** Programs that are not installed, so that their rules could not be checked. */
  readonly missingTools: readonly string[];
}

export function findBypassedRules(
  links: readonly Link[],
  cards: readonly Link[],
  listen: readonly ListenAddress[],
): FirewallFindings {
  const bypassed = new Set<string>();
  const missing = new Set<string>();
  const read: typeof readTool = (command, ...words) => {
    try {
      const text = readTool(command, ...words);
      if (text === null) missing.add(command);
      return text;
    } catch (error) {
      bypassed.add(`rules that cannot be read: ${(error as Error).message}`);
      return "";
    }
  };

  const relatives = cards.flatMap((card) => listRelatives(links, card));
  const tables = readTables(read);
  for (const packet of listPackets(links, relatives, listen)) {
    for (const table of tables)
      for (const text of listStoppingRules(table, packet)) bypassed.add(text);
  }

  for (const { ifname } of relatives) {
    const filters = read("tc", "filter", "show", "dev", ifname, "ingress") ?? "";
    for (const filter of listTcFilters(filters))
      bypassed.add(`tc, ingress of ${ifname}: ${filter}`);
  }
  return {
    bypassed: [...bypassed],
    missingTools: ["nft", "tc"].filter((name) => missing.has(name)),
  };
}

function readTables(read: typeof readTool): Table[] {
  const tables: Table[] = [];
  /**
   * The chains that iptables keeps in nftables. Their conditions can be read only from the output
   * of iptables.
   */
  const iptablesChains = new Set<string>();
  for (const [family, program, nftFamily] of [
    [4, "iptables", "ip"],
    [6, "ip6tables", "ip6"],
  ] as const) {
    const inNftables = readIptables(read(`${program}-nft-save`) ?? "", family);
    const legacy = readIptables(
      read(`${program}-legacy-save`) ?? read(`${program}-save`) ?? "",
      family,
    );
    tables.push(...inNftables.values(), ...legacy.values());
    for (const [table, chains] of inNftables) {
      for (const chain of chains.keys()) iptablesChains.add(`${nftFamily} ${table} ${chain}`);
    }
  }

  const json = read("nft", "--json", "list", "ruleset");
  if (!json) return tables;
  const listing = read("nft", "--handle", "--stateless", "--terse", "list", "ruleset") ?? "";
  return [
    ...tables,
    ...readNftables(json, listing, (...names) => iptablesChains.has(names.join(" "))),
  ];
}

/**
 * Lists the packets to simulate: a query and an answer for each address of the server, on each
 * interface that XDP covers.
 */
function listPackets(
  links: readonly Link[],
  relatives: readonly Link[],
  listen: readonly ListenAddress[],
): Packet[] {
  const globalAddresses = links.flatMap(({ addr_info }) =>
    addr_info.filter(({ scope }) => scope === "global"),
  );
  const sockets = listen.flatMap((socket) => {
    if (!socket.every) return isLoopback(socket) ? [] : [socket];
    const ofFamily = globalAddresses.filter(
      ({ local }) => local.includes(":") === (socket.family === 6),
    );
    return ofFamily.map(({ local }) => ({ ...socket, address: local }));
  });

  return sockets.flatMap(({ family, address, port }) =>
    relatives.flatMap(({ ifname: interfaceName }) =>
      [false, true].map((isAnswer) => ({ isAnswer, family, address, port, interfaceName })),
    ),
  );
}

/**
 * Lists all tc filters except those for other protocols, because what a filter does is mostly
 * hidden in a program or in offsets.
 */
function listTcFilters(listing: string): string[] {
  const heads = listing.matchAll(/^filter (protocol (?:all|ip|ipv6|802\.1\w+) pref \d+ \w+)/gm);
  return Array.from(heads, ([, head]) => head!);
}
