// SPDX-License-Identifier: Apache-2.0
/** Pools with numbered endpoints, and variants as text. */
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import type { PoolsAndPolicies } from "../../../../src/serving/sign/offers.ts";
import type { TypeVariants } from "../../../../src/serving/sign/types.ts";
import type { Endpoint, Policy } from "../../../../src/steering/resource/types.ts";
import { endpoint, policy, pool } from "../../steering/rules/world.ts";

export function numbered(count: number, fields: (i: number) => Partial<Endpoint> = () => ({})) {
  return Array.from({ length: count }, (_, i) =>
    endpoint(`e${i}`, "fra", { v4: `10.0.${i >> 8}.${i & 255}`, ...fields(i) }),
  );
}

/** The policy `policy` with the pool `p`. */
export function stateOf(endpoints: readonly Endpoint[], fields: Partial<Policy> = {}) {
  return { pools: [pool("p", endpoints)], policies: [policy(fields)] } satisfies PoolsAndPolicies;
}

/** Each variant as its records, joined by ` + `. */
export function variantTexts(type: number, { rdatas, members, ends }: TypeVariants): string[] {
  const texts = rdatas.map((rdata) => rdataToText(type, rdata));
  return Array.from(ends, (end, i) =>
    Array.from(members.subarray(ends[i - 1] ?? 0, end), (one) => texts[one]).join(" + "),
  );
}
