// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the network rules and ASN rules of a map, and turns lists of prefixes into a layer: a
 * value for each address (`Steps` of partition.ts). It also has the collector for the faults of a
 * map.
 *
 * Operator networks may be nested; the longer prefix wins. So they are split by depth of nesting:
 * the networks of one depth are disjoint, and each depth overrides the one around it.
 */
import { type Fault, type FaultKey, fault, type Place } from "../../base/common/faults.ts";
import { type Networks, NONE, overlaySteps, type Steps, stepsFromNetworks } from "./partition.ts";
import { covers, keyHigh, keyLow, type Prefix, parsePrefix, printPrefix } from "./prefix.ts";
import { embeddedPrefixes } from "./private.ts";
import type { MapRules } from "./types.ts";

export interface PrefixValue {
  readonly prefix: Prefix;
  /** What the layer gives the addresses of this prefix: a slot of slots.ts. */
  readonly value: number;
}

/**
 * Collects the faults of one map. Each names the map, and has its position in the configuration.
 */
export interface Findings {
  readonly faults: Fault[];
  readonly place: Place;
  readonly mapId: string;
}

export function addMapFault(findings: Findings, key: FaultKey, detail: string): void {
  findings.faults.push(fault(key, findings.place, `map ${findings.mapId}: ${detail}`));
}

/** The prefixes of all network rules; `values` has one value for each rule. Faulty ones are left out. */
export function readNetworkRules(
  rules: MapRules["networks"],
  values: readonly number[],
  findings: Findings,
): readonly PrefixValue[] {
  // IPv6 networks whose addresses contain an IPv4 address. Such clients are looked up as IPv4.
  const embedded = embeddedPrefixes.map((text) => parsePrefix(text) as Prefix);
  // The name of the rule that has each prefix.
  const owners = new Map<string, string>();
  const list: PrefixValue[] = [];

  for (const [i, rule] of rules.entries()) {
    for (const text of rule.prefixes) {
      const prefix = parsePrefix(text);
      const subject = `network ${rule.name} has ${text}`;
      if (typeof prefix === "string") {
        addMapFault(findings, "MAP_PREFIX_INVALID", `${subject}: ${prefix}`);
        continue;
      }
      if (prefix.length > 64) {
        addMapFault(findings, "MAP_PREFIX_TOO_LONG", subject);
        continue;
      }

      // A valid IPv4 prefix has one spelling only; an IPv6 prefix has several.
      const key = prefix.family === 4 ? text : printPrefix(prefix);
      const owner = owners.get(key);
      if (owner !== undefined) {
        // The same prefix twice in one rule is harmless.
        if (owner !== rule.name)
          addMapFault(findings, "MAP_PREFIX_TWICE", `${subject}, and so does ${owner}`);
        continue;
      }

      if (embedded.some((outer) => covers(outer, prefix))) {
        addMapFault(findings, "MAP_PREFIX_EMBEDDED", subject);
      }
      owners.set(key, rule.name);
      list.push({ prefix, value: values[i]! });
    }
  }
  return list;
}

/**
 * Maps each AS number to the value of its rule. If it is in two rules, the first wins and a fault
 * is reported.
 */
export function readAsnRules(
  rules: MapRules["asns"],
  values: readonly number[],
  findings: Findings,
): ReadonlyMap<number, number> {
  const owners = new Map<number, string>();
  const byAsn = new Map<number, number>();
  for (const [i, rule] of rules.entries()) {
    for (const asn of rule.asns) {
      const owner = owners.get(asn);
      if (owner !== undefined && owner !== rule.name) {
        addMapFault(
          findings,
          "MAP_ASN_TWICE",
          `AS${asn} is in two rules, ${rule.name} and ${owner}`,
        );
      }
      if (owner !== undefined) continue;
      owners.set(asn, rule.name);
      byAsn.set(asn, values[i]!);
    }
  }
  return byAsn;
}

/**
 * Builds the step function of prefixes that may be nested. Each depth of nesting is a layer, and
 * the inner overrides the outer. That costs a merge for each depth, which is cheap for these short
 * lists.
 */
export function stepsOfPrefixes(list: readonly PrefixValue[], family: 4 | 6): Steps {
  const sorted = list.filter((p) => p.prefix.family === family).toSorted(comparePrefixes);

  // `levels[n]` gets the prefixes that lie inside n others. `enclosing` is a stack of the prefixes
  // around the current one, the outermost first.
  const levels: PrefixValue[][] = [];
  const enclosing: Prefix[] = [];
  for (const entry of sorted) {
    while (enclosing.length > 0 && !covers(enclosing.at(-1)!, entry.prefix)) enclosing.pop();
    (levels[enclosing.length] ??= []).push(entry);
    enclosing.push(entry.prefix);
  }

  const emptyLayer = stepsFromNetworks(toNetworks([]), () => NONE);
  return levels.reduce((under, level) => {
    return overlaySteps(
      under,
      stepsFromNetworks(toNetworks(level), (i) => level[i]!.value),
    );
  }, emptyLayer);
}

function toNetworks(list: readonly PrefixValue[]): Networks {
  // `Uint32Array.from` with a function takes several times as long.
  return {
    highs: new Uint32Array(list.map((p) => keyHigh(p.prefix.octets))),
    lows: new Uint32Array(list.map((p) => keyLow(p.prefix.octets))),
    lengths: new Uint8Array(list.map((p) => p.prefix.length)),
  };
}

/** By start, the outer before the inner. */
export function comparePrefixes(a: PrefixValue, b: PrefixValue): number {
  return (
    keyHigh(a.prefix.octets) - keyHigh(b.prefix.octets) ||
    keyLow(a.prefix.octets) - keyLow(b.prefix.octets) ||
    a.prefix.length - b.prefix.length
  );
}
