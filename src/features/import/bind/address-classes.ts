// SPDX-License-Identifier: Apache-2.0
/**
 * Divides all IP addresses into classes, for the import of BIND views. Two addresses are in the
 * same class if every network list in `match-clients` has both or neither. The lists may have
 * hundreds of thousands of networks, but these form only a few classes, so the view is chosen once
 * for each class.
 */
import { getOrCompute } from "../../../base/common/remembered.ts";
import type { Steps } from "../../../steering/geo/partition.ts";
import { covers, type Prefix, parsePrefix } from "../../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../../steering/geo/private.ts";
import { comparePrefixes, type PrefixValue, stepsOfPrefixes } from "../../../steering/geo/rules.ts";
import { EVERYBODY } from "../everybody.ts";
import { isTooLong, type NetworkTest } from "./match.ts";

export interface AddressClass {
  /** The network lists that contain the addresses of this class. */
  readonly networks: ReadonlySet<NetworkTest>;
  readonly isPrivate: boolean;
  /** Whether a list names it as a private network, and not only as a part of a larger network. */
  readonly isNamedPrivate: boolean;
  /**
   * The number of IPv4 addresses plus the number of IPv6 /48 networks. An office has a few of
   * either.
   */
  size: number;
  /** The number of contiguous address ranges. */
  rangeCount: number;
}

export interface AddressClasses {
  readonly classes: readonly AddressClass[];
  /**
   * The address ranges of each family, in order. The value of a range is an index into `classes`.
   */
  readonly steps: Readonly<Record<4 | 6, Steps>>;
  /** The class of an IPv4 address that no list names. */
  readonly unlisted: AddressClass;
}

const PRIVATE: NetworkTest = {
  kind: "networks",
  prefixes: privatePrefixes.map((text) => parsePrefix(text) as Prefix),
};

export const isPrivateNetwork = (prefix: Prefix): boolean =>
  PRIVATE.prefixes.some((block) => covers(block, prefix));

export function divideAddresses(tests: readonly NetworkTest[]): AddressClasses {
  const allTests: readonly NetworkTest[] = [
    { kind: "networks", prefixes: EVERYBODY },
    PRIVATE,
    ...tests,
  ];

  const listed = allTests.flatMap(({ prefixes }, value) =>
    prefixes.flatMap((prefix) => (isTooLong(prefix) ? [] : { prefix, value })),
  );

  const classes: AddressClass[] = [];
  const classIndexByKey = new Map<string, number>();
  // Returns the index of the class of addresses that are in the class `outer` and also match the
  // test with this index.
  const findOrAddSubclass = (outer: number | undefined, test: number): number =>
    getOrCompute(classIndexByKey, `${outer} ${test}`, () => {
      const outerClass = classes[outer ?? -1];
      const networks = new Set(outerClass?.networks).add(allTests[test]!);
      // PRIVATE sorts before an equal network of a list, so that network counts as inside PRIVATE.
      const isNamedPrivate = outerClass?.isPrivate === true && allTests[test] !== PRIVATE;
      const isPrivate = networks.has(PRIVATE);
      return classes.push({ networks, isPrivate, isNamedPrivate, size: 0, rangeCount: 0 }) - 1;
    });

  const classify = (family: 4 | 6): readonly PrefixValue[] => {
    const sorted = listed.filter(({ prefix }) => prefix.family === family).sort(comparePrefixes);
    const classified: PrefixValue[] = [];
    const enclosing: PrefixValue[] = [];

    for (const { prefix, value: test } of sorted) {
      while (enclosing.length > 0 && !covers(enclosing.at(-1)!.prefix, prefix)) enclosing.pop();
      const outer = enclosing.at(-1);
      const entry = { prefix, value: findOrAddSubclass(outer?.value, test) };
      // Several lists have this same network, so the new entry replaces the previous one.
      if (outer?.prefix.length === prefix.length)
        for (const list of [enclosing, classified]) list.pop();
      for (const list of [enclosing, classified]) list.push(entry);
    }

    return classified;
  };

  const v4 = classify(4);
  const steps = { 4: stepsOfPrefixes(v4, 4), 6: stepsOfPrefixes(classify(6), 6) };
  addRangeSizes(classes, steps[4], 1);
  addRangeSizes(classes, steps[6], 2 ** 16);
  return { classes, steps, unlisted: classes[v4[0]!.value]! };
}

/**
 * Adds the ranges of one family to `size` and `rangeCount` of their classes. `unit` is the size
 * that a /32 network counts for.
 */
function addRangeSizes(
  classes: readonly AddressClass[],
  { high, low, values }: Steps,
  unit: number,
) {
  const findStart = (i: number): number =>
    i === values.size ? 2 ** 32 : high.items[i]! + low.items[i]! / 2 ** 32;

  for (let i = 0; i < values.size; i += 1) {
    const addressClass = classes[values.items[i]!]!;
    addressClass.size += (findStart(i + 1) - findStart(i)) * unit;
    addressClass.rangeCount += 1;
  }
}
