// SPDX-License-Identifier: Apache-2.0
/**
 * The binary layout of the table, the shared memory from which the kernels answer. It consists of
 * segments. Each is written once, verified once, and then trusted. A ref is an octet offset.
 *
 *   root ─► Directory ─► IndexShard ─► Zone ─► ZoneShard: slots ─► Node ─► RRset
 *               │                        ├─► Denial: owners or hashes in order (signed zones)
 *               │                        └─► Zone: the unsigned source, if Azimuth has signed it
 *               ├─► Map       client prefix → region, ECS scope
 *               └─► Steering  policies, endpoints, POPs and their names
 *
 * Why shards: a change of one name replaces one shard, its zone header, one index shard and the
 * directory. That is some tens of kilobytes, however large the zone is. Segments are copied along
 * that path, and never changed in place.
 *
 * Invariants
 *   T1  A ref is relative to its segment, so that the digest does not depend on the segment's
 *       position. The fields called *absolute* are the only exceptions. They are in Directory,
 *       IndexShard and Zone, and their digests cover the children's digests instead.
 *   T2  The number of slots of a shard is a power of two. They are in robin-hood order, and no
 *       search reads more than `probeMax` ≤ PROBE_MAX of them.
 *   T3  Empty non-terminals are nodes, so if a name exists, all its ancestors in the zone do
 *       (RFC 8020).
 *   T4  An RRset is stored as a template: whole RRs in wire form, ready to copy, whose owner is a
 *       pointer to the question's name (0xC00C). A name in RDATA that ends like the apex, the owner
 *       or an earlier name is shortened, and ends in a pointer. The fix-ups list the offsets of
 *       those pointers. Only they (and the owner, if it is not the question's name) are patched in
 *       the answer.
 *   T5  Signatures are not an RRset of their node. Those of an RRset are a second RRset right
 *       behind it, so that a query without DO never reads them
 *       (docs/internals/decisions/0010-signed-zones.md).
 *   T6  An RRset with hints (RRSET_FLAG_HINTS) has, in some RDATA, the parameter ipv4hint or
 *       ipv6hint with an empty value. The kernel fills in the target's addresses, or leaves the
 *       parameter out (docs/internals/decisions/0012-steered-hints.md). Such an RRset has no
 *       signatures behind it, but may have variants (T10).
 *   T7  Denial segments hold keys that ascend by octets, from one segment to the next; none is empty.
 *   T8  An endpoint's records of other types are stored as a Node without an owner. It follows the
 *       endpoint's CNAME target, aligned to 4. Their names are uncompressed, since they are written
 *       into answers for any owner, and in canonical form, as they are signed. Their TTL is that of
 *       the plan.
 *   T9  If an RRset is larger than a message, its template has the records that fit. The others are
 *       between the slots and the first node of the shard (src/serving/table/overflow.ts).
 *   T10 An RRset that depends on the client has variants: the RRsets that it can give, each signed
 *       in advance. Their signatures are a block of Variants behind the RRsets of the node. To find
 *       it, such a node has a list after its owner, aligned to 4: one u32 for each RRsetRef, the
 *       offset of its block from the node, or 0. So a query without DO reads none of it
 *       (docs/internals/decisions/0031-variants-in-the-shard.md).
 *   T11 The header of a private zone has an Access at the next multiple of 4 behind its apex.
 */
import { bytes, ref, struct, u8, u16, u32 } from "./schema.ts";

/** First field of a segment: what it is. Values are arbitrary but distinct, so that zeros are refused. */
export const segmentKinds = {
  DIRECTORY: 0x415a0001,
  INDEX_SHARD: 0x415a0002,
  ZONE: 0x415a0003,
  ZONE_SHARD: 0x415a0004,
  MAP: 0x415a0005,
  STEERING: 0x415a0006,
  DENIAL: 0x415a0007,
} as const;

export const segment = struct({
  name: "Segment",
  doc: "Begins every segment.",
  fields: [
    u32("kind", "One of segmentKinds."),
    u32("length", "Octets of the whole segment, a multiple of 4."),
    bytes(
      "digest",
      16,
      "First 16 octets of SHA-256 over the canonical content, see src/serving/table/digest.ts.",
    ),
  ],
});

export const directory = struct({
  name: "Directory",
  doc: "The root: everything compiled, at one revision. Follows a Segment.",
  fields: [
    u32("fingerprint", "Hash of this schema: a reader of another layout refuses the table."),
    u32("revisionLow", "Revision, low 32 bits."),
    u32("revisionHigh", "Revision, high 32 bits."),
    u32("zoneCount", "Zones served."),
    u32("apexDepths0", "Bit n: some apex has n labels; labels 0..31."),
    u32("apexDepths1", "The same for 32..63."),
    u32("apexDepths2", "The same for 64..95."),
    u32("apexDepths3", "The same for 96..127."),
    u32("indexBits", "log2 of the number of index shards."),
    ref("indexShards", "List of 2^indexBits absolute refs of IndexShards."),
    u32("mapCount", "Maps."),
    ref("maps", "List of mapCount absolute refs of Maps, sorted by id."),
    ref("steering", "Absolute ref of Steering; null without policies."),
    u32("policyCount", "Policies."),
    /**
     * The plan of a policy for a region is at its first row plus the region. A value from
     * PLAN_INDEX_BASE on points instead to an index in plan memory, with a row number for each
     * region.
     */
    ref(
      "planRows",
      "List of policyCount first rows in plan memory, or indices (PLAN_INDEX_BASE); process-local, outside the digest.",
    ),
  ],
});

export const indexShard = struct({
  name: "IndexShard",
  doc: "Some of the zones, by the hash of their apex. Follows a Segment; slots follow.",
  fields: [
    u32("slotCount", "Power of two."),
    u32(
      "probeMax",
      "Slots that the longest search looks at: greatest distance + 1; 0 if there are none.",
    ),
  ],
});

export const slot = struct({
  name: "Slot",
  doc: "One place of a hash. Empty if `target` is null.",
  fields: [
    u32("hash", "Name hash of the apex or owner (src/base/common/hash.ts), unmixed."),
    ref("target", "Zone (absolute) in an IndexShard; Node in a ZoneShard."),
  ],
});

export const zoneFlags = {
  /** Configured, but without data: SERVFAIL. It has one empty shard and no SOA. */
  EXPIRED: 1,
  /** The SOA is signed: its signatures follow `negativeSoa` (T5). */
  SIGNED: 2,
  /** Absence is proved by NSEC: `denials` has the owners. */
  NSEC: 4,
  /** Absence is proved by NSEC3: `denials` has the hashes and the records. */
  NSEC3: 8,
  /** Some RRset has hints (T6): its answer may change without a change of its shard. */
  HINTS: 16,
  /** Azimuth has signed it: a Signing follows the Zone. */
  SOURCE: 32,
} as const;

/**
 * Flags that are not part of the layout's fingerprint, so that saved tables without them still
 * open.
 */
export const addedZoneFlags = {
  /** Only the clients of its Access may query it (T11). */
  PRIVATE: 64,
} as const;

export const access = struct({
  name: "Access",
  doc: "The clients that may query a private zone without a key. `count` AccessRows follow.",
  fields: [
    u32("count", "At most ACCESS_ROWS_MAX. With none, only signed queries can be answered."),
  ],
});

export const accessRow = struct({
  name: "AccessRow",
  doc: "A network whose clients may query a private zone.",
  fields: [
    bytes("address", 16, "Its first octets; the first 4 if IPv4."),
    u8("family", "4 or 6; 0 for any address."),
    u8("bits", "Length of the prefix."),
    u8("needsTls", "1: only over TLS and HTTPS."),
    bytes("spare", 1, "Fills the word."),
  ],
});

export const zone = struct({
  name: "Zone",
  doc: "Header of one zone. Follows a Segment.",
  fields: [
    u32("serial", "SOA serial."),
    u32("ownerCount", "Nodes, empty non-terminals included."),
    u16("shardBits", "log2 of the number of shards, a function of ownerCount alone."),
    u16(
      "tally",
      "Which of the ZONE_TALLIES_MAX counters its answers go to; process-local, outside the digest. 0 is that of all zones without one.",
    ),
    ref("shards", "List of 2^shardBits absolute refs of ZoneShards."),
    ref(
      "negativeSoa",
      "RRset of the SOA with TTL min(TTL, MINIMUM) (RFC 2308 §3); null if EXPIRED.",
    ),
    u32("policyCount", "Steering policies that this zone uses."),
    ref("policies", "List of policyCount indices into Steering.policies, u32 each."),
    u8("apexSize", "Octets of the apex on the wire, root label included."),
    u8("apexLabels", "Labels of the apex."),
    u16("flags", "zoneFlags."),
    ref("apex", "Apex, uncompressed, lower case."),
    u32("denialCount", "Denial segments; 0 without NSEC and NSEC3."),
    ref("denials", "List of denialCount absolute refs of Denials, by their keys."),
    u16("nsec3Iterations", "Additional iterations of the hash (RFC 5155 §3.1.3)."),
    u16("nsec3SaltSize", "Octets of the salt."),
    ref("nsec3Salt", "Salt; null without."),
  ],
});

export const signing = struct({
  name: "Signing",
  doc: "What a zone was signed from, and how. No kernel reads it. Follows a Zone with the flag SOURCE; factsSize octets of JSON follow (src/serving/table/signed-facts.ts).",
  fields: [
    ref("source", "Absolute ref of the unsigned Zone, which no index names."),
    u32("factsSize", "Octets of the facts."),
  ],
});

export const zoneShard = struct({
  name: "ZoneShard",
  doc: "Some of a zone's owners, by the top bits of their mixed name hash. Follows a Segment; slots follow.",
  fields: [
    u32("slotCount", "Power of two."),
    u32(
      "probeMax",
      "Slots that the longest search looks at: greatest distance + 1; 0 if there are none.",
    ),
    u32("nodeCount", "Nodes in this shard."),
  ],
});

export const nodeFlags = {
  /** The zone's apex. */
  APEX: 1,
  /** NS below the apex: a delegation. */
  CUT: 2,
  /** Has a child `*`, a wildcard for the names below it that do not exist. */
  WILDCARD_CHILD: 4,
  /** Is below a cut or a DNAME, so it is never an answer, at most glue. */
  OCCLUDED: 8,
  /** Owns a CNAME (static or steered). */
  ALIAS: 16,
  /** Owns a DNAME. */
  DNAME: 32,
} as const;

export const node = struct({
  name: "Node",
  doc: "One owner. rrsetCount RRsetRefs follow, then the owner's octets relative to the apex (labels only).",
  fields: [
    u16("flags", "nodeFlags."),
    u8("rrsetCount", "RRsets; zero makes an empty non-terminal."),
    u8("ownerSize", "Octets of the labels in front of the apex."),
  ],
});

export const rrsetFlags = {
  /** `data` is an index into Zone.policies and not a ref. */
  STEERED: 1,
  /** RDATA holds names whose addresses belong into the additional section. */
  ADDITIONAL: 2,
  /** An RRset of the RRSIGs that cover this one follows it (T5). */
  SIGNED: 4,
  /** SVCB or HTTPS with hints that are filled in for each answer (T6). */
  HINTS: 8,
  /** With STEERED or HINTS: a block has the signatures of every variant of the RRset (T10). */
  VARIANTS: 16,
} as const;

export const rrsetRef = struct({
  name: "RRsetRef",
  doc: "One RRset of a node; sorted by type.",
  fields: [
    u16("type", "RR type."),
    u16("flags", "rrsetFlags."),
    u32("data", "Ref of an RRset; or, if STEERED, an index into Zone.policies."),
  ],
});

export const rrset = struct({
  name: "RRset",
  doc: "Ready to copy. `length` octets of RRs follow, padded to 2; then fixupCount u16 offsets of pointers in them, counted from the first RR; padded to 4.",
  fields: [
    u16("count", "RRs, sorted by canonical RDATA."),
    u16("length", "Octets of all RRs."),
    u16("fixupCount", "Pointers inside RDATA."),
    u16(
      "targetAt",
      "Offset of the (first) name in an RDATA that is followed: CNAME, NS, MX, SRV, SVCB.",
    ),
  ],
});

/**
 * A perfect hash table from the records of a variant to its signatures. The records have a hash of
 * two words. `high & bucketMask` selects a bucket, which has one word, its "pilot". A hash of
 * `low ^ pilot` then selects the entry. The builder chooses the pilots so that no two variants
 * share an entry.
 */
export const variants = struct({
  name: "Variants",
  doc: "The signatures of all RRsets that one name can give for one type. keyCount VariantKeys follow, then bucketMask + 1 u32 pilots, then count VariantEntries (src/serving/table/variant-key.ts).",
  fields: [
    u32("length", "Octets of the whole block, a multiple of 4."),
    u32("count", "Variants; there may be none."),
    u32("seed", "Of the hash of records."),
    u32("bucketMask", "Pilots, a power of two, less one."),
    /**
     * Three things in a row stand there: the hash (zeros for NSEC), the record, and its signatures.
     */
    ref(
      "nodata",
      "From the start of the block: the hash in the owner of an NSEC3, or zeros; the RRset of the name's NSEC or NSEC3 without this type; its signatures. Null for hints.",
    ),
    ref(
      "flattened",
      "From the start of the block: the RRset that transfers have instead, with its signatures, up to the end (src/serving/table/flattened.ts). Null if there is none.",
    ),
    u16("stride", "Octets of a VariantEntry with its signatures."),
    u16("keyCount", "Keys that sign each variant."),
  ],
});

export const variantKey = struct({
  name: "VariantKey",
  doc: "What all RRSIGs of one key in a block have in common. The signer's name is the apex.",
  fields: [
    bytes("fields", 18, "RDATA in front of the signer's name (RFC 4034 §3.1)."),
    u16("signatureSize", "Octets of a signature; 0 in a block without variants."),
  ],
});

export const variantEntry = struct({
  name: "VariantEntry",
  doc: "One RRset, known by the hash of its records. The signature of each key follows; padded to 4.",
  fields: [u32("high", "Chooses the bucket."), u32("low", "With the pilot, chooses the entry.")],
});

export const denial = struct({
  name: "Denial",
  doc: "Some of what proves absence in a zone, in order. Follows a Segment; entryCount DenialEntries follow, then keys and RRsets.",
  fields: [u32("entryCount", "Entries, at least one.")],
});

export const denialEntry = struct({
  name: "DenialEntry",
  doc: "One NSEC or NSEC3. The key of an NSEC is its owner, made so that octets compare in canonical order (src/serving/table/denial-key.ts); that of an NSEC3 is the hash in its owner.",
  fields: [
    u16("keySize", "Octets of the key."),
    u16("flags", "rrsetFlags of `data`: SIGNED or nothing."),
    u32("prefix", "First 4 octets of the key as a big-endian number, zeros behind a shorter key."),
    ref("key", "Octets of the key."),
    ref("data", "RRset of the NSEC3; null for an NSEC, which stands at the owner's node."),
  ],
});

/**
 * A bucket is all addresses with the same first 16 bits. A large IPv6 bucket may be divided into
 * slices, whose index is optional (src/serving/table/map-slices.ts). A leaf is the word that a
 * lookup returns (`leafLayers`).
 */
export const map = struct({
  name: "Map",
  doc: "Client address to region: a partition of both address spaces into aligned networks. Follows a Segment, and is followed by the index of IPv6 slices unless v4Buckets begins there.",
  fields: [
    u32("v4Count", "Networks of the IPv4 space."),
    ref("v4Buckets", "65,537 u32: how many networks start below address b << 16."),
    ref("v4Keys", "v4Count u16: low half of each network's first address. Padded to 4."),
    ref("v4Leaves", "v4Count u32 leaves."),
    u32("v6Count", "Networks of the IPv6 space; none is longer than /64."),
    ref("v6Buckets", "65,537 u32: how many networks start below bucket b of the top 16 bits."),
    ref("v6High", "v6Count u32: bits 0..31 of each network's first address."),
    ref("v6Low", "v6Count u32: bits 32..63."),
    ref("v6Leaves", "v6Count u32 leaves."),
    u32("regionCount", "Regions."),
    ref("regions", "regionCount RegionRows."),
    ref("name", "Id of the map, a Text."),
  ],
});

/**
 * The kind of data that placed a network in its region. A leaf word is region | prefix length << 16
 * | layer << 24.
 */
export const leafLayers = {
  DEFAULT: 0,
  CONTINENT: 1,
  COUNTRY: 2,
  SUBDIVISION: 3,
  CITY: 4,
  ASN: 5,
  NETWORK: 6,
  PRIVATE: 7,
  /** Resolvers that a list places where their users are. */
  RESOLVERS: 8,
} as const;

export const regionRow = struct({
  name: "RegionRow",
  doc: "Clients that one map does not tell apart.",
  fields: [
    ref("name", "Text, such as EU/DE/BE."),
    u32("latitude", "Degrees × 10^6, signed; 0x7fffffff if unknown."),
    u32("longitude", "Degrees × 10^6, signed; 0x7fffffff if unknown."),
  ],
});

export const steering = struct({
  name: "Steering",
  doc: "Policies and what their plans point at. Follows a Segment.",
  fields: [
    u32("policyCount", "Policies, sorted by id."),
    ref("policies", "policyCount Policies."),
    u32("endpointCount", "Endpoints, sorted by id."),
    ref("endpoints", "endpointCount Endpoints."),
    u32("popCount", "POPs, sorted by id."),
    ref("pops", "popCount Pops."),
  ],
});

export const policyFlags = {
  /** Location comes from the resolver's address even if the query carries a client subnet. */
  IGNORE_ECS: 1,
  /**
   * Without a client subnet, the last row of its plans applies, which is for the site of this
   * server.
   */
  SITE: 2,
  /** In zones that Azimuth signs, the endpoints of an A answer are of one bundle (src/steering/rules/bundles.ts). */
  BUNDLED_V4: 4,
  BUNDLED_V6: 8,
  /** The same for all other types but CNAME. */
  BUNDLED_OTHER: 16,
} as const;

/**
 * Flags that are not part of the layout's fingerprint. A table without them is unchanged, and older
 * verifiers refuse one that has them.
 */
export const addedPolicyFlags = {
  /**
   * The policy belongs to an ALIAS. The word in front of the Text of its name is the hash of the
   * target, which the picker NAME uses.
   */
  TARGET_HASH: 32,
} as const;

/** Only what never changes with health or load. The decisions are in plan memory (plan.ts). */
export const policy = struct({
  name: "Policy",
  doc: "A steering policy as the kernel needs it; all thought is in its plans.",
  fields: [
    ref("name", "Text."),
    u16("map", "Index into Directory.maps."),
    u16("flags", "policyFlags."),
    u32("hashSeed", "Digest of the policy's id: clients spread differently for each policy."),
    u32("regionCount", "Rows of its plans: the regions of its map, and one more with SITE."),
    u8("stickyV4Bits", "Rendezvous key of an IPv4 client is cut to this length."),
    u8("stickyV6Bits", "The same for IPv6."),
    u16("negativeTtlSecs", "Largest TTL of the SOA in a negative answer for a steered name."),
  ],
});

/** The first three are also the kinds of answers that plans distinguish. */
export const endpointFlags = {
  V4: 1,
  V6: 2,
  /** It has data other than an address: a CNAME target, records, or both. */
  OTHER: 4,
  /** A Node with its records follows `target` (T8). */
  RECORDS: 8,
} as const;

export const endpoint = struct({
  name: "Endpoint",
  doc: "What an answer may carry: an address of each family, a CNAME target, records of other types.",
  fields: [
    ref("name", "Text: pool/endpoint."),
    u16("pop", "Index into Steering.pops."),
    u16("flags", "endpointFlags."),
    bytes("v4", 4, "IPv4 address as on the wire."),
    bytes("v6", 16, "IPv6 address as on the wire."),
    ref("target", "CNAME target, uncompressed wire form; null without OTHER."),
    u16("targetSize", "Octets of the target; 0 without one."),
    u16("weight", "Configured weight, for explanations."),
    u32(
      "hashSeed",
      "Digest of the endpoint's id: its voice in rendezvous picking, equal on every server.",
    ),
  ],
});

export const pop = struct({
  name: "Pop",
  doc: "A place that serves.",
  fields: [
    ref("name", "Text."),
    u32("latitude", "Degrees × 10^6, signed."),
    u32("longitude", "Degrees × 10^6, signed."),
  ],
});

export const text = struct({
  name: "Text",
  doc: "UTF-8 for people. `length` octets follow, padded to 4.",
  fields: [u32("length", "Octets.")],
});

export const tableStructs = [
  segment,
  directory,
  indexShard,
  slot,
  zone,
  signing,
  zoneShard,
  node,
  rrsetRef,
  rrset,
  variants,
  variantKey,
  variantEntry,
  denial,
  denialEntry,
  map,
  regionRow,
  steering,
  policy,
  endpoint,
  pop,
  text,
] as const;

/** Outside the fingerprint: only segments with an added flag have them. */
export const addedTableStructs = [access, accessRow] as const;
