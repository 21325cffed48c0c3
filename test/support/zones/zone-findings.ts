// SPDX-License-Identifier: Apache-2.0
/** A zone for each finding about zones, for test/slow/zones/ways-in.test.ts. */
import { ZONE_ALIASES_MAX } from "../../../src/base/common/alias-id.ts";
import type { FaultKey } from "../../../src/base/common/faults.ts";
import { HINTS_MAX, NODE_TYPES_MAX } from "../../../src/base/layout/limits.ts";

/** The ways in, by what they carry. */
export type WayKind =
  | "file"
  | "newText"
  | "newRecords"
  | "import"
  | "records"
  | "update"
  | "transfer";

export interface FindingCase {
  /** As `owner TYPE data`, with absolute names in the data. `ZONE.` stands for the apex. */
  readonly lines: readonly string[];
  /** What precedes them in a file, if not HEAD. */
  readonly head?: readonly string[];
  /** Of its entry in `zones`. */
  readonly settings?: object;
  /** The ways that can carry this mistake, if not all. */
  readonly ways?: readonly WayKind[];
  /** The lines of the zone without the mistake. */
  readonly before?: readonly string[];
}

const TTL = "$TTL 60";
const SOA = "@ SOA ns.invalid. host.invalid. 10 3600 600 86400 60";
const NS = "@ NS ns.invalid.";
export const HEAD = [TTL, SOA, NS];

const WITH_TEXT: readonly WayKind[] = ["file", "newText", "import"];
const INTO_A_ZONE: readonly WayKind[] = ["file", "import", "records", "update"];
/** No DNS message can carry an `auto` hint. */
const WITHOUT_MESSAGES: readonly WayKind[] = [...WITH_TEXT, "newRecords", "records"];
/** A secondary does not follow ALIAS records. */
const OF_PRIMARIES: readonly WayKind[] = [...WITHOUT_MESSAGES, "update"];

const ADDRESS = "www A 192.0.2.1";
const STEERS_WWW = { steer: { www: "web" } };
const SIGNS = { dnssec: "on" };

const repeat = (count: number, makeLine: (i: number) => string) =>
  Array.from({ length: count }, (_, i) => makeLine(i));
const inText = (...lines: string[]): FindingCase => ({ lines, ways: WITH_TEXT });
const withSoa = (soa: string): FindingCase => ({ head: [TTL, NS], lines: [soa] });
/** Each takes 263 octets in a message. */
const longTexts = (count: number) =>
  repeat(count, (i) => `www TXT "${String(i).padEnd(250, "x")}"`);

const signature = (type: string, times = "20370101000000 20200101000000") =>
  `@ RRSIG ${type} 13 3 60 ${times} 1 ZONE. AAAA`;

const signedElsewhere = (...lines: string[]): FindingCase => ({
  lines: [signature("SOA"), ...lines],
});

const TWO_ALIASES = ["www ALIAS a.ZONE.", "www ALIAS b.ZONE.", "a A 192.0.2.1", "b A 192.0.2.2"];

/** A text is the reason why no zone has this finding by its data alone. */
export const CASES: Record<
  Extract<FaultKey, `ZONE_${string}` | `DNSSEC_${string}`>,
  FindingCase | string
> = {
  ZONE_PARENTHESES: inText("www TXT ( a"),
  ZONE_QUOTE: inText('www TXT "a'),
  ZONE_TOKENS: inText(`www TXT ${"a ".repeat(66_000)}`),
  ZONE_DIRECTIVE: inText("$WHAT 1"),
  ZONE_OWNER: inText("a..b A 192.0.2.1"),
  ZONE_TTL: inText("www 99999999999 A 192.0.2.1"),
  ZONE_NO_TTL: { ...inText(ADDRESS, SOA, NS), head: [] },
  ZONE_TTL_UNSET: { ...inText(ADDRESS), head: [SOA, NS] },
  ZONE_TTL_MIXED: inText(ADDRESS, "www 30 A 192.0.2.2"),
  ZONE_TTL_RANGE: inText("www 3000000000 A 192.0.2.1"),
  ZONE_CLASS: inText("www CH TXT a"),
  ZONE_TYPE: inText("www WHAT a"),
  ZONE_RDATA: inText("www A 192.0.2"),
  ZONE_FORMAT: { ...inText("\x1f\x8b\x08\0"), head: [] },
  ZONE_INCLUDE: inText("$INCLUDE ZONE.zone"),
  ZONE_GENERATE: inText("$GENERATE 5-1 a$ A 192.0.2.$"),
  ZONE_FAULTS_MANY: inText(...repeat(1001, () => "www A x")),
  ZONE_WARNINGS_MANY: inText(...repeat(1003, () => ADDRESS)),
  ZONE_TEXT_QUOTES: inText("www TXT \xe2\x80\x9ca\xe2\x80\x9d"),
  ZONE_TEXT_LETTERS: inText('www TXT "B\xfcro"'),
  ZONE_OUTSIDE: inText("www.invalid. A 192.0.2.1"),
  ZONE_NO_SOA: { ...inText(ADDRESS), head: [TTL, NS] },
  ZONE_NO_NS: { ...inText(ADDRESS), head: [TTL, SOA] },
  ZONE_SOA_MANY: inText(SOA.replace("host", "other")),

  ZONE_META_TYPE: { lines: ["www TYPE41 \\# 0"] },
  ZONE_RDATA_ODD: { lines: ["www SSHFP \\# 1 00"] },
  ZONE_RDATA_LEFT: { lines: ["www A \\# 1 00"] },
  ZONE_SOA_NOT_AT_APEX: { lines: [SOA.replace("@", "www")] },
  ZONE_SOA_MAILBOX: { ...withSoa(SOA.replace("host.", "host\\@")), ways: OF_PRIMARIES },
  ZONE_CNAME_NOT_ALONE: { lines: [ADDRESS, "www CNAME a.invalid."] },
  ZONE_CNAME_MANY: { lines: ["www CNAME a.invalid.", "www CNAME b.invalid."] },
  ZONE_DNAME_MANY: { lines: ["www DNAME a.invalid.", "www DNAME b.invalid."] },
  ZONE_BELOW_DNAME: { lines: ["www DNAME a.invalid.", "a.www A 192.0.2.1"] },
  ZONE_DUPLICATE: { lines: [ADDRESS, ADDRESS] },
  ZONE_TARGET_CNAME: { lines: ["@ MX 1 www.ZONE.", "www CNAME a.invalid."] },
  ZONE_DOT_MISSING: { lines: ["@ MX 1 mail.example.ZONE."] },
  ZONE_NAME_LETTERS: { lines: ["b\\195\\188ro A 192.0.2.1"] },
  ZONE_NAME_REMARK: { lines: ["#www A 192.0.2.1"] },
  ZONE_GLUE_MISSING: { lines: ["sub NS ns.sub.ZONE."] },
  ZONE_OCCLUDED: { lines: ["sub NS ns.invalid.", "a.sub A 192.0.2.1"] },
  ZONE_WILDCARD_NS: { lines: ["* NS ns.invalid."] },
  ZONE_RRSET_CUT: { lines: longTexts(260), ways: [...WITHOUT_MESSAGES, "transfer"] },
  ZONE_TYPES_CUT: { lines: repeat(NODE_TYPES_MAX + 1, (i) => `www TYPE${1000 + i} \\# 1 00`) },
  ZONE_STRICT: { lines: ["* NS ns.invalid."], settings: { strict: true } },

  ZONE_ALIAS_UNFIT: { lines: TWO_ALIASES, ways: OF_PRIMARIES },
  ZONE_ALIAS_LIMIT: {
    lines: repeat(ZONE_ALIASES_MAX + 1, (i) => `a${i} ALIAS b${i}.ZONE.`),
    ways: [...WITH_TEXT, "newRecords"],
  },
  ZONE_ALIAS_OPAQUE: { lines: ["www ALIAS ."], ways: OF_PRIMARIES },
  ZONE_ALIAS_NUMBER: inText("www TYPE65401 a.ZONE.", "a A 192.0.2.1"),
  ZONE_ALIAS_TARGET: { lines: ["www ALIAS www.ZONE."], ways: OF_PRIMARIES },
  ZONE_ALIAS_MISSING: {
    lines: [ADDRESS],
    before: ["www ALIAS a", "a A 192.0.2.1"],
    settings: { aliases: { www: { map: "world", regions: ["EU"] } } },
    ways: ["file"],
  },

  ZONE_ALIAS_PARAMS: { lines: ["www HTTPS 0 a.invalid. port=1"] },
  ZONE_ALPN_MISSING: { lines: ["www HTTPS 1 . no-default-alpn"] },
  ZONE_REFLECT_UNUSED: { lines: [ADDRESS, "www REFLECT client"] },
  ZONE_HINT_NONE: { lines: ["www HTTPS 1 . ipv4hint=auto"], ways: WITHOUT_MESSAGES },
  ZONE_HINT_STATIC: {
    lines: ["a ALIAS www.ZONE.", ADDRESS, "a HTTPS 1 . ipv4hint=192.0.2.1"],
    ways: OF_PRIMARIES,
  },
  ZONE_HINT_MANDATORY: {
    lines: ["www HTTPS 1 . mandatory=ipv4hint ipv4hint=auto"],
    ways: WITHOUT_MESSAGES,
  },
  ZONE_HINTS_MANY: {
    lines: [ADDRESS, ...repeat(HINTS_MAX + 1, (i) => `www HTTPS ${i + 1} . ipv4hint=auto`)],
    ways: WITHOUT_MESSAGES,
  },
  ZONE_HINT_SIGNED: inText(signature("SOA"), ADDRESS, "www HTTPS 1 . ipv4hint=auto"),

  ZONE_STEERED_STATIC: { lines: [ADDRESS], settings: STEERS_WWW, ways: INTO_A_ZONE },
  ZONE_STEERED_CNAME: { lines: ["www CNAME a.invalid."], settings: STEERS_WWW, ways: INTO_A_ZONE },
  ZONE_STEERED_OCCLUDED: { lines: ["www NS ns.invalid."], settings: STEERS_WWW, ways: INTO_A_ZONE },
  ZONE_STEERED_SIGNED: { ...signedElsewhere(), settings: STEERS_WWW, ways: INTO_A_ZONE },

  ZONE_NSEC3_ITERATIONS: signedElsewhere("@ NSEC3PARAM 1 0 9999 -"),
  ZONE_NSEC3_PARAMETERS: signedElsewhere("@ NSEC3PARAM 1 0 1 -"),
  ZONE_NSEC3_STRAY: signedElsewhere(`${"0".repeat(32)} NSEC3 1 0 0 - ${"0".repeat(32)} A`),
  ZONE_RRSIG_MISSING: signedElsewhere(),
  ZONE_RRSIG_STRAY: signedElsewhere(signature("MX")),
  ZONE_UNSIGNED: { ...signedElsewhere(), lines: [signature("NS")] },
  ZONE_DENIAL_MISSING: signedElsewhere(),
  ZONE_DENIAL_BROKEN: signedElsewhere("@ NSEC a.ZONE. NS SOA"),
  ZONE_DENIAL_TTL: { ...signedElsewhere("@ 600 NSEC ZONE. NS SOA"), ways: WITH_TEXT },

  DNSSEC_SOURCE_SIGNED: { ...signedElsewhere(), settings: SIGNS, ways: OF_PRIMARIES },
  DNSSEC_FOREIGN_KEY: {
    lines: [`@ DNSKEY 256 3 15 ${"A".repeat(43)}=`],
    settings: SIGNS,
    ways: OF_PRIMARIES,
  },
  DNSSEC_REFLECT: { lines: ["www REFLECT client"], settings: SIGNS, ways: OF_PRIMARIES },
  DNSSEC_ZONEMD: {
    lines: [`@ ZONEMD 10 1 1 ${"00".repeat(48)}`],
    settings: SIGNS,
    ways: OF_PRIMARIES,
  },
  DNSSEC_RRSET_TOO_LARGE: {
    lines: [...longTexts(248), `www TXT "${"y".repeat(170)}"`],
    settings: SIGNS,
    ways: WITHOUT_MESSAGES,
  },
  DNSSEC_HINT_TARGETS: {
    lines: [
      "@ HTTPS 1 a.ZONE. ipv4hint=auto",
      "@ HTTPS 2 b.ZONE. ipv4hint=auto",
      "a ALIAS www.ZONE.",
      "b ALIAS www.ZONE.",
      ADDRESS,
    ],
    settings: SIGNS,
    ways: WITHOUT_MESSAGES,
  },

  DNSSEC_NO_DELEGATION: "needs two zones, and has a step of its own",
  ZONE_RRSET_TOO_LARGE: "is what the API makes of ZONE_RRSET_CUT",
  ZONE_TOO_LARGE: "depends on the size of the table",
  ZONE_RRSIG_EXPIRED: "depends on the clock; a server lists it among its troubles",
  ZONE_NAMES_REMOVED: "needs a served version to replace",
  ZONE_BOGUS: "needs a valid version to replace",
  ZONE_RRSIG_EARLY: "depends on the clock",
  ZONE_SIGNED_SERIAL: "depends on the version before",
  ZONE_CHANGE_RETURNS: "depends on earlier changes",
  ZONE_EXPORT_LINE: "depends on earlier changes",
  ZONE_EXPORT_LINE_LOST: "needs a served version to replace",
  ZONE_EXPORT_STALE: "depends on earlier changes",
  ZONE_STEERED_LEFT_OUT: "depends on earlier changes",
  ZONE_STEERED_OUTSIDE: "is refused in the configuration",
  ZONE_STEERED_TYPE: "is refused in the configuration",
  DNSSEC_BUDGET: "is about the configuration",
  DNSSEC_TIMES: "is about the configuration",
  ZONE_STORE_UNREADABLE: "is about the state folder",
  ZONE_AWAITS_REVISION: "is about a cluster",
  DNSSEC_NOT_RECEIVED: "is about a cluster",
  DNSSEC_FAILED: "is about a thread",
  DNSSEC_KEYS_UNUSABLE: "is about keys",
  DNSSEC_NOT_VERIFIED: "is about keys",
  DNSSEC_KEY_MISSING: "is about keys",
  DNSSEC_KEY_UNREADABLE: "is about keys",
  DNSSEC_KEY_DAMAGED: "is about keys",
  DNSSEC_KEY_UNSAVED: "is about keys",
  DNSSEC_KEY_AWAITED: "is about keys",
  DNSSEC_STATE_UNREADABLE: "is about keys",
  DNSSEC_NOT_IMPORTED: "is about keys",
  DNSSEC_FOREIGN_DS: "is about keys",
  DNSSEC_EARLIER_KEYS: "is about keys",
  DNSSEC_NO_KEYS: "is about keys",
};

type Answers = Partial<Record<WayKind, RegExp>>;

const byText = (answer: RegExp): Answers => ({ newText: answer, import: answer });
const byRecords = (answer: RegExp): Answers => ({ newRecords: answer, records: answer });
const byApi = (answer: RegExp): Answers => ({ ...byText(answer), ...byRecords(answer) });

/** The zone that results does not have the mistake: RFC 2136 §3.4.2.2 ignores or replaces a record, or a template fills a gap. */
const MENDED = /^accepted/;
const FORMERR = /^refused FORMERR/;
const REFUSED = /^refused REFUSED/;
const INVALID_DATA = /^refused.*is not valid for/s;
const CIRCLE = /^accepted.*it leads into a loop/s;
const HIDDEN = /^refused.*a DNAME would hide records/s;
const WILDCARD = /^refused.*NS is a wildcard/s;
const COUNTED = /^accepted.*and \d+ more/s;

const ONLY_ONE: Answers = { ...byRecords(/^refused.*only one/s), update: MENDED };
const NO_SIGNATURES: Answers = { ...byApi(/^refused.*RRSIG/s), update: REFUSED };
const STEERED: Answers = {
  import: /^accepted.*Left out, because a policy steers/s,
  records: /^refused.*policy/s,
  update: REFUSED,
};

/** What a way may answer in the place of the finding: it has other words, is stricter, or mends the mistake. */
export const OTHER_ANSWERS: Partial<Record<FaultKey, Answers>> = {
  ZONE_FORMAT: byText(/^refused.*(it is compressed|the type is missing)/s),
  ZONE_INCLUDE: byText(/^refused.*\$INCLUDE is not possible here/s),
  ZONE_FAULTS_MANY: byText(/^refused.*Only the first 100 errors/s),
  ZONE_WARNINGS_MANY: { ...byText(COUNTED), file: COUNTED },
  ZONE_TEXT_LETTERS: byText(/^accepted.*is not valid UTF-8/s),
  ZONE_NO_SOA: byText(MENDED),
  ZONE_NO_NS: { newText: /^refused.*nameservers: is required/s, import: MENDED },
  ZONE_META_TYPE: {
    ...byRecords(/^refused.*type/s),
    update: FORMERR,
    transfer: /^refused.*does not belong to the zone/s,
  },
  ZONE_RDATA_ODD: { ...byRecords(INVALID_DATA), import: INVALID_DATA, update: FORMERR },
  ZONE_RDATA_LEFT: { ...byApi(INVALID_DATA), update: FORMERR },
  ZONE_OUTSIDE: byText(/^refused.*is outside the zone/s),
  ZONE_TTL_RANGE: byText(/^refused.*which is too large/s),
  ZONE_SOA_NOT_AT_APEX: {
    ...byRecords(/^refused.*apex/s),
    update: MENDED,
    transfer: /^refused.*an SOA below the apex, at www/s,
  },
  ZONE_CNAME_NOT_ALONE: { records: /^refused.*beside a CNAME/s, update: MENDED },
  ZONE_CNAME_MANY: ONLY_ONE,
  ZONE_DNAME_MANY: ONLY_ONE,
  ZONE_BELOW_DNAME: { import: HIDDEN, records: HIDDEN, update: REFUSED },
  ZONE_DUPLICATE: {
    newRecords: /^refused.*given twice/s,
    records: /^accepted|given twice/,
    update: MENDED,
  },
  ZONE_NAME_LETTERS: byRecords(/^refused.*may have only letters/s),
  ZONE_NAME_REMARK: byRecords(/^refused.*may have only letters/s),
  ZONE_ALIAS_UNFIT: byRecords(/^refused.*only one ALIAS/s),
  ZONE_RRSET_CUT: byApi(
    /^refused.*(has \d+ bytes, which do not fit|not fit into a (DNS )?message)/s,
  ),
  ZONE_STRICT: { ...byApi(WILDCARD), update: WILDCARD },
  ZONE_ALIAS_TARGET: { ...byApi(CIRCLE), update: CIRCLE },
  ZONE_STEERED_STATIC: STEERED,
  ZONE_STEERED_CNAME: STEERED,
  ZONE_STEERED_SIGNED: NO_SIGNATURES,
  ZONE_NSEC3_ITERATIONS: NO_SIGNATURES,
  ZONE_NSEC3_PARAMETERS: NO_SIGNATURES,
  ZONE_NSEC3_STRAY: NO_SIGNATURES,
  ZONE_RRSIG_MISSING: NO_SIGNATURES,
  ZONE_RRSIG_STRAY: NO_SIGNATURES,
  ZONE_UNSIGNED: NO_SIGNATURES,
  ZONE_DENIAL_MISSING: NO_SIGNATURES,
  ZONE_DENIAL_BROKEN: NO_SIGNATURES,
  ZONE_DENIAL_TTL: NO_SIGNATURES,
  DNSSEC_SOURCE_SIGNED: NO_SIGNATURES,
};
