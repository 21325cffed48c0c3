// SPDX-License-Identifier: Apache-2.0
/**
 * Simulates a UDP query from an unknown client, and its answer, in the chains of a firewall, to
 * find the rules that could stop them. XDP would bypass those rules. iptables.ts and nftables.ts
 * translate the real rules into the model of this file.
 *
 * Searching the rules for the port would not do. `udp dport 53 accept` is harmless, while a chain that drops by default
 * hides the server without naming any port.
 *
 * Invariant
 *   doubt-counts  A condition that is not understood may or may not hold. So a rule is reported unless it certainly lets
 *                 every query pass.
 */
import { contains, parseAddress, parseNetwork } from "../../../steering/geo/prefix.ts";

/** A query, or its answer. Address, port and interface are those of this machine. */
export interface Packet {
  readonly isAnswer: boolean;
  readonly family: 4 | 6;
  readonly address: string;
  readonly port: number;
  readonly interfaceName: string;
}

/** Whether a condition holds. Null means unknown: it may hold for some clients or at some times. */
export type Truth = boolean | null;

export type Action =
  | { readonly kind: "accept" | "return" }
  /** Drops, rejects, translates or diverts the packet. */
  | { readonly kind: "stop" }
  | { readonly kind: "jump" | "goto"; readonly chain: string };

export interface Rule {
  /** The rule's place and text, for the operator. */
  readonly text: string;
  readonly conditions: readonly ((packet: Packet) => Truth)[];
  readonly action: Action;
  /** True if a condition tests the source port. */
  readonly namesSourcePort: boolean;
}

export interface Chain {
  readonly rules: readonly Rule[];
  /** Whether the packet enters this chain from a hook of the kernel, and not by a jump. */
  readonly isEntered: (packet: Packet) => boolean;
  /** Describes the chain's default policy if it drops; null if it accepts. */
  readonly dropsByDefault: string | null;
}

/** The chains of one table, by name. */
export type Table = ReadonlyMap<string, Chain>;

/** The texts of the rules that may stop the packet. */
export function listStoppingRules(table: Table, packet: Packet): string[] {
  const stoppingRules: string[] = [];
  // The result of each chain that has been walked, so that none is walked twice.
  const mayReturn = new Map<string, boolean>();

  const walkChain = (name: string): boolean => {
    if (!mayReturn.has(name)) mayReturn.set(name, walkRules(table.get(name)?.rules ?? []));
    return mayReturn.get(name)!;
  };

  /** True if the packet may leave the chain without a verdict. */
  const walkRules = (rules: readonly Rule[]): boolean => {
    let returns = false;
    for (const { text, conditions, action, namesSourcePort } of rules) {
      const truths = conditions.map((holds) => holds(packet));
      if (truths.includes(false)) continue;

      // Rules for all outgoing packets, such as the NAT of containers, are about other sources.
      if (action.kind === "stop" && (!packet.isAnswer || namesSourcePort)) stoppingRules.push(text);
      const comesBack = "chain" in action && walkChain(action.chain);
      returns ||= action.kind === "return" || (action.kind === "goto" && comesBack);

      const goesOn = truths.includes(null) || (action.kind === "jump" && comesBack);
      if (!goesOn) return returns;
    }
    return true;
  };

  for (const [name, { isEntered, dropsByDefault }] of table) {
    if (isEntered(packet) && walkChain(name) && dropsByDefault !== null)
      stoppingRules.push(dropsByDefault);
  }
  return stoppingRules;
}

export const negate = (truth: Truth): Truth => (truth === null ? null : !truth);

export function anyHolds(truths: readonly Truth[]): Truth {
  return truths.includes(true) || (truths.includes(null) ? null : false);
}

/** `network` is an address, with or without a length. */
export function isInNetwork(address: string, network: string): Truth {
  const prefix = parseNetwork(network);
  return typeof prefix === "string" ? null : contains(prefix, parseAddress(address)!.octets);
}

/**
 * Matches an interface name. In both firewalls a wildcard at the end of the pattern matches any
 * suffix.
 */
export function matchesName(name: string, pattern: string, wildcard: "*" | "+"): boolean {
  return pattern.endsWith(wildcard) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
