// SPDX-License-Identifier: Apache-2.0
/**
 * The size limits and other constants that the TypeScript and C++ kernels share, each with its
 * reason. Each is a row of `limits`, and is also exported as a plain constant.
 * test/unit/base/layout/limits.test.ts checks the relations between them. Generated copies:
 * native/gen/limits.hh and docs/reference/gen/limits.md.
 */

export interface LimitRow {
  /** The number, and a sentence on its meaning that is copied into the generated files. */
  readonly value: number;
  readonly doc: string;
}

export const limits = {
  LABEL_SIZE_MAX: { value: 63, doc: "Octets of a label (RFC 1035 §2.3.4)." },
  NAME_SIZE_MAX: {
    value: 255,
    doc: "Octets of a name on the wire, root label included (RFC 1035 §2.3.4).",
  },
  LABELS_MAX: { value: 127, doc: "Labels of a name without the root: 255 octets hold no more." },
  HEADER_SIZE: { value: 12, doc: "Octets of a message header (RFC 1035 §4.1.1)." },
  UDP_PLAIN_SIZE_MAX: { value: 512, doc: "Largest UDP answer without EDNS (RFC 1035 §2.3.4)." },
  UDP_SIZE_MAX: {
    value: 4096,
    doc: "Room of a UDP slot: the largest value that node.udpPayloadSizeMax may take.",
  },
  TCP_SIZE_MAX: {
    value: 65535,
    doc: "Largest message on a stream: the length prefix has two octets (RFC 1035 §4.2.2).",
  },
  RRSET_SIZE_MAX: {
    /**
     * A TCP message, less the header, the question for the root (name, type and class), and 73
     * octets of OPT.
     */
    value: 65535 - 12 - (1 + 4) - 73,
    doc: "Largest RRset in wire form, that of the root name: what a TCP message holds beside header, question and an OPT with client subnet, cookie, keepalive and the head of the padding. See rrsetSizeMax.",
  },
  /**
   * A compression pointer in a stored RRset holds a "place": one of these two values, or else an
   * offset into the RRset (table.ts T4).
   */
  PLACE_APEX: { value: 0, doc: "Where the apex stands, as a pointer of an RRset says it (T4)." },
  PLACE_OWNER: { value: 1, doc: "Where the owner stands, as a pointer of an RRset says it (T4)." },
  PLACE_MAX: {
    value: 4095,
    doc: "Farthest octet of an RRset that a pointer of it names: pointers have 14 bits, and much may stand before it in the answer.",
  },
  ALIAS_SIZE_MAX: {
    value: 8192,
    doc: "Octets of an answer from which no further alias is followed, so that pointers reach what comes behind.",
  },
  OPT_SIZE_MAX: {
    value: 11 + 24 + 28 + 132 + 6 + 10 + 14 + 8 + 4,
    doc: "Octets of OPT with all that is kept room for: client subnet, cookie, NSID, keepalive, both zone versions, expire, head of the padding.",
  },
  COOKIE_AGE_MAX_SECS: { value: 3600, doc: "Oldest server cookie that is taken (RFC 9018 §4.3)." },
  COOKIE_AHEAD_MAX_SECS: {
    value: 300,
    doc: "How far a server cookie may come from the future, since clocks differ (RFC 9018 §4.3).",
  },
  COOKIE_RENEW_SECS: {
    value: 1800,
    doc: "Age from which a taken server cookie is given anew (RFC 9018 §4.3).",
  },
  PADDING_BLOCK_SIZE: {
    value: 468,
    doc: "Padded answers are a multiple of that many octets (RFC 8467 §4.1).",
  },
  ALIAS_DEPTH_MAX: {
    value: 16,
    doc: "CNAMEs and DNAMEs followed inside our zones for one answer.",
  },
  ADDITIONAL_NAMES_MAX: {
    value: 32,
    doc: "Targets whose addresses are looked up for the additional section of one answer.",
  },
  HINTS_MAX: {
    value: 32,
    doc: "Hints of one answer that are filled in: each costs a lookup and a pick. The check of zones refuses more in one RRset.",
  },
  PROBE_MAX: {
    value: 24,
    doc: "Longest probe sequence in a hash of the table. The builder doubles the slots until it holds.",
  },
  SHARD_OWNERS_MAX: {
    value: 256,
    doc: "Mean owners per shard at most: an edit copies about 20 KiB.",
  },
  DENIAL_ENTRIES_MEAN: {
    value: 256,
    doc: "Mean entries of a denial segment, a power of two: which keys begin one follows from their hash.",
  },
  DENIAL_KEY_SIZE_MAX: {
    value: 508,
    doc: "Octets of a key in a denial segment: those of the longest owner, each escaped.",
  },
  /**
   * A search among NSEC3 hashes first interpolates ("guesses"), since hashes are spread evenly, and
   * then halves the range.
   */
  DENIAL_GUESSES_MAX: {
    value: 6,
    doc: "Steps of a search among hashes that guess before the others halve: two or three find one.",
  },
  DENIAL_SEARCH_STEPS_MAX: {
    value: 38,
    doc: "Steps of a search among denial segments or their entries: all guesses, and halvings enough for 2^32.",
  },
  DENIAL_PROOFS_MAX: {
    value: 64,
    doc: "NSEC and NSEC3 RRsets of one answer: three for each of ALIAS_DEPTH_MAX names, and some.",
  },
  NSEC3_ITERATIONS_MAX: {
    value: 50,
    doc: "Additional iterations of NSEC3 that a zone may ask for: validators give up beyond (RFC 9276 §3.2).",
  },
  NSEC3_SALT_SIZE_MAX: { value: 255, doc: "Octets of an NSEC3 salt (RFC 5155 §3.2)." },
  NSEC3_HASH_SIZE: { value: 20, doc: "Octets of the hash in the owner of an NSEC3: SHA-1." },
  RRSIG_FIELDS_SIZE: {
    value: 18,
    doc: "Octets of an RRSIG's RDATA in front of the signer's name (RFC 4034 §3.1).",
  },
  VARIANT_KEYS_MAX: {
    value: 8,
    doc: "Keys that sign each variant of a steered answer: a rollover needs two.",
  },
  INDEX_ZONES_MAX: { value: 256, doc: "Mean zones per index shard at most." },
  ANSWERS_MAX: {
    value: 8,
    doc: "Endpoints of one answer: all of them fit a plain UDP answer to the longest name.",
  },
  ENDPOINT_RECORDS_MAX: {
    value: 16,
    doc: "Records of one type that an endpoint has: those of several endpoints are compared one by one.",
  },
  ENDPOINT_RECORDS_SIZE_MAX: {
    value: 7936,
    doc: "Octets of them in an answer: a message on a stream holds those of ANSWERS_MAX endpoints.",
  },
  SPREAD_MAX: { value: 8, doc: "Nearest POPs that may share the clients of a region." },
  /**
   * A plan is the steering decision of one policy for one region. Its entries name groups, the
   * endpoints of a pool at a POP; a member is one of those endpoints (plan.ts).
   */
  PLAN_ENTRIES_MAX: {
    value: 16,
    doc: "Entries of a plan: one for each kind of answer, and those that share with them.",
  },
  SHARES_DEPTH_MAX: { value: 4, doc: "Rows with shares that one answer passes through." },
  PLAN_FAMILIES: { value: 3, doc: "Kinds of answers with an entry of their own: A, AAAA, others." },
  GROUP_SCAN_MAX: {
    value: 32,
    doc: "Members of a group that are compared one by one. Larger groups are drawn from.",
  },
  GROUP_DRAWS_MAX: {
    value: 64,
    doc: "Draws from a large group before all of its members are compared: with half of them dead, one client in 5,000 gets that far.",
  },
  GROUP_SLOT_BITS_MAX: { value: 17, doc: "Slots of the largest group, as a power of two." },
  WEIGHT_MAX: { value: 65535, doc: "Weight of an endpoint." },
  RAMP_STEPS: { value: 16, doc: "Steps of a slow start: the first is 1/16 of the weight." },
  PLAN_PART_ALL: { value: 127, doc: "Part of an entry that stands for all of a group's weight." },
  /** A trial sends one bucket of a region's clients to another POP. */
  TRIAL_BUCKETS: {
    value: 127,
    doc: "Equal parts of the client networks, of which a trial takes one.",
  },
  TRIALS_MAX: { value: 2, doc: "Such parts of a region that try another POP at a time." },
  CHOICES_MANY: {
    value: 255,
    doc: "Stands for more endpoints to choose from than any answer has.",
  },
  /** A family is "withheld" if some clients of a policy are denied it while others get it. */
  PLAN_WITHHELD_SHIFT: {
    value: 20,
    doc: "Bit of a plan's settings at which the withheld families begin.",
  },
  PLAN_ROW_BITS: { value: 22, doc: "Bits of a row's number in an entry of a plan." },
  PLAN_ROWS_MAX: {
    value: 4194304,
    doc: "Rows of plan memory: the plans and groups of three configurations: the one in force, the next one, and one that is being saved.",
  },
  POLICY_REGIONS_MAX: {
    value: 20971520,
    doc: "Policies times regions of one configuration.",
  },
  PLAN_INDEX_BASE: {
    value: 536870912,
    doc: "In the directory, from this value on a policy has an index of shared rows, at the word that the rest gives.",
  },
  REGIONS_MAX: { value: 65535, doc: "Regions of one map: a leaf names its region with 16 bits." },
  ENDPOINTS_MAX: { value: 65535, doc: "Endpoints of one configuration." },
  MAP_SEARCH_STEPS_MAX: {
    value: 28,
    doc: "Steps of the binary search in one bucket of a map: enough for 2^28 networks.",
  },
  WORKERS_MAX: { value: 64, doc: "Readers of the table in one process." },
  /**
   * A tally is a counter whose meaning depends on the configuration: a policy and a POP, or a zone.
   */
  TALLIES_MAX: {
    value: 1048576,
    doc: "Words for answers by policy and POP, behind the counters of each reader: two configurations of 2,600 policies and 200 POPs.",
  },
  TALLY_WORD_BITS: {
    value: 21,
    doc: "Bits of the tally of a plan that number its counter word. The others are its stride.",
  },
  ZONE_TALLIES_MAX: {
    value: 1024,
    doc: "Words for answers by zone, between the two: the first is that of all zones without one of their own. A power of two.",
  },
  /**
   * An epoch is the number of a publication of the table. Each reader announces the one that it
   * uses.
   */
  EPOCH_MAX: {
    value: 0x7fffffff,
    doc: "Above the word of every epoch. Marks a reader that is asleep: it holds nothing back.",
  },
  TABLE_SIZE_MAX: {
    value: 0x7fffff00,
    doc: "Octets of table memory: every Ref stays a small integer in both kernels.",
  },
  CACHE_LINE_SIZE: {
    value: 64,
    doc: "Octets. Words with different writers stand at least this far apart.",
  },
  SEGMENT_ALIGN: { value: 16, doc: "Octets. Segments start at multiples of this." },
  BATCH_MAX: { value: 64, doc: "Datagrams answered between two observations of the root." },
  COOKIE_SECRETS_MAX: {
    value: 3,
    doc: "Cookie secrets in use: that of today, the next and the one before (RFC 9018 §5).",
  },
  COOKIE_SECRET_SIZE: { value: 16, doc: "Octets of a cookie secret: a SipHash key." },
  IDENTITY_SIZE_MAX: {
    value: 128,
    doc: "Octets of NSID, server identity and version: any of them fits beside the longest question.",
  },
  ECS_V4_BITS_MAX: {
    value: 32,
    doc: "Longest source prefix of an IPv4 client subnet (RFC 7871 §6).",
  },
  ECS_V6_BITS_MAX: {
    value: 128,
    doc: "Longest source prefix of an IPv6 client subnet (RFC 7871 §6).",
  },
  FORWARD_OCTETS: {
    value: 0x2000000,
    doc: "Octets of the ring of entries in the cache of forwarded zones. A power of two.",
  },
  FORWARD_SETS: { value: 32768, doc: "Sets of the index of that cache: 2 MiB. A power of two." },
  FORWARD_WAYS: { value: 8, doc: "Entries of such a set, which has the size of a cache line." },
  LIMIT_SETS: { value: 32768, doc: "Sets of buckets of the rate limiter: 2 MiB for all readers." },
  LIMIT_WAYS: {
    value: 8,
    doc: "Buckets of a set. Tags and times of a set fill one cache line.",
  },
  LIMIT_LEVELS_MAX: { value: 5, doc: "Networks that one answer is accounted to." },
  LIMIT_WINDOW_MICROS_MAX: {
    value: 60000000,
    doc: "Longest time that a bucket may be ahead: a minute of the rate at once.",
  },
  LIMIT_ALLOW_MAX: { value: 32, doc: "Networks in a list of the settings." },
  LARGE_ANSWER_FACTOR: {
    value: 4,
    doc: "An answer is large if its IP packet has more than so many times the octets of the request's.",
  },
  UDP_HEADERS_SIZE: { value: 28, doc: "Octets of the IPv4 and UDP headers of a datagram." },
  LARGE_BUCKET_BITS: { value: 16, doc: "Bits of the index of a bucket of large answers: 256 KiB." },
  LARGE_WINDOW_MICROS: { value: 1000000, doc: "A second's large answers may be sent at once." },
  ACCESS_ROWS_MAX: {
    value: 4096,
    doc: "Networks that may query a private zone: a full list of remotes, each with all its addresses.",
  },
  /** Regular resolvers are answered first in an overload. */
  REGULAR_FILTER_WORDS: { value: 65_536, doc: "Words of the filter of regular resolvers." },
  SAMPLES_MAX: { value: 128, doc: "Samples of queries that one reader keeps." },
} as const satisfies Record<string, LimitRow>;

export const LABEL_SIZE_MAX = limits.LABEL_SIZE_MAX.value;
export const NAME_SIZE_MAX = limits.NAME_SIZE_MAX.value;
export const LABELS_MAX = limits.LABELS_MAX.value;
export const HEADER_SIZE = limits.HEADER_SIZE.value;
export const UDP_PLAIN_SIZE_MAX = limits.UDP_PLAIN_SIZE_MAX.value;
export const UDP_SIZE_MAX = limits.UDP_SIZE_MAX.value;
export const TCP_SIZE_MAX = limits.TCP_SIZE_MAX.value;
export const RRSET_SIZE_MAX = limits.RRSET_SIZE_MAX.value;
export const PLACE_APEX = limits.PLACE_APEX.value;
export const PLACE_OWNER = limits.PLACE_OWNER.value;
export const PLACE_MAX = limits.PLACE_MAX.value;
export const ALIAS_SIZE_MAX = limits.ALIAS_SIZE_MAX.value;
export const OPT_SIZE_MAX = limits.OPT_SIZE_MAX.value;
export const COOKIE_AGE_MAX_SECS = limits.COOKIE_AGE_MAX_SECS.value;
export const COOKIE_AHEAD_MAX_SECS = limits.COOKIE_AHEAD_MAX_SECS.value;
export const COOKIE_RENEW_SECS = limits.COOKIE_RENEW_SECS.value;
export const PADDING_BLOCK_SIZE = limits.PADDING_BLOCK_SIZE.value;
export const ALIAS_DEPTH_MAX = limits.ALIAS_DEPTH_MAX.value;
export const ADDITIONAL_NAMES_MAX = limits.ADDITIONAL_NAMES_MAX.value;
export const HINTS_MAX = limits.HINTS_MAX.value;
export const PROBE_MAX = limits.PROBE_MAX.value;
export const SHARD_OWNERS_MAX = limits.SHARD_OWNERS_MAX.value;
export const DENIAL_ENTRIES_MEAN = limits.DENIAL_ENTRIES_MEAN.value;
export const DENIAL_KEY_SIZE_MAX = limits.DENIAL_KEY_SIZE_MAX.value;
export const DENIAL_GUESSES_MAX = limits.DENIAL_GUESSES_MAX.value;
export const DENIAL_SEARCH_STEPS_MAX = limits.DENIAL_SEARCH_STEPS_MAX.value;
export const DENIAL_PROOFS_MAX = limits.DENIAL_PROOFS_MAX.value;
export const NSEC3_ITERATIONS_MAX = limits.NSEC3_ITERATIONS_MAX.value;
export const NSEC3_SALT_SIZE_MAX = limits.NSEC3_SALT_SIZE_MAX.value;
export const NSEC3_HASH_SIZE = limits.NSEC3_HASH_SIZE.value;
export const RRSIG_FIELDS_SIZE = limits.RRSIG_FIELDS_SIZE.value;
export const VARIANT_KEYS_MAX = limits.VARIANT_KEYS_MAX.value;
export const INDEX_ZONES_MAX = limits.INDEX_ZONES_MAX.value;
export const ANSWERS_MAX = limits.ANSWERS_MAX.value;
export const ENDPOINT_RECORDS_MAX = limits.ENDPOINT_RECORDS_MAX.value;
export const ENDPOINT_RECORDS_SIZE_MAX = limits.ENDPOINT_RECORDS_SIZE_MAX.value;
export const SPREAD_MAX = limits.SPREAD_MAX.value;
export const PLAN_ENTRIES_MAX = limits.PLAN_ENTRIES_MAX.value;
export const SHARES_DEPTH_MAX = limits.SHARES_DEPTH_MAX.value;
export const PLAN_FAMILIES = limits.PLAN_FAMILIES.value;
export const GROUP_SCAN_MAX = limits.GROUP_SCAN_MAX.value;
export const GROUP_DRAWS_MAX = limits.GROUP_DRAWS_MAX.value;
export const GROUP_SLOT_BITS_MAX = limits.GROUP_SLOT_BITS_MAX.value;
export const WEIGHT_MAX = limits.WEIGHT_MAX.value;
export const RAMP_STEPS = limits.RAMP_STEPS.value;
export const PLAN_PART_ALL = limits.PLAN_PART_ALL.value;
export const TRIAL_BUCKETS = limits.TRIAL_BUCKETS.value;
export const TRIALS_MAX = limits.TRIALS_MAX.value;
export const CHOICES_MANY = limits.CHOICES_MANY.value;
export const PLAN_WITHHELD_SHIFT = limits.PLAN_WITHHELD_SHIFT.value;
export const PLAN_ROW_BITS = limits.PLAN_ROW_BITS.value;
export const PLAN_ROWS_MAX = limits.PLAN_ROWS_MAX.value;
export const PLAN_INDEX_BASE = limits.PLAN_INDEX_BASE.value;
export const POLICY_REGIONS_MAX = limits.POLICY_REGIONS_MAX.value;
export const REGIONS_MAX = limits.REGIONS_MAX.value;
export const ENDPOINTS_MAX = limits.ENDPOINTS_MAX.value;
export const MAP_SEARCH_STEPS_MAX = limits.MAP_SEARCH_STEPS_MAX.value;
export const WORKERS_MAX = limits.WORKERS_MAX.value;
export const TALLIES_MAX = limits.TALLIES_MAX.value;
export const TALLY_WORD_BITS = limits.TALLY_WORD_BITS.value;
export const ZONE_TALLIES_MAX = limits.ZONE_TALLIES_MAX.value;
export const EPOCH_MAX = limits.EPOCH_MAX.value;
export const TABLE_SIZE_MAX = limits.TABLE_SIZE_MAX.value;
export const CACHE_LINE_SIZE = limits.CACHE_LINE_SIZE.value;
export const SEGMENT_ALIGN = limits.SEGMENT_ALIGN.value;
export const BATCH_MAX = limits.BATCH_MAX.value;
export const COOKIE_SECRETS_MAX = limits.COOKIE_SECRETS_MAX.value;
export const COOKIE_SECRET_SIZE = limits.COOKIE_SECRET_SIZE.value;
export const IDENTITY_SIZE_MAX = limits.IDENTITY_SIZE_MAX.value;
export const ECS_V4_BITS_MAX = limits.ECS_V4_BITS_MAX.value;
export const ECS_V6_BITS_MAX = limits.ECS_V6_BITS_MAX.value;
export const FORWARD_OCTETS = limits.FORWARD_OCTETS.value;
export const FORWARD_SETS = limits.FORWARD_SETS.value;
export const FORWARD_WAYS = limits.FORWARD_WAYS.value;
export const LIMIT_SETS = limits.LIMIT_SETS.value;
export const LIMIT_WAYS = limits.LIMIT_WAYS.value;
export const LIMIT_LEVELS_MAX = limits.LIMIT_LEVELS_MAX.value;
export const LIMIT_WINDOW_MICROS_MAX = limits.LIMIT_WINDOW_MICROS_MAX.value;
export const LIMIT_ALLOW_MAX = limits.LIMIT_ALLOW_MAX.value;
export const LARGE_ANSWER_FACTOR = limits.LARGE_ANSWER_FACTOR.value;
export const UDP_HEADERS_SIZE = limits.UDP_HEADERS_SIZE.value;
export const LARGE_BUCKET_BITS = limits.LARGE_BUCKET_BITS.value;
export const LARGE_WINDOW_MICROS = limits.LARGE_WINDOW_MICROS.value;
export const ACCESS_ROWS_MAX = limits.ACCESS_ROWS_MAX.value;
export const REGULAR_FILTER_WORDS = limits.REGULAR_FILTER_WORDS.value;
export const SAMPLES_MAX = limits.SAMPLES_MAX.value;

/** Types of one owner: a node counts them in an octet (table.ts, rrsetCount). */
export const NODE_TYPES_MAX = 255;

/**
 * Largest RRset of an owner of `ownerSize` octets on the wire, such that it fits into one TCP message:
 *
 *   65,535 − 12 header − (owner + 4) question − 73 of a usual OPT
 *
 * After an alias or from a wildcard, the question is another name, so the RRset may not fit. That
 * answer is truncated, as other servers do. The zone is not refused.
 */
export function rrsetSizeMax(ownerSize: number): number {
  // RRSET_SIZE_MAX is for the root, whose name has 1 octet.
  return RRSET_SIZE_MAX + 1 - ownerSize;
}

/**
 * The octets that answers keep of a larger RRset. It is incomplete anyway, so it leaves room for
 * every option.
 */
export function cutRRsetSize(ownerSize: number): number {
  return TCP_SIZE_MAX - HEADER_SIZE - (ownerSize + 4) - OPT_SIZE_MAX;
}
