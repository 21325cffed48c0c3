// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two access lists of a zone, to find the rules of one that admit clients which the other
 * may not admit.
 */
import { addressFromText } from "../../base/common/address.ts";
import type { AccessRule } from "./types.ts";

/** Lists the rules that are not fully covered by a single rule of `others`. */
export function listUncoveredRules(
  rules: readonly AccessRule[],
  others: readonly AccessRule[],
): AccessRule[] {
  if (rules === others) return [];
  return rules.filter((rule) => !others.some((wide) => covers(wide, rule)));
}

/** Whether a list of queries refuses some clients. No list, and `[any]`, refuse none. */
export function refusesSomeClients(rules: readonly AccessRule[] | undefined): boolean {
  return rules?.some((rule) => covers(rule, { prefix: null, key: null, tls: false })) === false;
}

/** Whether `wide` allows every client of `rule`. */
function covers(wide: AccessRule, rule: AccessRule): boolean {
  if ((wide.tls && !rule.tls) || (wide.key !== null && wide.key !== rule.key)) return false;
  const name = wide.certificate === "any" ? (rule.certificate ?? "any") : wide.certificate;
  if (name !== undefined && name !== rule.certificate) return false;
  if (wide.prefix === null || wide.prefix === rule.prefix) return true;
  return rule.prefix !== null && prefixBits(rule.prefix).startsWith(prefixBits(wide.prefix));
}

/** For 10.0.0.0/8 this is "4 00001010". The size in front keeps an IPv4 prefix from covering an IPv6 one. */
function prefixBits(prefix: string): string {
  const [address = "", length = "128"] = prefix.split("/");
  const octets = [...(addressFromText(address) ?? [])];
  const bits = octets.map((octet) => octet.toString(2).padStart(8, "0")).join("");
  return `${octets.length} ${bits.slice(0, Number(length))}`;
}
