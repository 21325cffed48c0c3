// SPDX-License-Identifier: Apache-2.0
/**
 * The intermediate form into which every importer translates the steering of another DNS server. A
 * name has a *route*, which has a *row* for each class of clients. A row is a list of *tiers* in
 * failover order. A tier is a set of records with health checks, a weighted split among several
 * lists of tiers, or another route. The other files here turn this form into Azimuth's pools, maps
 * and policies.
 *
 * The form describes what the old server does. It knows nothing of Azimuth's defaults, which differ
 * from those of other servers, so only the writers have to know them.
 *
 * Invariants
 *   F1  A client gets records of its own row only. A row lists all of its failover.
 *   F2  A tier serves only while all tiers before it are down. One without checks is never down.
 *   F3  A weight of 0 is a standby: it serves only while all others of its tier are down.
 */

/**
 * One name with one policy. An importer gives each type its own, unless both address families fail
 * together.
 */
export interface SteeredName {
  /** Its position in the imported files, for notes. */
  readonly at: { readonly file: string; readonly line: number };
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  /** Such as `["A"]`, `["A", "AAAA"]`, `["CNAME"]` or `["TXT"]`. */
  readonly types: readonly string[];
  readonly route: Route;
  /**
   * The databases and networks that the rows refer to, or the id of a map that is already written.
   */
  readonly geography?: Geography | string;
  readonly ttlSecs: number;
  /** The TTL after a failure; `ttlSecs` if not given. */
  readonly ttlDegradedSecs?: number;
  /** The TTL of answers without data; that of the SOA if not given. */
  readonly negativeTtlSecs?: number;
  /** Time in which clients return after a recovery; at once if not given. */
  readonly slowStartSecs?: number;
  /**
   * The answer when all tiers are down; that of the first tier if not given. For any other
   * records, end the row with a tier that has no checks.
   */
  readonly allDown?: "none" | "servfail";
  /** Client subnets are ignored. */
  readonly byResolver?: boolean;
}

/**
 * How clients are located. Paths are absolute. Only the parts that the rows need are written, so
 * all names may share one.
 */
export interface Geography {
  /** `builtin` or an MMDB file; distances follow cables. `builtin` if none of the three is given. */
  readonly database?: string;
  /** MMDB files whose distances are great circles. */
  readonly city?: string;
  readonly country?: string;
  readonly asn?: string;
  /** Prefixes by id, for rows `net/<id>`. The longest prefix decides. Make ids with `chooseFreeId`. */
  readonly networks?: Readonly<Record<string, readonly string[]>>;
  /** AS numbers by id, for rows `asn/<id>`. */
  readonly asns?: Readonly<Record<string, readonly number[]>>;
  /** Location of clients that the database lacks. If not given, they get the row `default`. */
  readonly unknown?: string;
}

/**
 * Hints for the id of the pool or policy that is written for this part. Without them, the writer
 * derives the id from the owner and the location.
 */
interface Named {
  /** A suffix for the id: with the owner `www`, `eu` gives `www-eu`. */
  readonly label?: string;
  /** Complete ids to use instead. The first that is free is taken. */
  readonly ids?: readonly string[];
}

/**
 * Lists of tiers by class of clients. A route can be a tier itself; it is down when all tiers of
 * the client's row are.
 */
export interface Route extends Named {
  /**
   * Keyed by `net/<id>`, `asn/<id>`, `EU/DE/BY/Munich`, `NA/US/CA`, `EU/DE`, `EU` or `default`, in
   * this order of precedence. A client with no row, or with a row without tiers, gets no data.
   */
  readonly rows: ReadonlyMap<string, readonly Tier[]>;
  /** A and AAAA come from the same site. */
  readonly isTogether?: boolean;
  /** The nearest site is left out. */
  readonly skipsNearest?: boolean;
}

/** The three are told apart by their fields: `members`, `branches` and `rows`. */
export type Tier = RecordSet | Shares | Route;

/**
 * Which healthy members are in an answer: `all`; a `random` one by weight; a `sticky` one by weight
 * and a hash of the client; one by a hash of the `name`; or `each` with a probability of its own.
 */
export type Choice = "all" | "random" | "sticky" | "name" | "each";

/** Records among which an answer is chosen. It becomes a pool. */
export interface RecordSet extends Named {
  readonly members: readonly Member[];
  readonly choice: Choice;
  /** With `random` and `sticky`: members in an answer; 1 if not given. */
  readonly answers?: number;
  /** Only members of the nearest site that works are chosen. Sites need coordinates then. */
  readonly isNearest?: boolean;
  /** The checks of members that have none of their own. All must pass. */
  readonly checks?: readonly Check[];
  /** The set is down if less than this share of its weight is up. */
  readonly minUpRatio?: number;
  /** Overrides the TTL of the name. */
  readonly ttlSecs?: number;
  /** The preferred id of its own policy, if it needs one. */
  readonly policyId?: string;
}

/** Whole sets, or lists of tiers, that share the clients by weight. */
export interface Shares extends Named {
  readonly branches: readonly Branch[];
  readonly choice: "random" | "sticky";
}

export interface Branch extends Named {
  readonly weight: number;
  readonly tiers: readonly Tier[];
}

/** An address, one of each family, a CNAME target, the addresses of a host, or other records. */
export interface Member {
  readonly id?: string;
  readonly v4?: string;
  readonly v6?: string;
  readonly target?: string;
  readonly host?: string;
  /**
   * Record data by type, as in a zone file with fully qualified names. The records of a type are
   * answered together.
   */
  readonly records?: Readonly<Record<string, readonly string[]>>;
  /** 1 if not given. */
  readonly weight?: number;
  /** It serves only if nothing else is left. */
  readonly isDown?: boolean;
  readonly site?: ImportedPop;
  readonly checks?: readonly Check[];
  /** Number of `checks` that must pass; all if not given. */
  readonly checksUpMin?: number;
  /** Where the checks go, if not to the member itself. */
  readonly checkAddress?: string;
}

/** The site of a member. It becomes a POP. */
export interface ImportedPop {
  readonly name: string;
  readonly latitude?: number;
  readonly longitude?: number;
  readonly country?: string;
  readonly bias?: number;
}

/**
 * A health check: the settings of a probe as in `probes`, with a name for it, or the id of a probe
 * that is already written.
 */
export type Check = { readonly name: string; readonly probe: Readonly<object> } | string;

/** A member with one record, whose data is written as in a zone file with complete names. */
export function memberFromRecord(type: string, data: string): Member {
  if (type === "A") return { v4: data };
  if (type === "AAAA") return { v6: data };
  return type === "CNAME" ? { target: data } : { records: { [type]: [data] } };
}

/** A set that answers with all of these records. */
export function recordSetFromData(type: string, data: readonly string[]): RecordSet {
  const members = ["A", "AAAA", "CNAME"].includes(type)
    ? [...new Set(data)].map((text) => memberFromRecord(type, text))
    : [{ records: { [type]: [...new Set(data)] } }];
  return { members, choice: "all" };
}

/** A route that treats all clients alike. */
export const routeFromTiers = (tiers: readonly Tier[]): Route => ({
  rows: new Map([["default", tiers]]),
});

/** Collects a tier and all tiers nested in it, each once. */
export function collectTiers(tier: Tier, found = new Set<Tier>()): ReadonlySet<Tier> {
  if (found.has(tier)) return found;
  found.add(tier);
  if ("members" in tier) return found;

  const lists = "rows" in tier ? [...tier.rows.values()] : tier.branches.map(({ tiers }) => tiers);
  for (const inner of lists.flat()) collectTiers(inner, found);
  return found;
}

export const listRecordSets = (tier: Tier): readonly RecordSet[] =>
  [...collectTiers(tier)].filter((inner) => "members" in inner);

export const hasChecks = ({ members, checks = [] }: RecordSet): boolean =>
  members.some((member) => (member.checks ?? checks).length > 0);

/**
 * Builds a tier whose branches share the clients: one weighted set if each branch is a single
 * record, else `Shares`.
 */
export function createWeightedTier(branches: readonly Branch[], choice: Shares["choice"]): Tier {
  // The branches that consist of one record set, and nothing else.
  const sets = branches.flatMap(({ tiers }) =>
    tiers.length === 1 && "members" in tiers[0]! ? tiers[0] : [],
  );

  // The sets can be merged if each has one member, which is no host name, and all have the same
  // TTL.
  const isSingle = ({ members, ttlSecs }: RecordSet): boolean =>
    members.length === 1 && members[0]!.host === undefined && ttlSecs === sets[0]!.ttlSecs;
  if (sets.length === 0 || sets.length < branches.length || !sets.every(isSingle)) {
    return { branches, choice };
  }

  // Later entries win: the member's own id and checks override those of its branch and its set.
  const members = sets.map(({ members: [member], checks }, i): Member => {
    const { label, weight } = branches[i]!;
    return {
      ...(label !== undefined && { id: label }),
      ...(checks && { checks }),
      ...member,
      weight,
    };
  });

  const { ttlSecs } = sets[0]!;
  return { members, choice, ...(ttlSecs !== undefined && { ttlSecs }) };
}
