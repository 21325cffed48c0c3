// SPDX-License-Identifier: Apache-2.0
/**
 * The types of all resources after decoding: shapes checked, defaults filled in.
 *
 * Ids are the keys of the configuration. Values are plain data, so they can be sent between threads
 * and compared by their JSON. References are ids; `check.ts` checks that they exist.
 */

import type { AliasRegions } from "../base/alias-id.ts";
import type { PackedMap } from "../base/packed-map.ts";
import type { EndpointProbe, ProbeChoice, ProbeSettings } from "../base/probe.ts";
import type { SortedList } from "../base/sorted-list.ts";
import type { ServerAddress } from "./server-address.ts";
import type { DiscoverySource } from "./types-sources.ts";

/** UNIX times in milliseconds; null: open. */
export interface Period {
  readonly fromMs: number | null;
  readonly untilMs: number | null;
  /** Inside of it only at these times; not given: always. */
  readonly weekly?: Weekly;
}

/** Times that come back every week. */
export interface Weekly {
  /** By its name in the time zone database. */
  readonly timeZone: string;
  readonly spans: readonly {
    /** On which it begins: 0 Monday … 6 Sunday. */
    readonly days: readonly number[];
    /** Minutes since midnight; `until` may be on the next day. */
    readonly from: number;
    readonly until: number;
  }[];
  /** Days since 1970 on which no span begins. */
  readonly except?: readonly number[];
}

/** A place that serves. */
export interface Pop {
  readonly id: string;
  /** Degrees, −90..90. */
  readonly latitude: number;
  /** Degrees, −180..180. */
  readonly longitude: number;
  /** ISO 3166-1 alpha-2, upper case; "" if not set. */
  readonly country: string;
  /** Requests per second or whatever unit the operator counts in; 0 if not set. */
  readonly capacity: number;
  /** By the name of a further resource; not given: none. */
  readonly capacities?: Readonly<Record<string, number>>;
  /** -99..99: how much of the distance does not count; not given: 0. */
  readonly bias?: number;
  /** Added to the distance; not given: 0. */
  readonly costKm?: number;
  readonly active?: Period;
  /** Its endpoints take no new clients. */
  readonly drain?: boolean;
}

/** Records of one type that an endpoint answers with. */
export interface EndpointRecords {
  /** Mnemonic, or TYPEnnn. */
  readonly type: string;
  /** As in a zone file, with complete names; each once, at least one. */
  readonly data: readonly string[];
}

/** What an answer may carry. At least one of v4, v6, host, target, records is given. */
export interface Endpoint extends ProbeChoice {
  /** Unique inside its pool; `pool/endpoint` is unique everywhere. */
  readonly id: string;
  readonly pop: string;
  readonly v4: string | null;
  readonly v6: string | null;
  /** Absolute name in text form with a trailing dot. */
  readonly target: string | null;
  /** A name in the same form, whose addresses are answered. Members have the name that they came from. */
  readonly host?: string;
  /** Of a member that was added from outside: its written endpoint and its number there, or its source and when that first listed it. */
  readonly from?:
    | { readonly endpoint: string; readonly seat: number }
    | { readonly source: string; readonly sinceMs?: number };
  /** Of a member of a host: the TTL that the owner of the name gives its address. */
  readonly ttlSecs?: number;
  /** Why its name has given no address (src/discovery/hosts.ts); not given: it has some, or needs none. */
  readonly unresolved?: "pending" | "missing" | "empty" | "refused";
  /** Of other types, sorted by type; those of its POP included. Not given: none. */
  readonly records?: readonly EndpointRecords[];
  /** 0..65535; 0 is standby: used only if nothing else is left. */
  readonly weight: number;
  readonly capacity: number;
  /** By the name of a further resource; not given: none. */
  readonly capacities?: Readonly<Record<string, number>>;
  /** Where probes go instead of v4/v6: an address; null for the answered address. */
  readonly probeAddress: string | null;
  /** The addresses of `target`, as they were looked up. It is up if one of them is. */
  readonly probeAddresses?: readonly string[];
  /** Overrides the probe's port; 0 for the probe's. */
  readonly probePort: number;
  readonly probe?: EndpointProbe;
  /** Overrides the port of requests for load; 0 or not given for that of the source. */
  readonly loadPort?: number;
  readonly active?: Period;
  /** It takes no new clients. */
  readonly drain?: boolean;
  /** Why its source drains it (src/discovery/phases.ts). */
  readonly phase?: "leaving" | "failing";
  /** Its source no longer lists it, so `minUpRatio` does not miss it. */
  readonly isHeld?: true;
}

export interface Pool extends ProbeChoice {
  readonly id: string;
  readonly endpoints: readonly Endpoint[];
  /** Ids of the sources that list more endpoints (src/discovery). Not given: none. */
  readonly discover?: readonly string[];
  /** The records that those endpoints have from their POPs. Not given: none. */
  readonly popRecords?: readonly {
    readonly pop: string;
    readonly records: readonly EndpointRecords[];
  }[];
  /** One of its sources or host names has never had an answer. */
  readonly isPending?: true;
  /** Meanwhile it has the endpoints of the configuration before. */
  readonly isKept?: true;
  /** Of a staged revision, instead of those of the state. */
  readonly allowAddresses?: readonly string[];
  /** With a smaller part of its weight up it serves after the next pools of a row; not given: 0. */
  readonly minUpRatio?: number;
  readonly active?: Period;
  /** Part of their capacity up to which its POPs are filled first; not given: 0.7. */
  readonly targetRatio?: number;
  /** How long the last endpoint of a POP is down before clients leave; not given: 0. */
  readonly failoverDelaySecs?: number;
  /** How long an endpoint is up before clients return; not given: 0. */
  readonly failbackDelaySecs?: number;
  /** Clients return only on an operator's command. */
  readonly manualResume?: boolean;
  readonly probes: readonly string[];
  /** Id of a source of load; null or not given for none. */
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
  /** A number of the agent, a path in JSON, or a metric with labels. */
  readonly load: string;
  /** It is a counter: its growth per second is the load. */
  readonly rate: boolean;
  /** The same kind of name; "" if the endpoint does not report its capacity. */
  readonly capacity: string;
  /** Further numbers that limit an endpoint, by their names; not given: none. */
  readonly resources?: Readonly<Record<string, Pick<LoadSource, "load" | "rate" | "capacity">>>;
  readonly port: number;
  readonly path: string;
  /** Host header, and with TLS the name of the certificate; "" for the address. */
  readonly host: string;
  /** Absolute path of a bearer token; "" for none. */
  readonly tokenFile: string;
  readonly tls: boolean;
  /** TLS only: whether the certificate must be right. */
  readonly verify: boolean;
  /** TLS only: absolute path of the certificates that may sign it; "" for those of the system. */
  readonly ca: string;
  /** TLS only: absolute paths of the certificate that is shown to the endpoint, and of its key; "" for none. */
  readonly certificate: string;
  readonly key: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Operator networks: the strongest layer of a map. */
export interface NetworkRule {
  /** Names the region `net/<name>`. */
  readonly name: string;
  readonly prefixes: readonly string[];
  /** Where these clients are, for distances: a location path, a POP's id, or null to use the database. */
  readonly location: string | null;
  /** Own coordinates win over `location`. */
  readonly latitude: number | null;
  readonly longitude: number | null;
}

export interface AsnRule {
  /** Names the region `asn/<name>`. */
  readonly name: string;
  readonly asns: readonly number[];
  readonly location: string | null;
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/** When the failures that browsers report move clients (src/planning/reachability.ts). */
export interface Reachability {
  readonly failureRatio: number;
  readonly networksMin: number;
  readonly samplesMin: number;
  readonly windowSecs: number;
  readonly popsMax: number;
  readonly regionsMaxRatio: number;
  /** Not given: all. */
  readonly pools?: readonly string[] | undefined;
}

export interface GeoMap {
  readonly id: string;
  /** MMDB files; paths are absolute after decoding. `country` and `city` are alternatives. "" = none. */
  readonly cityFile: string;
  readonly countryFile: string;
  readonly asnFile: string;
  /** In the place of both, the database that comes with the program. */
  readonly isBuiltin?: true;
  /** It was written with `database`: distances follow cables, and a region's latency is that of most networks. */
  readonly isRouted?: true;
  /** Large providers get regions of their own (learning-maps.ts). */
  readonly splitsProviders?: true;
  /** Geofeeds, the strongest last: absolute paths. */
  readonly feedFiles?: readonly string[];
  /** Measured latencies: an absolute path; not given: none. */
  readonly latencyFile?: string;
  /** λ of measured latencies for each minute; not given: 0.85. */
  readonly latencySmoothing?: number;
  /** Not given: failures of browsers do not count. */
  readonly reachability?: Reachability;
  /** Where the users of resolvers are: an absolute path; not given: none. */
  readonly resolverFile?: string;
  /** The server writes that file. */
  readonly learnsResolvers?: true;
  /** Where the server keeps the last good versions of lists, and a later built-in database; not given: nowhere. */
  readonly listFolder?: string;
  readonly granularity: "continent" | "country" | "subdivision" | "city";
  readonly networks: readonly NetworkRule[];
  readonly asns: readonly AsnRule[];
  /** Location path (`EU`, `EU/DE`, `EU/DE/BE`, `EU/DE/BE/Berlin`) of clients that no layer knows. */
  readonly defaultLocation: string;
}

/** Where a name server is. */
export interface ServerPlace {
  /** Location path; "" if unknown. */
  readonly location: string;
  /** Degrees; null where those of the location count. */
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/** Which pools serve which clients: the most specific location wins; pools are in failover order. */
export interface GeoMatch {
  /** Location path, `net/<name>`, `asn/<name>` or `default`. */
  readonly location: string;
  /** Ids of pools; `policy:<id>` stands for what that policy answers (chain.ts). */
  readonly pools: readonly string[];
  /** Steps of the list in which several of `pools` share the clients; not given: none (shares.ts). */
  readonly shares?: readonly SharedStep[];
}

/** Neighbours in a list of pools that are one step of it. */
export interface SharedStep {
  /** Index of the first one. */
  readonly at: number;
  /** One for each of them, relative to the others; 0 is a standby. */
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
  /** How sites are compared, and how clients are shared among them. Not given: `distance`, `water-fill`. */
  readonly scorer?: ScorerName;
  readonly allocator?: AllocatorName;
  /** Name of an own strategy that scores instead. */
  readonly strategy?: string;
  /** Of the scorer `geo-latency-inverse`; not given: 0.4 and 0.6. */
  readonly distanceWeight?: number;
  readonly latencyWeight?: number;
  readonly raw?: boolean;
  readonly picker: "rendezvous" | "wrr" | "random" | "independent" | "all" | "name";
  /** With the picker `name`: endpoints of a POP that one name uses; not given: 2. */
  readonly machines?: number;
  readonly answers: number;
  readonly allDown: "all" | "none" | "servfail";
  /** It reaches a pool that is pending: clients without any endpoint get SERVFAIL, which is not cached for long. */
  readonly isPending?: true;
  /** So many of the best POPs are left out (skips.ts of src/steer); not given: 0. */
  readonly skip?: number;
  /** Part of a region's clients that may move in a minute; not given: all. */
  readonly moveMaxRatio?: number;
  /** Some networks try other POPs (trials.ts of src/steer); not given: none do. */
  readonly learn?: "on" | "preview";
  /** POPs that commands may take out of service at a time; not given: any number. */
  readonly popsOutMax?: number;
  /** `apart`: each address family by its own health; `together`: A and AAAA name one site. */
  readonly families: "apart" | "together";
  /** Pools of other rows are no last resort. */
  readonly fence: boolean;
  readonly ttlSecs: number;
  readonly ttlDegradedSecs: number;
  /** Bounds of the TTL: before a planned change, and while all is stable. */
  readonly ttlMinSecs?: number;
  readonly ttlMaxSecs?: number;
  /** How long the degraded TTL is held after the last trouble, before it climbs back. */
  readonly ttlHoldSecs: number;
  /** How long a recovered endpoint takes to its full weight. */
  readonly slowStartSecs: number;
  readonly stickyV4Bits: number;
  readonly stickyV6Bits: number;
  readonly client: "ecs" | "resolver" | "site";
  /** So many 256ths of the clients are answered by this policy instead (staged.ts). */
  readonly staged?: { readonly policy: string; readonly share: number };
  /** Where this server is; given with `client: site`. */
  readonly site?: ServerPlace;
  readonly negativeTtlSecs: number;
  /** Of the hidden policy of an ALIAS: the policy of its target. Not given there: an answer is a whole pool. */
  readonly copyOf?: string;
  /** With `copyOf`: the steered name at which the ALIAS ends. */
  readonly target?: string;
}

export interface SteeredName {
  /** Absolute, text form, as the zone's owner. */
  readonly owner: string;
  /** Mnemonics, or TYPEnnn. */
  readonly types: readonly string[];
  readonly policy: string;
  /** It gives way to records of the zone that do not fit it, instead of being an error. */
  readonly isFromApi?: true;
}

/** The rows of one owner. */
export type Steering = readonly Omit<SteeredName, "owner">[];

/** Those of one zone, by owner. Read them with steered-names.ts. */
export type SteeredNames = readonly SteeredName[] | PackedMap<Steering>;

/** A TSIG key. */
export interface TsigKey {
  readonly id: string;
  /** On the wire: lower case, absolute. */
  readonly name: string;
  readonly algorithm: "hmac-sha256" | "hmac-sha384" | "hmac-sha512" | "hmac-sha1" | "hmac-md5";
  /** Base64; "" if it stands in `secretFile`. Never logged, never shown. */
  readonly secret: string;
  /** Absolute path; "" if it stands in `secret`. */
  readonly secretFile: string;
  /** Its algorithm and secret are in the store. `secret` is "" while that lacks them. */
  readonly isFromApi?: true;
  /** What it may change by UPDATE; not given: everything. */
  readonly rights?: Rights;
}

/** As it is written; rights.ts decides by it. A list that is not given matches everything. */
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
  /** In the order of trial; at least one. */
  readonly addresses: readonly ServerAddress[];
  /** Id of a key; null for none. */
  readonly key: string | null;
  /** Own address that it is spoken to from; null for any. */
  readonly source: string | null;
  /** Null without TLS. `ca` is an absolute path, null for the system's certificates. */
  readonly tls: { readonly hostname: string; readonly ca: string | null } | null;
}

/** A request passes if all hold; null holds always. */
export interface AccessRule {
  readonly prefix: string | null;
  /** Id of the key that must have signed. */
  readonly key: string | null;
  /** Only over TLS. */
  readonly tls: boolean;
}

export interface NsNotify {
  readonly port: number;
  /** Also the primary of the SOA. */
  readonly primary: boolean;
  /** Own addresses. */
  readonly sources?: string[] | undefined;
  /** As they are written; not given: those of the system. */
  readonly resolvers?: string[] | undefined;
}

/** What a zone exchanges with other servers. A request passes a list if one rule fits. */
export interface ZoneTransfer {
  /** Ids of remotes; not empty makes a secondary. */
  readonly primaries: readonly string[];
  /** Ids of remotes that are notified of changes. */
  readonly notify: readonly string[];
  /** The servers of its NS records are notified too. */
  readonly notifyNs?: NsNotify;
  /** Its groups in the catalogs that are produced; sorted. */
  readonly catalogGroups?: readonly string[];
  /** It is such a catalog itself. */
  readonly isProduced?: true;
  readonly allowTransfer: readonly AccessRule[];
  /** Beside the primaries. */
  readonly allowNotify: readonly AccessRule[];
  /** Each has a key. */
  readonly allowUpdate: readonly AccessRule[];
  /** The zone lists other zones (RFC 9432): how those are served; null for all other zones. */
  readonly catalog: CatalogTemplates | null;
  /** What a transfer makes of steered names. */
  readonly steered: "refuse" | "flatten";
}

/** What a catalog's members have of their own. */
export interface MemberTemplate {
  /** Without primaries such members are not served; `catalog` is null. */
  readonly transfer: ZoneTransfer;
  readonly strict: boolean;
  readonly dnssec?: SigningPolicy | "off";
}

export interface CatalogTemplates {
  /** Of members whose groups are none of those below. */
  readonly members: MemberTemplate;
  /** In the order of choice. */
  readonly groups: readonly { readonly group: string; readonly template: MemberTemplate }[];
}

/** A zone whose queries are answered by others. */
export interface Forwarding {
  /** Resolvers in the order of choice; at least one. */
  readonly upstreams: readonly ServerAddress[];
  /** Whose queries are forwarded. */
  readonly allow: readonly AccessRule[];
}

/** One zone. Folders and globs are expanded by the loader into one Zone each. */
export interface Zone {
  /** Apex in lower-case text form with a trailing dot. */
  readonly apex: string;
  /** Absolute path of the master file; of a secondary, where what it received is kept. */
  readonly file: string;
  readonly steered: SteeredNames;
  /** By the owners of ALIAS records; not given: none has regions. */
  readonly aliases?: Readonly<Record<string, AliasRegions>> | undefined;
  readonly transfer: ZoneTransfer;
  /** Its access lists that name remotes, as they are written: `transfer` has only their addresses. */
  readonly writtenLists?: Readonly<Record<string, unknown>>;
  /** Warnings refuse it, too. */
  readonly strict?: boolean;
  /** Not given: it is not signed, or stays signed if it was. */
  readonly dnssec?: SigningPolicy | "off";
  /** Such a zone has no data here, and its `file` is empty. */
  readonly forward?: Forwarding;
  /** It has no row in `zones`, only a file in a zone folder. */
  readonly isFromFolder?: true;
  /** All its records are in the store, and its `file` is empty. */
  readonly isFromStore?: true;
  /** It was made by API: its settings are in the store, and the files do not name it. */
  readonly isFromApi?: true;
}

/** How a zone is signed: `dnssec: on`, or a row of `signing`. */
export interface SigningPolicy {
  readonly id: string;
  /** Its number in DNSKEY records. Not given: that of the keys which the zone has, else 13. */
  readonly algorithm?: number | undefined;
  /** Not given: what the zone has, else NSEC. */
  readonly denial?: "nsec" | "nsec3" | undefined;
  readonly validitySecs: number;
  readonly renewSecs: number;
  /** Lifetime of the key that signs the zone. Not given: no rollovers by time, and a new zone gets a single key. */
  readonly zskSecs?: number | undefined;
  /** Lifetime of the key that the parent knows. Not given: unlimited. */
  readonly kskSecs?: number | undefined;
  readonly dnskeyTtlSecs: number;
  /** Added to each wait of a rollover. */
  readonly marginSecs: number;
  /** How often the parent is asked while it is waited for. */
  readonly parentCheckSecs: number;
  /** Addresses of the parent's servers, with ports. Empty: they are looked up. */
  readonly parents: readonly string[];
  /** Addresses of other providers that sign the zone too (RFC 8901). */
  readonly providers: readonly string[];
  /** A zone gets no first keys, and is not served unsigned. */
  readonly awaitsImport?: true | undefined;
  /** Those of a primary. A zone is not served unsigned. */
  readonly replacesSignatures?: true | undefined;
}

/** What the SOA and NS records of a new zone are made from. */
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

/** A catalog zone that this server produces (RFC 9432). It joins the zones when it has records. */
export interface ProducedCatalog {
  readonly apex: string;
  /** Patterns of its members. */
  readonly zones: readonly string[];
  readonly exceptZones: readonly string[];
  readonly transfer: ZoneTransfer;
}

/** Everything the operator wants, at one revision. Lists are sorted by id. */
export interface DesiredState {
  readonly pops: readonly Pop[];
  readonly pools: readonly Pool[];
  readonly probes: readonly Probe[];
  /** Not given: none, as in a state that was kept by an older release. */
  readonly loads?: readonly LoadSource[];
  /** Not given: none. */
  readonly sources?: readonly DiscoverySource[];
  /** Networks of special addresses that may come from outside. Not given: none. */
  readonly allowAddresses?: readonly string[];
  readonly maps: readonly GeoMap[];
  readonly policies: readonly Policy[];
  readonly keys: readonly TsigKey[];
  readonly remotes: readonly Remote[];
  /** Not given: none. */
  readonly signing?: readonly SigningPolicy[];
  readonly zones: SortedList<Zone>;
  /** What the files say. Not given: unknown, as in a state that was kept by an older release. */
  readonly written?: readonly WrittenRow[];
  /** Of the export that the files come from. Not given: of none. */
  readonly exportNumber?: number;
  /** The `StorePoint` at which that export was made. */
  readonly exportPoint?: string;
  /** The changes by API that were suspended then, each as its `resourceText`. */
  readonly exportOmits?: readonly string[];
  /** In a cluster: the revision that brings these files into force. */
  readonly revision?: number | undefined;
  /** Only after a rollback: the first revision that had them. */
  readonly restores?: number | undefined;
  /** Not given: none. */
  readonly catalogs?: readonly ProducedCatalog[];
  /** The fields of this section, for zones that are made by API. Not given: none. */
  readonly zoneDefaults?: Readonly<Record<string, unknown>>;
  /** Not given: the defaults of the section. */
  readonly zoneTemplate?: ZoneTemplate;
}

/** With its zones in an array, as the files give it. It can be saved, and sent to other threads. */
export interface PlainState extends DesiredState {
  readonly zones: readonly Zone[];
}
