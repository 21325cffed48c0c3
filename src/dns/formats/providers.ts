// SPDX-License-Identifier: Apache-2.0
/**
 * A table of DNS providers: how to recognise the zone files that each exports, and how to repair
 * the records in which they deviate from RFC 1035. `repair.ts` applies it.
 */
import { type Entry, lacksDot } from "./entries.ts";
import { absolute, endsInName } from "./records.ts";

/** What a repair may know about the whole zone. */
export interface Zone {
  readonly apex: string;
  /** The record types at each absolute name. */
  readonly types: ReadonlyMap<string, ReadonlySet<string>>;
}

/**
 * One rule. An `Entry` is a record line: `owner` as written, `name` (the absolute owner), `words`
 * (those between owner and type, such as TTL and class), `type`, `data` and `comment`.
 */
export interface Repair {
  readonly applies: (entry: Entry, zone: Zone) => boolean;
  /**
   * Returns the fields to replace; none if the rule only adds its note. If `change` itself is null,
   * the record is left out.
   */
  readonly change: ((entry: Entry) => Partial<Entry>) | null;
  /** The note for the user on each record to which the rule applies. */
  readonly reason: string;
  /** As in `RecordNote`. */
  readonly isHarmless?: true;
}

interface Provider {
  readonly name: string;
  /**
   * The provider is recognised if this matches the SOA's data, or if `inText` matches the whole
   * file.
   */
  readonly inSoa: RegExp;
  readonly inText?: RegExp;
  readonly repairs?: readonly Repair[];
  /** A note that is shown for every file of this provider. */
  readonly note?: string;
}

/** Windows DNS writes aging timestamps as `[AGE:123]`. */
const isAge = (word: string): boolean => word.startsWith("[");

/** The repairs for files of any provider. No valid zone has these mistakes on purpose. */
export const USUAL_REPAIRS: readonly Repair[] = [
  {
    applies: ({ type, owner, origin }, { apex }) => type === "SOA" && lacksDot(owner, origin, apex),
    change: ({ owner }) => ({ owner: `${owner}.` }),
    reason: "Repaired, because the name of the zone lacks its final dot",
    isHarmless: true,
  },
  {
    applies: ({ owner }) => /[^\\]\.@$/.test(owner),
    change: ({ owner }) => ({ owner: owner.slice(0, -2) }),
    reason: "Names that end in .@ are taken as names in this zone",
    isHarmless: true,
  },
  {
    applies: ({ words }) => words.some(isAge),
    change: ({ words }) => ({ words: words.filter((word) => !isAge(word)) }),
    reason: "The aging timestamps of Windows DNS are left out, so these records do not expire",
  },
  {
    applies: ({ type, words }) => type === "TSIG" && words.includes("ANY"),
    change: null,
    reason: "The signatures of the transfer are left out",
    isHarmless: true,
  },
  {
    applies: ({ type, words }) => type === "ALIAS" && words.includes("AZURE"),
    change: null,
    reason: "Left out, because they name a resource of Azure. Add an ALIAS to its host name",
  },
];

const CLOUDFLARE: readonly Repair[] = [
  {
    /** Older exports have no tags. A proxied record always has the TTL Auto. */
    applies: ({ type, words, comment }) =>
      ["A", "AAAA", "CNAME"].includes(type) && words[0] === "1" && !comment.includes("cf-proxied:"),
    change: () => ({}),
    reason: "If Cloudflare proxies these names, clients now get the address of your origin server",
  },
  {
    applies: ({ words }) => words[0] === "1",
    change: ({ words }) => ({ words: words.with(0, "300") }),
    reason: "The TTL 1 stands for Auto, and becomes 300 seconds",
    isHarmless: true,
  },
  {
    applies: ({ type, name, comment }, { apex, types }) =>
      type === "CNAME" &&
      (name === apex || types.get(name)!.size > 1 || comment.includes("cf-flatten-cname")),
    change: () => ({ type: "ALIAS" }),
    reason: "CNAME records that Cloudflare flattens become ALIAS records",
    isHarmless: true,
  },
  {
    applies: ({ comment }) => comment.includes("cf-proxied:true"),
    change: () => ({}),
    reason: "Cloudflare's proxy is not imported, so clients get the address of your origin server",
  },
];

/** For providers that take every name in record data as absolute. */
const FINAL_DOTS: readonly Repair[] = [
  {
    /** The second field of the SOA, the mailbox, has a dot inside but none at its end. */
    applies: ({ type, data }) => type === "SOA" && /^\S+\s+[^\s.]+\.\S*[^\s.](\s|$)/.test(data),
    change: ({ data }) => ({ data: data.replace(/^\S+\s+\S+/, "$&.") }),
    reason: "Repaired, because names in their data lack the final dot",
    isHarmless: true,
  },
  {
    /** The data ends in a name of several labels without a final dot. */
    applies: ({ type, data }) => endsInName(type) && /\.[\w-]+$/.test(data),
    change: ({ data }) => ({ data: absolute(data) }),
    reason: "Repaired, because names in their data lack the final dot",
    isHarmless: true,
  },
];

const GODADDY: readonly Repair[] = [
  {
    applies: ({ type, data }) => type === "A" && /^(Parked|[a-z ]+ Site)$/i.test(data),
    change: null,
    reason:
      "Left out, because they name a site at GoDaddy instead of an address. Add A records with its address",
  },
];

/** The first provider that matches is used. */
export const PROVIDERS: readonly Provider[] = [
  { name: "Cloudflare", inSoa: /\.ns\.cloudflare\.com/, inText: /cf_tags=/, repairs: CLOUDFLARE },
  {
    name: "Azure",
    inSoa: /\.azure-dns\./,
    inText: /Exported zone file from Azure/,
    repairs: FINAL_DOTS,
  },
  // Its older files have no final dots, not even in the SOA.
  {
    name: "GoDaddy",
    inSoa: /\.domaincontrol\.com\.?\s+dns\.jomax\.net(\s|$)/,
    repairs: [...GODADDY, ...FINAL_DOTS],
  },
  { name: "GoDaddy", inSoa: /\.domaincontrol\.com/, inText: /^_\S+\.@\s/m, repairs: GODADDY },
  { name: "DNSimple", inSoa: /\.dnsimple(-edge)?\./ },
  { name: "Route 53 (zone file)", inSoa: /\.awsdns-/ },
  {
    name: "Google Cloud DNS (zone file)",
    inSoa: /\.googledomains\.com|cloud-dns-hostmaster/,
    note: "Google's zone files lack ALIAS records and routing policies. Its YAML has them",
  },
];
