// SPDX-License-Identifier: Apache-2.0
/**
 * The RRsets that SVCB and HTTPS records with `auto` hints can give in a zone that Azimuth signs.
 *
 * Static addresses are filled in as they are. Steered ones come from a single endpoint, and only for
 * the first steered target (src/serving/answer/hints.ts). It gives both of its addresses, one, or none: so
 * n endpoints make 3 n + 1 variants.
 */

import { fillHints } from "../../dns/protocol/fill-hints.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Endpoint } from "../../steering/resource/types.ts";
import { offersOf, type PoolsAndPolicies } from "./offers.ts";
import { numberSets, rdatasOfUnit } from "./rdata-sets.ts";
import type { TypeVariants } from "./types.ts";
import { packVariants } from "./variants.ts";

/**
 * Where the A or AAAA of a lower-case target come from: the id of their policy, or static records in the
 * order of the table. Null if it has none, or is outside the zone, or at or below a cut.
 */
export type HintSource = (
  target: Uint8Array,
  type: number,
) => string | readonly Uint8Array[] | null;

/** The addresses of one endpoint that an answer has. */
type Pair = Pick<Endpoint, "v4" | "v6">;

export function hintVariantsOf(
  states: readonly PoolsAndPolicies[],
  template: RRset,
  sourceOf: HintSource,
): TypeVariants {
  const steered = steeredHints(template, sourceOf);
  const filled = pairsOf(states, steered).map((pair) =>
    template.rdatas.map((rdata) =>
      fillHints(template.owner, rdata, (target, type) => {
        const source = sourceOf(target, type);
        if (typeof source !== "string") return source;
        const address = type === Type.A ? pair.v4 : pair.v6;
        const isFirst = equalName(target, steered[0]!.target);
        return isFirst && address !== null ? rdatasOfUnit(type, address) : null;
      }),
    ),
  );
  const { rdatas, numbersOf } = numberSets(new Map(filled.entries()));
  const sets = new Map(filled.map((_, i) => [numbersOf(i).join(), numbersOf(i)]));
  return packVariants(template.ttl, rdatas, [...sets.values()]);
}

export interface SteeredHint {
  readonly target: Uint8Array;
  readonly type: number;
  readonly policy: string;
}

/** The hints of an RRset that a policy fills, in the order of its records. */
export function steeredHints({ owner, rdatas }: RRset, sourceOf: HintSource): SteeredHint[] {
  const found: SteeredHint[] = [];
  for (const rdata of rdatas) {
    fillHints(owner, rdata, (target, type) => {
      const policy = sourceOf(target, type);
      if (typeof policy === "string") found.push({ target, type, policy });
      return null;
    });
  }
  return found;
}

function pairsOf(states: readonly PoolsAndPolicies[], steered: readonly SteeredHint[]): Pair[] {
  const endpointsOf = (type: number): readonly Endpoint[] | null => {
    const hint = steered.find(
      (one) => one.type === type && equalName(one.target, steered[0]!.target),
    );
    if (hint === undefined) return null;
    return offersOf(states, hint.policy).flatMap(({ endpoints }) => endpoints);
  };
  const [ofA, ofAaaa] = [endpointsOf(Type.A), endpointsOf(Type.AAAA)];
  return [
    { v4: null, v6: null },
    ...(ofA ?? []).map(({ v4 }) => ({ v4, v6: null })),
    ...(ofAaaa ?? []).map(({ v6 }) => ({ v4: null, v6 })),
    ...(ofAaaa === null ? [] : (ofA ?? [])),
  ];
}
