// SPDX-License-Identifier: Apache-2.0
/**
 * Defines and allocates the state of one kernel, the code that answers queries. `Kernel` (`k` in
 * the other files) has views of the shared memory, and scratch records that every query reuses. A
 * "ref" is an octet offset into the table, and a "pos" is an offset into the DNS message.
 *
 * Why one flat record of typed arrays: the hot path allocates nothing, and the optimiser turns
 * accesses to a record of constant shape into plain loads and stores.
 *
 * Invariants
 *   K1  A kernel belongs to one thread. Of the memories that it shares with others it writes only its
 *       own counter block, the buckets of the rate limiter, and the marks of used cache entries.
 *   K2  `root` changes only between batches (observeRoot), so a query sees one table.
 *
 * Twin: native/src/kernel/kernel.hh.
 */

import {
  ADDITIONAL_NAMES_MAX,
  ALIAS_DEPTH_MAX,
  ANSWERS_MAX,
  DENIAL_KEY_SIZE_MAX,
  DENIAL_PROOFS_MAX,
  GROUP_SCAN_MAX,
  HINTS_MAX,
  LABEL_SIZE_MAX,
  LABELS_MAX,
  NAME_SIZE_MAX,
  NSEC3_HASH_SIZE,
  NSEC3_SALT_SIZE_MAX,
  PLAN_ENTRIES_MAX,
} from "../../base/layout/limits.ts";
import type { EntryKey } from "../table/cache-entries.ts";
import type { TableViews } from "../table/reader.ts";
import { createLimiter, LIMIT_MEMORY_WORDS, type Limiter } from "./limit.ts";
import { createSettings, type Settings } from "./settings.ts";

/** The most members that the small groups of one plan can have together. */
const MEMBERS_MAX = PLAN_ENTRIES_MAX * GROUP_SCAN_MAX;

/** A parsed name: its lower-case octets, the offset of each label, and the hash of every suffix. */
export interface NameScratch {
  /** Uncompressed wire form, lower case. */
  readonly octets: Uint8Array;
  /** Octets in use, root label included. */
  size: number;
  /** Labels, root not counted. */
  labelCount: number;
  /** Offset in `octets` of label i; [labelCount] is the root label. */
  readonly labelAt: Uint8Array;
  /** Offset in the message of label i, where a compression pointer may lead. */
  readonly labelPos: Uint16Array;
  /** Hash of the suffix that begins with label i; [labelCount] is NAME_HASH_ROOT. */
  readonly hash: Int32Array;
}

export function createName(): NameScratch {
  return {
    octets: new Uint8Array(NAME_SIZE_MAX + 1),
    size: 0,
    labelCount: 0,
    labelAt: new Uint8Array(LABELS_MAX + 1),
    labelPos: new Uint16Array(LABELS_MAX + 1),
    hash: new Int32Array(LABELS_MAX + 1),
  };
}

/** The parsed request. Offsets count from the start of the message. */
export interface Question {
  type: number;
  class: number;
  /** Offset after the question, or 12 if there is no question that the answer can repeat. */
  end: number;
  /** 1 if an OPT record was found. */
  edns: number;
  version: number;
  /** Offered UDP payload size, at least 512. */
  payloadSize: number;
  /** 0x8000 if DO is set. */
  dnssecOk: number;
  /** 0 without a client subnet option, else its family: 1 or 2. */
  ecsFamily: number;
  /** Source prefix length of the client subnet. */
  ecsSource: number;
  readonly ecsAddress: Uint8Array;
  /** The options that the request has: HAS_ and BAD_ bits of options.ts. */
  options: number;
  /** Octets of the cookie option: 0 without, 8, or 16 to 40. */
  cookieSize: number;
  readonly cookie: Uint8Array;
}

/** The content of the answer's OPT record, beside the client subnet. */
export interface Opt {
  /** 1 if a cookie is written. */
  cookie: number;
  /** Client cookie, then server cookie, as they go on the wire. */
  readonly cookieOut: Uint8Array;
  /** The input of the cookie's hash, as octets and as words. */
  readonly hashed: Uint8Array;
  readonly hashedWords: Int32Array;
  /** The hash, its low half first. */
  readonly sip: Int32Array;
  /** Info code of an extended error; 0 for none. */
  error: number;
  /** Header of the zone that encloses the question's name; 0 if none of ours does. */
  zone: number;
  /** The number of labels of that zone's apex. */
  zoneLabels: number;
  /**
   * 1 if the name is at or below the agent domain, which receives error reports (RFC 9567), or if
   * there is no such domain.
   */
  belowAgent: number;
  /** 1 for TCP and TLS, where the keepalive option applies. */
  stream: number;
  /** 1 for TLS and HTTPS, where padding hides the size of the answer. */
  encrypted: number;
}

/** The result of `lookup`. Refs are absolute octet offsets into the table. */
export interface Found {
  zone: number;
  apexSize: number;
  apexLabels: number;
  /** The node that answers, or the closest encloser if there is none. */
  node: number;
  /**
   * The shard (a part of the zone's names) of the node that was found last. The refs of its RRsets
   * are relative to the shard.
   */
  shard: number;
  /**
   * Index of the label of the name where `node`'s name begins; 0 is the whole name. For a wildcard,
   * that of its parent.
   */
  label: number;
  /** 1 if `node` is a wildcard from which the answer is synthesized. */
  synthesized: number;
  /** The ref of the node's entry (RRsetRef) for the type that answers; 0 without. */
  rrset: number;
}

/** Scratch memory for a DNSSEC proof of non-existence (denial.ts). */
export interface Proof {
  /** Not 0 if the zone proves with NSEC3. */
  hashed: number;
  /** The zone of the proof, and the shard of the node found last; the rest is not used. */
  readonly found: Found;
  /** The search key of an NSEC owner, the NSEC3 hash of a name, and the input of that hash. */
  readonly key: Uint8Array;
  readonly hash: Uint8Array;
  readonly input: Uint8Array;
  /** A label that is being encoded or decoded. */
  readonly label: Uint8Array;
  readonly owner: NameScratch;
  /** The search result: absolute refs of segment and entry, and 1 if the entry matches exactly. */
  segment: number;
  entry: number;
  exact: number;
  /** Label of the closest encloser that has an NSEC3. */
  closest: number;
  /**
   * The number of wildcard expansions still to be proved. The three arrays have, for each, the
   * message offset of the name, the label of its closest encloser, and its zone.
   */
  wildcards: number;
  readonly wildcardPos: Uint16Array;
  readonly wildcardLabel: Uint8Array;
  readonly wildcardZone: Int32Array;
  /** The RRsets already written, as absolute refs, so that none is repeated. */
  count: number;
  readonly written: Int32Array;
  /**
   * For a steered name that has nothing for this client: the ref of its NSEC or NSEC3 without the
   * queried type (denial.ts DE4). Otherwise 0.
   */
  nodata: number;
  /** If `nodata` is set: the largest TTL of any proof, in seconds. */
  nodataTtl: number;
}

function createProof(): Proof {
  return {
    hashed: 0,
    found: createFound(),
    key: new Uint8Array(DENIAL_KEY_SIZE_MAX),
    hash: new Uint8Array(NSEC3_HASH_SIZE),
    input: new Uint8Array(2 + NAME_SIZE_MAX + NSEC3_SALT_SIZE_MAX),
    label: new Uint8Array(LABEL_SIZE_MAX + 1),
    owner: createName(),
    segment: 0,
    entry: 0,
    exact: 0,
    closest: 0,
    wildcards: 0,
    wildcardPos: new Uint16Array(ALIAS_DEPTH_MAX),
    wildcardLabel: new Uint8Array(ALIAS_DEPTH_MAX),
    wildcardZone: new Int32Array(ALIAS_DEPTH_MAX),
    count: 0,
    written: new Int32Array(DENIAL_PROOFS_MAX),
    nodata: 0,
    nodataTtl: 0,
  };
}

export function createFound(): Found {
  return {
    zone: 0,
    apexSize: 0,
    apexLabels: 0,
    node: 0,
    shard: 0,
    label: 0,
    synthesized: 0,
    rrset: 0,
  };
}

/** The result of `pick` (pick.ts). */
export interface Picked {
  /** Index of the policy that answers: the name's own, or its successor in a staged change. */
  policy: number;
  region: number;
  /** The client's entry in the map: layer, prefix length and region (locate.ts). */
  leaf: number;
  /** The number of the plan row for this policy and region. */
  row: number;
  /** Offset of the plan row in plan memory, in words. */
  planAt: number;
  /**
   * The policy that owns the row: `policy`, or a branch, to which `policy` gives a share of its
   * clients.
   */
  branch: number;
  /** 1 if the client is sent to another POP as a trial. For explanations. */
  isTrial: number;
  /** The queried kind of data: 0 IPv4, 1 IPv6, 2 any other type. */
  kind: number;
  /** The number of groups in `Kernel.groups`. */
  groups: number;
  /** The number of endpoints that there were to choose from, or CHOICES_MANY. */
  choices: number;
  /** ECS scope of this decision. */
  scope: number;
  /** The step that last set the scope: one of `scopeCauses`. For explanations. */
  scopeCause: number;
  /** 1 if other clients may get records of this kind, so that a denial must keep its ECS scope. */
  isWithheld: number;
  /** The TTL, byte-swapped, so that storing the word gives the octets on the wire. */
  ttl: number;
  /** The number of entries of `endpoints` in use. */
  count: number;
  /** Absolute refs of the endpoints, in the order of the answer. */
  readonly endpoints: Int32Array;
  /**
   * 1 if all endpoints must be of one bundle, a set whose combinations are signed in advance
   * (choose.ts R5).
   */
  bundled: number;
  /** The member that was taken last, as an offset in plan memory, in words. */
  member: number;
  /** 1 if no endpoint works, so that the policy's rule for that case gave the answer. */
  allDown: number;
}

/** Scratch memory for filling in the address hints of SVCB and HTTPS records (hints.ts). */
export interface Hints {
  /** 1 while hints are being filled in. */
  active: number;
  /**
   * The shard of the SVCB or HTTPS RRset, kept because the lookup of a target overwrites
   * `found.shard`.
   */
  home: number;
  /**
   * The node of the current record's target, and its shard. `node` is 0 if the zone has no such
   * name, and −1 before the lookup.
   */
  node: number;
  shard: number;
  /** The number of hints looked up, and of picks made. */
  looked: number;
  picks: number;
  /** Hash of the target's name. */
  name: number;
  /** Plan rows whose `wrr` cursor has already advanced for this answer. */
  rowCount: number;
  readonly rows: Int32Array;
  /** 1 if an all-down rule was applied. */
  allDown: number;
  /** ECS scope of all picks. */
  scope: number;
  /** TTL of the RRset, as a signed word. */
  ttl: number;
  /**
   * For an RRset that is signed in advance (hints.ts H4): the first steered target, and the one
   * endpoint that its hints may name; 0 until known.
   */
  steeredNode: number;
  endpoint: number;
  /**
   * One bit for each address family. It is set in `asked` once endpoints were picked for that
   * family, and in `given` if `endpoint` was among them.
   */
  asked: number;
  given: number;
}

function createHints(): Hints {
  return {
    active: 0,
    home: 0,
    node: 0,
    shard: 0,
    looked: 0,
    picks: 0,
    name: 0,
    rowCount: 0,
    rows: new Int32Array(HINTS_MAX),
    allDown: 0,
    scope: 0,
    ttl: 0,
    steeredNode: 0,
    endpoint: 0,
    asked: 0,
    given: 0,
  };
}

/**
 * The points of a request at which `Kernel.mark` is called, so that a sampled request can be timed.
 */
export const STAGE_FOUND = 0;
export const STAGE_PICKED = 1;
export const STAGES = 2;

/** The client's address as it is looked up in a map (locate.ts). */
export interface Client {
  /** 4 or 6: the family that is looked up, after embedded IPv4 was taken out. */
  family: number;
  /** IPv4 address, or bits 0..31 of IPv6. Signed. */
  high: number;
  /** Bits 32..63 of IPv6; 0 for IPv4. Signed. */
  low: number;
  /** Added to a leaf's prefix length to give the scope in the client's own family. */
  scopeBase: number;
}

/**
 * The subject of an answer for the rate limiter (throttle.ts): its class, and the hashes of its
 * name and its zone's apex.
 */
export interface About {
  kind: number;
  name: number;
  apex: number;
}

export interface Kernel {
  readonly table: TableViews;
  /** Plan memory: the current steering decisions, and the groups of endpoints that they name. */
  readonly plans: Int32Array;
  /** This worker's counter block. */
  readonly counters: Float64Array;
  /** Steps of picker `wrr`, one per plan row; private to this kernel. */
  readonly cursors: Uint32Array;
  /** This kernel's copy of the server's settings. */
  readonly settings: Settings;
  readonly limiter: Limiter;
  /** The cache of forwarded zones, and the key to look up in it, which refers to `name`. */
  readonly forwarded: TableViews | null;
  readonly cacheKey: EntryKey;
  /** Number of this worker, for the identity in answers. */
  readonly worker: number;
  /** Largest UDP answer, octets. */
  udpSizeMax: number;
  /** Absolute ref of the Directory; 0 refuses everything. */
  root: number;
  readonly question: Question;
  readonly name: NameScratch;
  /** A second name, such as the target of an NS or MX record. */
  readonly target: NameScratch;
  readonly found: Found;
  readonly proof: Proof;
  readonly picked: Picked;
  readonly hints: Hints;
  /** Hash of the RRset whose signatures are looked up (variants.ts): high word, low word. */
  readonly variantHash: Int32Array;
  /** Called with each pick for a hint, its type and outcome; for explanations only, else null. */
  trace: ((type: number, outcome: number) => void) | null;
  /**
   * Whether a server would sign the zone of a name. Set only in a dry run, which tries a
   * configuration on an unsigned table; else null.
   */
  isToBeSigned: ((name: Uint8Array) => boolean) | null;
  /**
   * Takes the ref of a private zone, and returns true to admit a client that the table does not
   * list. Null in threads that answer.
   */
  admitsToZone: ((zone: number) => boolean) | null;
  /** Set when a query reaches a private zone. Only its reader clears it. */
  hasCheckedAccess: boolean;
  /** Called when the first lookup or choice of a request is done; for samples only, else null. */
  mark: ((stage: number) => void) | null;
  readonly client: Client;
  readonly opt: Opt;
  /** Nodes and name hashes of the aliases followed so far, by depth. */
  readonly visitedNodes: Int32Array;
  readonly visitedHashes: Int32Array;
  /** Message offset of the DNAME at each depth. Unused for a CNAME. */
  readonly visitedAt: Int32Array;
  readonly about: About;
  /** Nodes whose addresses are already in the additional section. */
  readonly additional: Int32Array;
  /** Entries of the plan that serve the family asked for. */
  readonly groups: Int32Array;
  /**
   * Scratch memory of the pickers: the candidates, as word offsets in plan memory, with their costs
   * and weights.
   */
  readonly members: Int32Array;
  readonly cost: Float64Array;
  readonly weight: Int32Array;
  /** The answer that is being written. */
  readonly out: Writer;
}

/** The answer while it is written, in place of the request. */
export interface Writer {
  packet: Uint8Array;
  /** Offset of the message in `packet`. */
  start: number;
  /** Write position, counted from `start`. */
  at: number;
  /** Octets that the answer may have, OPT included. */
  limit: number;
  /** Octets to keep free for OPT. */
  reserve: number;
  answers: number;
  authorities: number;
  additionals: number;
  /** 1 sets TC. */
  truncated: number;
  rcode: number;
  aa: number;
}

/** The memory that one kernel uses. The caller checks the sizes. */
export interface KernelMemory {
  readonly table: TableViews;
  readonly plans: Int32Array;
  readonly counters: Float64Array;
  /** The words of a Settings, which the control thread writes. */
  readonly settings: Int32Array;
  /**
   * The buckets of the rate limiter: LIMIT_MEMORY_WORDS words, shared by all kernels. If absent,
   * the kernel has buckets of its own.
   */
  readonly limits?: Int32Array;
  /** The cache of forwarded zones. If absent, all their queries take the slow path. */
  readonly forwarded?: TableViews;
  /** The number of rows of plan memory. Each gets a round-robin cursor. */
  readonly planRows: number;
}

export interface KernelOptions {
  /** Largest UDP answer, octets. */
  readonly udpSizeMax: number;
  /** Number of the worker, which an identity may include; 0 unless given. */
  readonly worker?: number;
  /** As in `Kernel`. Only the TypeScript kernel has it. */
  readonly admitsToZone?: (zone: number) => boolean;
}

export function createKernel(memory: KernelMemory, options: KernelOptions): Kernel {
  const name = createName();
  return {
    table: memory.table,
    plans: memory.plans,
    counters: memory.counters,
    cursors: new Uint32Array(memory.planRows),
    settings: createSettings(memory.settings),
    limiter: createLimiter(memory.limits ?? new Int32Array(LIMIT_MEMORY_WORDS)),
    forwarded: memory.forwarded ?? null,
    cacheKey: { name: name.octets, from: 0, to: 0, question: 0, variant: 0 },
    worker: options.worker ?? 0,
    udpSizeMax: options.udpSizeMax,
    root: 0,
    question: createQuestion(),
    name,
    target: createName(),
    found: createFound(),
    proof: createProof(),
    picked: {
      policy: 0,
      region: 0,
      leaf: 0,
      row: 0,
      planAt: 0,
      branch: 0,
      isTrial: 0,
      kind: 0,
      groups: 0,
      choices: 0,
      member: 0,
      bundled: 0,
      scope: 0,
      scopeCause: 0,
      isWithheld: 0,
      ttl: 0,
      count: 0,
      // One more than an answer has: room to compare the next one.
      endpoints: new Int32Array(ANSWERS_MAX + 1),
      allDown: 0,
    },
    hints: createHints(),
    variantHash: new Int32Array(2),
    trace: null,
    isToBeSigned: null,
    admitsToZone: options.admitsToZone ?? null,
    hasCheckedAccess: false,
    mark: null,
    opt: createOpt(),
    client: { family: 4, high: 0, low: 0, scopeBase: 0 },
    visitedNodes: new Int32Array(ALIAS_DEPTH_MAX),
    visitedHashes: new Int32Array(ALIAS_DEPTH_MAX),
    visitedAt: new Int32Array(ALIAS_DEPTH_MAX),
    about: { kind: 0, name: 0, apex: 0 },
    additional: new Int32Array(ADDITIONAL_NAMES_MAX),
    groups: new Int32Array(PLAN_ENTRIES_MAX),
    members: new Int32Array(MEMBERS_MAX),
    cost: new Float64Array(MEMBERS_MAX),
    weight: new Int32Array(MEMBERS_MAX),
    out: createWriter(),
  };
}

export function createQuestion(): Question {
  return {
    type: 0,
    class: 0,
    end: 0,
    edns: 0,
    version: 0,
    payloadSize: 0,
    dnssecOk: 0,
    ecsFamily: 0,
    ecsSource: 0,
    ecsAddress: new Uint8Array(16),
    options: 0,
    cookieSize: 0,
    cookie: new Uint8Array(40),
  };
}

function createOpt(): Opt {
  const hashed = new Uint8Array(32);
  return {
    cookie: 0,
    cookieOut: new Uint8Array(24),
    hashed,
    hashedWords: new Int32Array(hashed.buffer),
    sip: new Int32Array(2),
    error: 0,
    zone: 0,
    zoneLabels: 0,
    belowAgent: 0,
    stream: 0,
    encrypted: 0,
  };
}

export function createWriter(): Writer {
  return {
    packet: new Uint8Array(0),
    start: 0,
    at: 0,
    limit: 0,
    reserve: 0,
    answers: 0,
    authorities: 0,
    additionals: 0,
    truncated: 0,
    rcode: 0,
    aa: 0,
  };
}
