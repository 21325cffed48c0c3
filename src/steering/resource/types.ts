// SPDX-License-Identifier: Apache-2.0
/**
 * The decoded configuration: POPs, pools, maps, policies, keys and zones, after their shapes have been
 * checked. `DesiredState`, at the end of this file, holds them all.
 *
 * A query for a steered name passes through these types in this order:
 *
 *   Zone → SteeredName → Policy → GeoMatch (chosen with the GeoMap) → Pool → Endpoint (at a Pop)
 *
 * Ids are the keys of the configuration. Resources refer to each other by id, and check/check.ts verifies
 * that those ids exist. Values are plain data, so they can be sent between threads and compared as JSON.
 * A missing optional field means "none" or "off", unless its comment gives a default.
 */

import type { AliasRegions } from "../../base/common/alias-id.ts";
import type { PackedMap } from "../../base/common/packed-map.ts";
import type { EndpointProbe, ProbeChoice, ProbeSettings } from "../../base/common/probe.ts";
import type { SortedList } from "../../base/common/sorted-list.ts";
import type { ServerAddress } from "./server-address.ts";
import type { DiscoverySource } from "./types-sources.ts";

/** When a POP, pool or endpoint is in service. Unix times in milliseconds; null leaves that end open. */
export interface Period {
  readonly fromMs: number | null;
  readonly untilMs: number | null;
  /** Restricts the period to these weekly times. */
  readonly weekly?: Weekly;
}

/** Times that repeat every week. `Fri 22:00-04:00` is the span `{ days: [4], from: 1320, until: 1680 }`. */
export interface Weekly {
  /** A name in the time zone database, such as Europe/Berlin. */
  readonly timeZone: string;
  readonly spans: readonly {
    /** The days on which the span begins: 0 is Monday, 6 is Sunday. */
    readonly days: readonly number[];
    /** Minutes since midnight; `until` may be on the next day. */
    readonly from: number;
    readonly until: number;
  }[];
  /** Dates on which no span begins, as days since 1970. */
  readonly except?: readonly number[];
}

/** A point of presence: a site with endpoints. */
export interface Pop {
  readonly id: string;
  /** Degrees, −90..90. */
  readonly latitude: number;
  /** Degrees, −180..180. */
  readonly longitude: number;
  /** ISO 3166-1 alpha-2, upper case; "" if not set. */
  readonly country: string;
  /** Maximum load, in a unit that the operator chooses; 0 if not set. */
  readonly capacity: number;
  /** Capacities of additional resources such as bandwidth, by the name of the resource. */
  readonly capacities?: Readonly<Record<string, number>>;
  /** -99..99: 50 halves the distance to clients, and -50 doubles it. Default: 0. */
  readonly bias?: number;
  /** Added to the distance to clients. Default: 0. */
  readonly costKm?: number;
  readonly active?: Period;
  /** Its endpoints take no new clients. */
  readonly drain?: boolean;
}

/** Records of one type that an endpoint answers with. */
export interface EndpointRecords {
  /** Mnemonic, or TYPEnnn. */
  readonly type: string;
  /** Record data as in a zone file, with fully qualified names. Never empty, and without duplicates. */
  readonly data: readonly string[];
}

/**
 * A destination for clients. It has at least one of `v4`, `v6`, `host`, `target` and `records`.
 *
 * Discovery adds endpoints, called members: one for each address of a `host`, and one for each target
 * that a source lists. For example, if the `host` of `cdn` resolves to 192.0.2.1, the pool gets the
 * member `cdn@192.0.2.1`.
 */
export interface Endpoint extends ProbeChoice {
  /** Unique inside its pool; `pool/endpoint` is unique everywhere. */
  readonly id: string;
  readonly pop: string;
  readonly v4: string | null;
  readonly v6: string | null;
  /** The CNAME target: an absolute name in text form, with a trailing dot. */
  readonly target: string | null;
  /** A name, in the same form, whose addresses are looked up and served. Its members keep the name. */
  readonly host?: string;
  /**
   * Only for a member: where it comes from. A member of a `host` has the id of that configured
   * endpoint, and a `seat`, its number among the addresses of its family. A member of a source has
   * the id of the source, and the time at which the source first listed it.
   */
  readonly from?:
    | { readonly endpoint: string; readonly seat: number }
    | { readonly source: string; readonly sinceMs?: number };
  /** Only for a member of a `host`: the TTL of its address record. */
  readonly ttlSecs?: number;
  /** Set if the lookup of the endpoint's name gave no address, with the reason (src/steering/discovery/hosts.ts). */
  readonly unresolved?: "pending" | "missing" | "empty" | "refused";
  /** Records of other types, including those inherited from the POP. Sorted by type. */
  readonly records?: readonly EndpointRecords[];
  /** 0..65535; 0 is standby: used only if nothing else is left. */
  readonly weight: number;
  /** Maximum load, in the unit of `Pop.capacity`; 0 if not set. */
  readonly capacity: number;
  /** Capacities of additional resources such as bandwidth, by the name of the resource. */
  readonly capacities?: Readonly<Record<string, number>>;
  /** The address to probe; null to probe `v4` and `v6`. */
  readonly probeAddress: string | null;
  /** The resolved addresses of `target`. The endpoint is up if one of them is up. */
  readonly probeAddresses?: readonly string[];
  /** Overrides the port of the probe, unless it is 0. */
  readonly probePort: number;
  /** Probe settings that differ for this endpoint, such as the Host header. */
  readonly probe?: EndpointProbe;
  /** Overrides the port of the pool's LoadSource, unless it is 0. */
  readonly loadPort?: number;
  readonly active?: Period;
  /** The endpoint takes no new clients. */
  readonly drain?: boolean;
  /** Why the discovery source drains the endpoint (src/steering/discovery/phases.ts). */
  readonly phase?: "leaving" | "failing";
  /** The source no longer lists the endpoint, but it is kept for now. `minUpRatio` does not count it as lost. */
  readonly isHeld?: true;
}

/** Endpoints that offer the same service, and share their probes and failover settings. */
export interface Pool extends ProbeChoice {
  readonly id: string;
  readonly endpoints: readonly Endpoint[];
  /** Ids of the sources that list more endpoints (src/steering/discovery). */
  readonly discover?: readonly string[];
  /** The records that discovered endpoints inherit from their POPs. */
  readonly popRecords?: readonly {
    readonly pop: string;
    readonly records: readonly EndpointRecords[];
  }[];
  /** The first lookup of one of the pool's sources or host names has not succeeded yet. */
  readonly isPending?: true;
  /** While the pool is pending, it keeps its endpoints from the previous configuration. */
  readonly isKept?: true;
  /** Only for a pool of a staged revision: replaces `DesiredState.allowAddresses`. */
  readonly allowAddresses?: readonly string[];
  /** If less than this fraction of the pool's weight is up, the next pools of a rule come first. Default: 0. */
  readonly minUpRatio?: number;
  readonly active?: Period;
  /** A POP is filled to this fraction of its capacity before clients get the next one. Default: 0.7. */
  readonly targetRatio?: number;
  /** How long all endpoints at a POP must be down before their clients move. Default: 0. */
  readonly failoverDelaySecs?: number;
  /** How long an endpoint must be up again before clients return. Default: 0. */
  readonly failbackDelaySecs?: number;
  /** Clients return only on an operator's command. */
  readonly manualResume?: boolean;
  /** Ids of the probes of each endpoint that has none of its own. */
  readonly probes: readonly string[];
  /** Id of a LoadSource. Without one, the endpoints are not asked for their load. */
  readonly load?: string | null;
  /** Its endpoints take no new clients. */
  readonly drain?: boolean;
}

export interface Probe extends ProbeSettings {
  readonly id: string;
}

/** How endpoints are asked for their load. */
export interface LoadSource {
  readonly id: string;
  readonly format: "agent" | "json" | "prometheus" | "push";
  /** The value to read: a field of the agent's report, a JSON path, or a metric with labels. */
  readonly load: string;
  /** The value is a counter, and its growth per second is the load. */
  readonly rate: boolean;
  /** The value that gives the capacity, written like `load`; "" if the endpoint does not report it. */
  readonly capacity: string;
  /** Additional resources that can limit an endpoint, such as bandwidth, by name. */
  readonly resources?: Readonly<Record<string, Pick<LoadSource, "load" | "rate" | "capacity">>>;
  readonly port: number;
  readonly path: string;
  /** Host header, and with TLS the name of the certificate; "" for the address. */
  readonly host: string;
  /** Absolute path of a bearer token; "" for none. */
  readonly tokenFile: string;
  readonly tls: boolean;
  /** TLS only: whether the endpoint's certificate is verified. */
  readonly verify: boolean;
  /** TLS only: absolute path of the trusted authorities; "" for those of the system. */
  readonly ca: string;
  /** TLS only: absolute paths of the client certificate and its key; "" for none. */
  readonly certificate: string;
  readonly key: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Networks that the operator lists in a map. They take priority over AS numbers and databases. */
export interface NetworkRule {
  /** Names the region `net/<name>`. */
  readonly name: string;
  readonly prefixes: readonly string[];
  /** Where these clients are, for distances: a location path, a POP's id, or null to use the database. */
  readonly location: string | null;
  /** Coordinates take priority over `location`. */
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/** Clients by the AS number of their network. The other fields are as in NetworkRule. */
export interface AsnRule {
  /** Names the region `asn/<name>`. */
  readonly name: string;
  readonly asns: readonly number[];
  readonly location: string | null;
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/** Thresholds for avoiding a POP that a region's browsers cannot reach (src/steering/planning/reachability.ts). */
export interface Reachability {
  readonly failureRatio: number;
  readonly networksMin: number;
  readonly samplesMin: number;
  readonly windowSecs: number;
  readonly popsMax: number;
  readonly regionsMaxRatio: number;
  /** The pools to which this applies. Default: all. */
  readonly pools?: readonly string[] | undefined;
}

/** Locates clients, and groups them into regions. */
export interface GeoMap {
  readonly id: string;
  /** MMDB files; paths are absolute after decoding. `country` and `city` are alternatives. "" = none. */
  readonly cityFile: string;
  readonly countryFile: string;
  readonly asnFile: string;
  /** The map uses the built-in database instead of `cityFile` or `countryFile`. */
  readonly isBuiltin?: true;
  /**
   * The map was written with `database`. Distances then follow cables, and a region has the latency of
   * most of its networks.
   */
  readonly isRouted?: true;
  /** Large providers get regions of their own (learning-maps.ts). */
  readonly splitsProviders?: true;
  /** Absolute paths of geofeeds. Later files override earlier ones. */
  readonly feedFiles?: readonly string[];
  /** Absolute path of a file with measured latencies. */
  readonly latencyFile?: string;
  /** The weight that a previous latency keeps after one minute (the λ of an EWMA). Default: 0.85. */
  readonly latencySmoothing?: number;
  /** Without it, the failures that browsers report are ignored. */
  readonly reachability?: Reachability;
  /** Absolute path of a file that locates the users of resolvers. */
  readonly resolverFile?: string;
  /** The server writes `resolverFile` itself, from the reports of browsers. */
  readonly learnsResolvers?: true;
  /** The folder for the last good copies of the files above, and for an updated built-in database. */
  readonly listFolder?: string;
  readonly granularity: "continent" | "country" | "subdivision" | "city";
  readonly networks: readonly NetworkRule[];
  readonly asns: readonly AsnRule[];
  /** Location path (`EU`, `EU/DE`, `EU/DE/BE`, `EU/DE/BE/Berlin`) of clients that cannot be located otherwise. */
  readonly defaultLocation: string;
}

/** Where a name server is. */
export interface ServerPlace {
  /** Location path; "" if unknown. */
  readonly location: string;
  /** Degrees; null to use the coordinates of `location`. */
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/** One rule of a policy: the pools that serve a location, in failover order. The most specific rule wins. */
export interface GeoMatch {
  /** Location path, `net/<name>`, `asn/<name>` or `default`. */
  readonly location: string;
  /** Ids of pools; `policy:<id>` stands for what that policy answers (chain.ts). */
  readonly pools: readonly string[];
  /** The places in `pools` where several pools share the clients (shares.ts). */
  readonly shares?: readonly SharedStep[];
}

/**
 * Consecutive pools that share the clients, and together are one step of the failover order.
 * For example, `[a, { b: 90, c: 10 }]` has `pools: [a, b, c]` and the step `{ at: 1, weights: [90, 10] }`.
 */
export interface SharedStep {
  /** Index of the step's first pool in `GeoMatch.pools`. */
  readonly at: number;
  /** The relative weight of each pool; 0 is a standby. */
  readonly weights: readonly number[];
}

export type ScorerName = "distance" | "rtt" | "static" | "health-latency" | "geo-latency-inverse";
export type AllocatorName =
  | "water-fill"
  | "top1"
  | "top3-rotate"
  | "wrr"
  | "least-loaded"
  | "wrr-least-loaded";

/** Decides which pools serve which clients, how an endpoint is picked, and the TTL of the answer. */
export interface Policy {
  readonly id: string;
  readonly map: string;
  /** Holds exactly one row with location `default`. */
  readonly match: readonly GeoMatch[];
  /** `nearest`: endpoints of a pool are ranked by distance; `weight`: all of a pool share by weight. */
  readonly order: "nearest" | "weight";
  /** With `nearest`: this many nearest POPs share the best rank. */
  readonly spread: number;
  /** With `nearest`: distances within this fraction of the best count as equal. */
  readonly toleranceRatio: number;
  /** How POPs are compared, and how clients are shared among them. Defaults: `distance` and `water-fill`. */
  readonly scorer?: ScorerName;
  readonly allocator?: AllocatorName;
  /** Name of an operator's strategy, which scores the POPs instead of `scorer`. */
  readonly strategy?: string;
  /** Weights for the scorer `geo-latency-inverse`. Defaults: 0.4 and 0.6. */
  readonly distanceWeight?: number;
  readonly latencyWeight?: number;
  /** That scorer adds its terms as they are, instead of comparing each with the best POP. */
  readonly raw?: boolean;
  /** How an endpoint is chosen if several are equally good. */
  readonly picker: "rendezvous" | "wrr" | "random" | "independent" | "all" | "name";
  /** With the picker `name`: how many endpoints of a POP one name uses. Default: 2. */
  readonly machines?: number;
  /** The most records in one answer. */
  readonly answers: number;
  /** The answer when all endpoints are down: as if all were up, no data, or SERVFAIL. */
  readonly allDown: "all" | "none" | "servfail";
  /**
   * The policy uses a pending pool. Clients without an endpoint get SERVFAIL, because an empty answer
   * would be cached too long.
   */
  readonly isPending?: true;
  /** How many of the best POPs are left out (src/steering/rules/skips.ts). Default: 0. */
  readonly skip?: number;
  /** The fraction of a region's clients that may move in one minute. Default: all. */
  readonly moveMaxRatio?: number;
  /** Lets a few client networks try other POPs, to find the fastest one (src/steering/rules/trials.ts). */
  readonly learn?: "on" | "preview";
  /** How many POPs commands may take out of service at a time. Default: no limit. */
  readonly popsOutMax?: number;
  /**
   * `apart`: a family that a pool lacks comes from the next one. `together`: A and AAAA point to the same POP.
   * Absent: each goes to its best POP, but a serving pool keeps its clients in a family that it lacks.
   */
  readonly families?: "apart" | "together";
  /** Clients never get the pools of another rule, even if all their own endpoints are down. */
  readonly fence: boolean;
  /** The TTL in normal operation. */
  readonly ttlSecs: number;
  /** The TTL after an endpoint has failed at a POP that the clients use. */
  readonly ttlDegradedSecs: number;
  /** The lowest TTL, used before a planned change, and the highest, used while nothing fails. */
  readonly ttlMinSecs?: number;
  readonly ttlMaxSecs?: number;
  /** How long `ttlDegradedSecs` still applies after a recovery. */
  readonly ttlHoldSecs: number;
  /** How long a recovered endpoint takes to reach its full weight. */
  readonly slowStartSecs: number;
  /** Prefix lengths of the networks whose clients get the same answer. */
  readonly stickyV4Bits: number;
  readonly stickyV6Bits: number;
  /**
   * What locates a client: the client subnet or else the resolver; always the resolver; or the
   * client subnet or else this server's place.
   */
  readonly client: "ecs" | "resolver" | "site";
  /** During a rollout, `share` 256ths of the clients are answered by `policy` instead (staged.ts). */
  readonly staged?: { readonly policy: string; readonly share: number };
  /** Where this server is; given with `client: site`. */
  readonly site?: ServerPlace;
  /** The largest TTL of a negative answer for a steered name. */
  readonly negativeTtlSecs: number;
  /**
   * Only for the hidden policy that the server makes for an ALIAS with a steered target: the id of
   * that target's policy. Other ALIAS policies answer with a whole pool.
   */
  readonly copyOf?: string;
  /** With `copyOf`: the steered name at which the ALIAS ends. */
  readonly target?: string;
}

/** A name whose answers for `types` come from a policy instead of the zone file. */
export interface SteeredName {
  /** An absolute name in text form. */
  readonly owner: string;
  /** Mnemonics, or TYPEnnn. */
  readonly types: readonly string[];
  readonly policy: string;
  /**
   * The name was steered by API. If the zone's records conflict with it, it is left out instead of
   * causing an error.
   */
  readonly isFromApi?: true;
}

/** The policies of one owner name, each with the types that it answers. */
export type Steering = readonly Omit<SteeredName, "owner">[];

/** The steered names of one zone. Read them with steered-names.ts, which handles both forms. */
export type SteeredNames = readonly SteeredName[] | PackedMap<Steering>;

/** A TSIG key. */
export interface TsigKey {
  readonly id: string;
  /** The name in TSIG records: absolute, in lower case. */
  readonly name: string;
  readonly algorithm: "hmac-sha256" | "hmac-sha384" | "hmac-sha512" | "hmac-sha1" | "hmac-md5";
  /** Base64; "" if the key has a `secretFile`. It must never be logged or shown. */
  readonly secret: string;
  /** Absolute path; "" if the key has a `secret`. */
  readonly secretFile: string;
  /** The algorithm and secret come from the store. `secret` is "" until the store has them. */
  readonly isFromApi?: true;
  /** What the key may change by UPDATE. Default: everything. */
  readonly rights?: Rights;
}

/** One rule of `rights`, as the operator wrote it; rights.ts evaluates it. A missing list matches everything. */
export interface RightsRule {
  readonly zones: readonly string[];
  readonly names?: readonly string[] | undefined;
  readonly types?: readonly string[] | undefined;
  readonly exceptTypes?: readonly string[] | undefined;
  readonly deny?: boolean | undefined;
  readonly manage?: boolean | undefined;
}

export type Rights = readonly RightsRule[];

/** Another name server. */
export interface Remote {
  readonly id: string;
  /** Tried in this order. Never empty. */
  readonly addresses: readonly ServerAddress[];
  /** Id of a key; null for none. */
  readonly key: string | null;
  /** The local address from which messages are sent; null for any. */
  readonly source: string | null;
  /** Null without TLS. `ca` is an absolute path, null for the system's certificates. */
  readonly tls: {
    readonly hostname: string;
    readonly ca: string | null;
    /** Absolute paths of the client certificate and its key. */
    readonly own?: { readonly certificate: string; readonly key: string } | undefined;
  } | null;
}

/** One rule of an access list. A request must meet all its conditions; null is no condition. */
export interface AccessRule {
  readonly prefix: string | null;
  /** Id of the TSIG key that must sign the request. */
  readonly key: string | null;
  /** Only over TLS. */
  readonly tls: boolean;
  /** The name that the client's certificate must be valid for, or `any`. Only in `allowTransfer`. */
  readonly certificate?: string;
}

/** How NOTIFY is sent to the servers in a zone's NS records. */
export interface NsNotify {
  readonly port: number;
  /** Also notify the server that the SOA names as primary. */
  readonly primary: boolean;
  /** Local addresses from which NOTIFY is sent. */
  readonly sources?: string[] | undefined;
  /** Resolvers for the names of the servers, as the operator wrote them. Default: this server's resolvers. */
  readonly resolvers?: string[] | undefined;
}

/** Transfers, NOTIFY and updates of a zone. An access list admits a request if any of its rules matches. */
export interface ZoneTransfer {
  /** Ids of remotes. A zone with primaries is a secondary. */
  readonly primaries: readonly string[];
  /** Ids of remotes that are notified of changes. */
  readonly notify: readonly string[];
  /** The servers of its NS records are notified too. */
  readonly notifyNs?: NsNotify;
  /** The zone's groups in the catalogs that this server produces; sorted. */
  readonly catalogGroups?: readonly string[];
  /** The zone is itself a catalog that this server produces. */
  readonly isProduced?: true;
  /** Who may query the zone. If it is missing, `findQueryRules` decides. */
  readonly allowQuery?: readonly AccessRule[];
  readonly allowTransfer: readonly AccessRule[];
  /** Who may send NOTIFY, in addition to the primaries. */
  readonly allowNotify: readonly AccessRule[];
  /** Every rule in this list has a key. */
  readonly allowUpdate: readonly AccessRule[];
  /** Whose updates a secondary forwards to its primaries. Missing for nobody. */
  readonly allowUpdateForwarding?: readonly AccessRule[];
  /** For a catalog zone that this server consumes (RFC 9432): the settings of its members. Otherwise null. */
  readonly catalog: CatalogTemplates | null;
  /** Whether the zone's ZONEMD digest is verified, generated, or both. Missing if neither. */
  readonly zonemd?: "verify" | "generate" | "both";
  /**
   * Whether a zone with steered names refuses transfers, or sends them with the endpoints that
   * public clients get.
   */
  readonly steered: "refuse" | "flatten";
}

/** The settings of a catalog's member zones. */
export interface MemberTemplate {
  /** Members without primaries are not served. `transfer.catalog` is always null. */
  readonly transfer: ZoneTransfer;
  readonly strict: boolean;
  readonly dnssec?: SigningPolicy | "off";
}

export interface CatalogTemplates {
  /** For members that are in none of the groups below. */
  readonly members: MemberTemplate;
  /** A member in several groups gets the template of the first one. */
  readonly groups: readonly { readonly group: string; readonly template: MemberTemplate }[];
}

/** The settings of a zone whose queries are forwarded to resolvers. */
export interface Forwarding {
  /** Resolvers in order of preference. Never empty. */
  readonly upstreams: readonly ServerAddress[];
  /** The clients whose queries are forwarded. */
  readonly allow: readonly AccessRule[];
}

/** One zone. Folders and globs are expanded by the loader into one Zone each. */
export interface Zone {
  /** Apex in lower-case text form with a trailing dot. */
  readonly apex: string;
  /** Absolute path of the zone file. For a secondary, the name of its saved version (saved-path.ts). */
  readonly file: string;
  readonly steered: SteeredNames;
  /** The regions for which ALIAS targets are resolved separately, by the owner of the ALIAS record. */
  readonly aliases?: Readonly<Record<string, AliasRegions>> | undefined;
  readonly transfer: ZoneTransfer;
  /** The access lists that name remotes, as the operator wrote them. In `transfer`, addresses replace the ids. */
  readonly writtenLists?: Readonly<Record<string, unknown>>;
  /** The zone is refused for warnings as well as for errors. */
  readonly strict?: boolean;
  /** Without this field, an unsigned zone stays unsigned and a signed one stays signed. */
  readonly dnssec?: SigningPolicy | "off";
  /** A forwarded zone has no records of its own, and its `file` is "". */
  readonly forward?: Forwarding;
  /** The zone has no entry in `zones`, only a file in a zone folder. */
  readonly isFromFolder?: true;
  /** All records of the zone are in the store, and its `file` is "". */
  readonly isFromStore?: true;
  /** The zone was created by API: its settings are in the store, and the files do not mention it. */
  readonly isFromApi?: true;
}

/** How a zone is signed: `dnssec: on`, or a row of `signing`. */
export interface SigningPolicy {
  readonly id: string;
  /** The DNSSEC algorithm number. Default: that of the zone's existing keys, or else 13. */
  readonly algorithm?: number | undefined;
  /** Default: what the zone already uses, or else NSEC. */
  readonly denial?: "nsec" | "nsec3" | undefined;
  /** How long a signature is valid. */
  readonly validitySecs: number;
  readonly renewSecs: number;
  /** Lifetime of the ZSK. Without it there are no scheduled rollovers, and a new zone gets a single key. */
  readonly zskSecs?: number | undefined;
  /** Lifetime of the KSK. Default: unlimited. */
  readonly kskSecs?: number | undefined;
  readonly dnskeyTtlSecs: number;
  /** Added to each wait of a rollover. */
  readonly marginSecs: number;
  /** How often the parent is queried while a change of the DS is pending. */
  readonly parentCheckSecs: number;
  /** Addresses of the parent's servers, with ports. Empty: they are looked up. */
  readonly parents: readonly string[];
  /** Addresses of other providers that sign the zone too (RFC 8901). */
  readonly providers: readonly string[];
  /** No first keys are generated: the zone waits for imported keys, and is not served unsigned meanwhile. */
  readonly awaitsImport?: true | undefined;
  /** A secondary replaces its primary's signatures with its own, and is never served unsigned. */
  readonly replacesSignatures?: true | undefined;
}

/** The values for the SOA and NS records of a new zone. */
export interface ZoneTemplate {
  readonly nameservers: readonly string[];
  readonly primary?: string | undefined;
  readonly contact?: string | undefined;
  readonly ttlSecs: number;
  readonly refreshSecs: number;
  readonly retrySecs: number;
  readonly expireSecs: number;
  readonly negativeTtlSecs: number;
}

/** A POP, probe, map, pool or policy as it is written (written.ts). */
export interface WrittenRow {
  /** Section and id: `pools/edge`. */
  readonly id: string;
  /** JSON. */
  readonly text: string;
}

/** A catalog zone that this server produces (RFC 9432). It is added to the zones once it has records. */
export interface ProducedCatalog {
  readonly apex: string;
  /** Name patterns that select the member zones. */
  readonly zones: readonly string[];
  readonly exceptZones: readonly string[];
  /** Whether wildcards match private zones. Absent until the operator has chosen. */
  readonly includePrivate?: boolean;
  readonly transfer: ZoneTransfer;
}

/** Everything the operator wants, at one revision. Lists are sorted by id. */
export interface DesiredState {
  readonly pops: readonly Pop[];
  readonly pools: readonly Pool[];
  readonly probes: readonly Probe[];
  /** An optional list is empty if it is absent. */
  readonly loads?: readonly LoadSource[];
  readonly sources?: readonly DiscoverySource[];
  /** Private and other special networks in which discovered addresses are accepted. */
  readonly allowAddresses?: readonly string[];
  readonly maps: readonly GeoMap[];
  readonly policies: readonly Policy[];
  readonly keys: readonly TsigKey[];
  readonly remotes: readonly Remote[];
  readonly signing?: readonly SigningPolicy[];
  readonly zones: SortedList<Zone>;
  /**
   * The steering resources as the files have them. Missing means unknown, as in a state that an older
   * release saved.
   */
  readonly written?: readonly WrittenRow[];
  /** A short digest of azimuth.yaml, by which the merge finds what that version has seen. */
  readonly fileDigest?: string;
  /**
   * If the files come from an export: the version of the store at which it was made, such as `12.9f3a01bc` (`StorePoint`).
   */
  readonly exportPoint?: string;
  /** The changes by API that the export omits because they were suspended, each as its `resourceText`. */
  readonly exportOmits?: readonly string[];
  /** In a cluster: the revision that contains these files. */
  readonly revision?: number | undefined;
  /** Only after a rollback: the revision in which these files first appeared. */
  readonly restores?: number | undefined;
  readonly catalogs?: readonly ProducedCatalog[];
  /** The section `zoneDefaults` as written. It is applied to zones that are created by API. */
  readonly zoneDefaults?: Readonly<Record<string, unknown>>;
  /** Without it, the defaults of the section `zoneTemplate` apply. */
  readonly zoneTemplate?: ZoneTemplate;
}

/** A DesiredState whose zones are a plain array, so that it can be saved and sent to other threads. */
export interface PlainState extends DesiredState {
  readonly zones: readonly Zone[];
}
