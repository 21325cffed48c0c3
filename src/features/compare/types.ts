// SPDX-License-Identifier: Apache-2.0
/**
 * The types of `azimuth compare`: the questions and their clients, and the verdicts, causes and
 * outcomes of comparing the answers.
 */

/** Clients that the configuration treats alike, or one client of a capture. */
export interface Clients {
  /** Their share of the queries for a question, from 0 to 1. */
  readonly part: number;
  /**
   * Their region in the map of the question. Without a map, each client of a capture is a region.
   */
  readonly region: string;
  /** Equal for clients to which the configuration gives the same choice of endpoints. */
  readonly plan?: string;
  /** The number of endpoints in that choice; Infinity if they were not counted. */
  readonly choices?: number;
  /**
   * Returns one of their networks, as a client subnet. Each `i` gives a different one, until they
   * run out.
   */
  subnet(i: number): string;
}

export interface Question {
  /** Absolute, in lower case. */
  readonly name: string;
  readonly type: number;
  /** How often it was asked. */
  readonly count: number;
  /** The clients that have asked it; empty if they are not known. */
  clients(): readonly Clients[];
}

export const VERDICTS = [
  "equal",
  "equivalent",
  "spot-checked",
  "same from here",
  "moved",
  "different",
  "not compared",
] as const;
export type Verdict = (typeof VERDICTS)[number];

/** Such a finding does not change the exit code. */
export function isHarmless(finding: { isAccepted: boolean; verdict: Verdict }): boolean {
  const { isAccepted, verdict } = finding;
  return isAccepted || verdict === "equivalent" || verdict === "spot-checked";
}

/** For each cause of a finding, its verdict and its text in the report. */
export const CAUSES = {
  status: ["different", "the response code or the kind of answer differs"],
  records: ["different", "the records differ"],
  shares: ["different", "the servers give the same records, but in different proportions"],
  ttl: ["different", "the TTL differs"],
  signatures: ["different", "only one server returns DNSSEC signatures"],
  moved: ["moved", "these clients get records that the other server gives to other clients"],
  apex: ["equivalent", "SOA, name servers or keys of a zone differ, as is usual after a move"],
  places: [
    "spot-checked",
    "too many questions: these were asked from each continent, but not from each country",
  ],
  weights: [
    "spot-checked",
    "too many names on one policy: these have the same endpoints, but their shares were not measured",
  ],
  silent: ["not compared", "a server does not answer"],
  unserved: ["not compared", "both servers answer SERVFAIL or REFUSED"],
  subnets: [
    "not compared",
    "the answer depends on the client, and a server ignores client subnets",
  ],
  clients: [
    "not compared",
    "the answer depends on the client: give --config, or a packet capture with --queries",
  ],
  rare: ["not compared", "too many different questions: the rarest were left out"],
} as const satisfies Record<string, readonly [Verdict, string]>;
export type Cause = keyof typeof CAUSES;

/**
 * The result for a share (`part`) of the queries for one question. A null cause means that no
 * difference was found.
 */
export type Outcome = { readonly part: number } & (
  | { readonly cause: null; readonly verdict: "equal" | "equivalent" }
  | ({ readonly cause: Cause } & Example)
);

export interface Example {
  readonly name: string;
  readonly type: number;
  readonly subnet: string;
  readonly old: string;
  readonly new: string;
}
