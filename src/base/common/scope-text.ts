// SPDX-License-Identifier: Apache-2.0
/**
 * Texts for the operator on the scope of an answer (the prefix length in its EDNS Client Subnet
 * option): why it has that length, and a warning about resolvers that ignore it.
 */

const CAUSES: Readonly<Record<string, string>> = {
  map: "the network in the map",
  endpoints: "narrowed by sticky, which picks the endpoint; picker: random avoids that",
  shares: "narrowed by sticky, which picks the branch; picker: random avoids that",
  stage: "narrowed while a change is rolled out",
  trial: "narrowed while some networks of the region try another POP",
};

export function describeScope(scope: number, cause: string | undefined): string {
  const reason = CAUSES[cause ?? ""];
  return reason === undefined ? `/${scope}` : `/${scope}, ${reason}`;
}

/** Follows a sentence about clients that get an empty answer, while others get addresses. */
export const SHARED_DENIAL =
  "Some resolvers, such as PowerDNS Recursor, then give that answer to all their clients";
