// SPDX-License-Identifier: Apache-2.0
/**
 * Divides all addresses into classes that no list of a view tells apart. Lists may have hundreds of
 * thousands of networks, but these form a few classes, and each class is decided once.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import type { Steps } from "../../../steering/geo/partition.ts";
import { covers, type Prefix, parsePrefix } from "../../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../../steering/geo/private.ts";
import { comparePrefixes, type PrefixValue, stepsOfPrefixes } from "../../../steering/geo/rules.ts";
import { EVERYBODY } from "../everybody.ts";
import { isTooLong, type NetworkTest } from "./match.ts";

export interface AddressClass {
  /** Those that have its addresses. */
  readonly networks: ReadonlySet<NetworkTest>;
  readonly isPrivate: boolean;
  /** A list has it as a private network, and not as a part of a larger one. */
  readonly isNamedPrivate: boolean;
  /** IPv4 addresses, and IPv6 networks of 48 bits: an office has a few of either. */
  size: number;
  /** Ranges of addresses. */
  rangeCount: number;
}

export interface AddressClasses {
  readonly classes: readonly AddressClass[];
  /** Their values are indices of `classes`. */
  readonly steps: Readonly<Record<4 | 6, Steps>>;
  /** The class of an IPv4 address that no list singles out. */
  readonly unlisted: AddressClass;
}

const PRIVATE: NetworkTest = {
  kind: "networks",
  prefixes: privatePrefixes.map((text) => parsePrefix(text) as Prefix),
};

export const isPrivateNetwork = (prefix: Prefix): boolean =>
  PRIVATE.prefixes.some((block) => covers(block, prefix));

export function divideAddresses(tests: readonly NetworkTest[]): AddressClasses {
  const all: readonly NetworkTest[] = [
    { kind: "networks", prefixes: EVERYBODY },
    PRIVATE,
    ...tests,
  ];
  const listed = all.flatMap(({ prefixes }, value) =>
    prefixes.flatMap((prefix) => (isTooLong(prefix) ? [] : { prefix, value })),
  );

  const classes: AddressClass[] = [];
  const known = new Map<string, number>();
  const narrow = (outer: number | undefined, test: number): number =>
    getOrCompute(known, `${outer} ${test}`, () => {
      const around = classes[outer ?? -1];
      const networks = new Set(around?.networks).add(all[test]!);
      // PRIVATE comes before equal networks of lists, so these are inside of it.
      const isNamedPrivate = around?.isPrivate === true && all[test] !== PRIVATE;
      const isPrivate = networks.has(PRIVATE);
      return classes.push({ networks, isPrivate, isNamedPrivate, size: 0, rangeCount: 0 }) - 1;
    });

  const classify = (family: 4 | 6): readonly PrefixValue[] => {
    const sorted = listed.filter(({ prefix }) => prefix.family === family).sort(comparePrefixes);
    const classified: PrefixValue[] = [];
    const around: PrefixValue[] = [];
    for (const { prefix, value: test } of sorted) {
      while (around.length > 0 && !covers(around.at(-1)!.prefix, prefix)) around.pop();
      const outer = around.at(-1);
      const entry = { prefix, value: narrow(outer?.value, test) };
      // Several lists have this network.
      if (outer?.prefix.length === prefix.length)
        for (const list of [around, classified]) list.pop();
      for (const list of [around, classified]) list.push(entry);
    }
    return classified;
  };

  const v4 = classify(4);
  const steps = { 4: stepsOfPrefixes(v4, 4), 6: stepsOfPrefixes(classify(6), 6) };
  measure(classes, steps[4], 1);
  measure(classes, steps[6], 2 ** 16);
  return { classes, steps, unlisted: classes[v4[0]!.value]! };
}

/** `unit`: the size of a network of 32 bits. */
function measure(classes: readonly AddressClass[], { high, low, values }: Steps, unit: number) {
  const findStart = (i: number): number =>
    i === values.size ? 2 ** 32 : high.items[i]! + low.items[i]! / 2 ** 32;
  for (let i = 0; i < values.size; i += 1) {
    const own = classes[values.items[i]!]!;
    own.size += (findStart(i + 1) - findStart(i)) * unit;
    own.rangeCount += 1;
  }
}
