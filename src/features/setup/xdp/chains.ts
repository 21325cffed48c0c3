// SPDX-License-Identifier: Apache-2.0
/**
 * Follows a UDP query from an unknown client through the chains of a firewall, and its answer back.
 *
 * Searching the rules for the port would not do. `udp dport 53 accept` is harmless, while a chain that drops by default
 * hides the server without naming any port.
 *
 * Invariant
 *   doubt-counts  A condition that is not understood may hold, or may not. So a rule is reported unless it surely spares
 *                 every query.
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

/** Whether a condition holds. Null: for some clients or at some times. */
export type Truth = boolean | null;

export type Action =
  | { readonly kind: "accept" | "return" }
  /** Drops, rejects, translates or diverts the packet. */
  | { readonly kind: "stop" }
  | { readonly kind: "jump" | "goto"; readonly chain: string };

export interface Rule {
  /** As the operator would find it. */
  readonly text: string;
  readonly conditions: readonly ((packet: Packet) => Truth)[];
  readonly action: Action;
  /** A condition is about the source port. */
  readonly namesSourcePort: boolean;
}

export interface Chain {
  readonly rules: readonly Rule[];
  /** Whether the packet enters it by itself, and not by a jump. */
  readonly isEntered: (packet: Packet) => boolean;
  /** The words for a default that drops; null if it accepts. */
  readonly dropsByDefault: string | null;
}

/** The chains of one table, by name. */
export type Table = ReadonlyMap<string, Chain>;

/** The texts of the rules that may stop the packet. */
export function listStoppingRules(table: Table, packet: Packet): string[] {
  const found: string[] = [];
  const mayReturn = new Map<string, boolean>();

  const walk = (name: string): boolean => {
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
      if (action.kind === "stop" && (!packet.isAnswer || namesSourcePort)) found.push(text);
      const comesBack = "chain" in action && walk(action.chain);
      returns ||= action.kind === "return" || (action.kind === "goto" && comesBack);

      const goesOn = truths.includes(null) || (action.kind === "jump" && comesBack);
      if (!goesOn) return returns;
    }
    return true;
  };

  for (const [name, { isEntered, dropsByDefault }] of table) {
    if (isEntered(packet) && walk(name) && dropsByDefault !== null) found.push(dropsByDefault);
  }
  return found;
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

/** Both firewalls have a last character that stands for any rest. */
export function matchesName(name: string, pattern: string, wildcard: "*" | "+"): boolean {
  return pattern.endsWith(wildcard) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
