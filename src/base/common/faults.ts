// SPDX-License-Identifier: Apache-2.0
/**
 * The catalogue of errors and warnings about an operator's input. The code calls them faults, and
 * the manual calls them findings.
 *
 * A fault is a value, not an exception. A check records the fault and continues, so that one run of
 * `azimuth check` reports every problem. A running server keeps the last good data.
 *
 * The check supplies the key, the place and the detail. The catalogue supplies the severity and the
 * rule. For example, `fault("ZONE_NO_SOA", place, "example.org. has no SOA")` is printed as:
 *
 *   example.org.zone error ZONE_NO_SOA example.org. has no SOA
 *     a zone must have an SOA at its apex (RFC 1034 §4.2.1)
 *
 * Logs and API replies often show only the detail, so it must make sense without the rule. Scripts
 * match on the keys, so a released key is never renamed. docs/reference/gen/faults.md is generated
 * from this file.
 */

export type Severity = "error" | "warning";

/** One kind of fault. */
export interface FaultRow {
  readonly severity: Severity;
  /** The rule that was broken, as one sentence without a full stop. */
  readonly text: string;
  /** The RFC section or the page of the manual that explains the rule. */
  readonly see?: string;
}

export const faults = {
  // Reading and compiling files
  FILE_UNREADABLE: { severity: "error", text: "the file cannot be read" },
  COMPILER_FAILED: {
    severity: "error",
    text: "the compiler thread stopped before it finished; the previous version is still served",
  },
  MEMORY_SHORT: {
    severity: "error",
    text: "the server has too little memory for this; the previous version is still served",
  },
  SET_ASIDE: {
    severity: "error",
    text: "the server failed twice during this work, and does not repeat it; the previous version is still served",
  },

  // The configuration, and the keys, secrets and certificates that it names
  CONFIG_YAML: {
    severity: "error",
    text: "the file must be well-formed YAML in UTF-8 or UTF-16",
    see: "YAML 1.2",
  },
  CONFIG_EMPTY: {
    severity: "error",
    text: "a configuration must have zones or zoneFolders; to serve no zones on purpose, write `zones: {}`",
  },
  CONFIG_ENDS_TRANSFERS: {
    severity: "error",
    text: "the first steered name of a zone would end the transfers to its secondaries; set `transferSteered: flatten`, or empty `allowTransfer`",
    see: "docs/transfers.md",
  },
  CONFIG_CATALOG_PRIVATE: {
    severity: "error",
    text: "a catalog whose wildcards match a private zone needs `includePrivate`",
    see: "docs/transfers.md",
  },
  CONFIG_ZONES_REMOVED: {
    severity: "error",
    text: "a change that removes most of the zones, or all of a folder, is not applied automatically; use `azimuth reload --force` to apply it",
    see: "docs/run.md",
  },
  CONFIG_EXPORT_LINE_LOST: {
    severity: "error",
    text: "a file without the first line of the export that it replaces would take back changes by API; use `azimuth reload --force` to apply it",
    see: "docs/changes.md",
  },
  CONFIG_SHARED: {
    severity: "warning",
    text: "in a cluster, only the section `node` of this file is used; `azimuth apply` changes the other sections on all servers",
    see: "docs/cluster.md",
  },
  CONFIG_OVERRIDE: {
    severity: "warning",
    text: "the files should agree with what was changed by API; if both changed the same field, the files win",
    see: "docs/resources.md",
  },
  CONFIG_NOT_LOOKED_UP: {
    severity: "warning",
    text: "offline commands do not look up endpoints; they use only the results that a server has stored",
    see: "docs/discovery.md",
  },
  CONFIG_TOO_LARGE: {
    severity: "error",
    text: "a configuration must stay within the limits for size, nesting depth and YAML aliases",
  },
  CONFIG_KEY_TWICE: {
    severity: "error",
    text: "a key may appear only once in a mapping",
    see: "YAML 1.2 §3.2.1.1",
  },
  CONFIG_KEY_UNKNOWN: {
    severity: "error",
    text: "only the keys listed in the reference are allowed",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_KEY_MISSING: {
    severity: "error",
    text: "a required key must be given",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_KEYS_EXCLUSIVE: {
    severity: "error",
    text: "keys that exclude each other may not be combined",
  },
  CONFIG_TYPE: {
    severity: "error",
    text: "a value must have the type that its key requires",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_RANGE: {
    severity: "error",
    text: "a value must be within the bounds of its key",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_VALUE: {
    severity: "error",
    text: "a value must be one that its key accepts",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_ADDRESS: {
    severity: "error",
    text: "an address must be complete and have no port",
    see: "RFC 4291 §2.2",
  },
  CONFIG_PREFIX: {
    severity: "error",
    text: "a network must have the form address/length, and all bits after the length must be zero",
    see: "RFC 4632 §3.1",
  },
  CONFIG_NAME: {
    severity: "error",
    text: "a domain name has labels of 1 to 63 bytes and at most 255 bytes in total",
    see: "RFC 1035 §2.3.4",
  },
  CONFIG_LISTEN: {
    severity: "error",
    text: "a listen address must have a form such as 192.0.2.1:53, [2001:db8::1]:53, *:53 or :53, and may be listed only once",
  },
  CONFIG_API_RIGHTS_OPEN: {
    severity: "warning",
    text: "on a loopback address, `rights` have no effect while requests without a token have the role `operate`",
    see: "docs/api.md",
  },
  TLS_CERTIFICATE: {
    severity: "error",
    text: "a certificate and its key must be usable; until they are, the previous ones stay in use",
    see: "docs/transports.md",
  },
  CERTIFICATE_EXPIRY: {
    severity: "warning",
    text: "a certificate of this server has expired, or is in the last quarter of its lifetime and has at most 30 days left",
    see: "docs/transports.md",
  },
  CONFIG_REFERENCE: {
    severity: "error",
    text: "an id must refer to something that is configured",
  },
  CONFIG_POLICY_CHAIN: {
    severity: "error",
    text: "a policy may refer only to policies with the same map, and the references must not form a loop or be nested too deeply",
    see: "docs/steer.md",
  },
  CONFIG_STRATEGY: {
    severity: "error",
    text: "all strategies must load and return a number for each POP",
    see: "docs/load.md",
  },
  CONFIG_LIMIT: {
    severity: "error",
    text: "the configuration must stay within the limits of the server",
    see: "docs/reference/gen/limits.md",
  },
  CONFIG_LIMIT_NEAR: {
    severity: "warning",
    text: "the configuration is close to a limit of the server and has little room to grow",
    see: "docs/reference/gen/limits.md",
  },
  CONFIG_POOL_EMPTY: {
    severity: "warning",
    text: "a pool without endpoints serves no clients",
  },
  CONFIG_ENDPOINT_EMPTY: {
    severity: "error",
    text: "an endpoint must have an address, a target or records",
  },
  CONFIG_RECORD: {
    severity: "error",
    text: "a record must be written as in a zone file, with fully qualified names",
    see: "docs/steer.md",
  },
  CONFIG_PROBE_SLOW: {
    severity: "warning",
    text: "all attempts of a probe should end before its next round",
  },
  CONFIG_PROBE_HOST_FORM: {
    severity: "warning",
    text: "`host` should be a host name or address, with an optional port; a running server sends other text unchanged, but `azimuth check` refuses it",
  },
  CONFIG_PROBE_PORT: {
    severity: "warning",
    text: "port 443 should be probed with TLS (`https`, `grpcs`), and port 80 without",
    see: "docs/probes.md",
  },
  CONFIG_PROBE_HOST: {
    severity: "warning",
    text: "a probe or load request that uses TLS should set `host` to the name in the endpoint's certificate",
    see: "docs/probes.md",
  },
  SECRET_FILE: {
    severity: "error",
    text: "a secret file must be readable and in a known format; until it is, the previous key stays in use",
    see: "docs/transfers.md",
  },
  SECRET_FILE_ABSENT: {
    severity: "warning",
    text: "a follower lacks the file of a key that it needs for no transfer; it passes updates with that key on to the voters",
    see: "docs/follow.md",
  },
  SECRET_FILE_INCOMPLETE: {
    severity: "warning",
    text: "a secret should be complete base64; a running server accepts it without its final `=`, but `azimuth check` does not",
  },
  SECRET_FILE_NAME: {
    severity: "warning",
    text: "a key should have the name that is in its secret file; the other server knows it only by that name",
    see: "docs/transfers.md",
  },
  DNSSEC_SOURCE_SIGNED: {
    severity: "error",
    text: "a zone that Azimuth signs may have no RRSIG, NSEC or NSEC3 records of its own",
    see: "docs/dnssec.md",
  },
  DNSSEC_KEYS_UNUSABLE: {
    severity: "error",
    text: "the keys of a zone must be able to sign the whole zone; the last signed version is still served",
    see: "RFC 4035 §2",
  },
  DNSSEC_NOT_VERIFIED: {
    severity: "error",
    text: "new signatures must verify; restore the key file from a backup; until then, the last signed version is served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_FOREIGN_KEY: {
    severity: "warning",
    text: "the keys of another provider should use the same algorithm as the zone's own keys, and have different key tags",
    see: "RFC 8901 §4",
  },
  DNSSEC_RRSET_TOO_LARGE: {
    severity: "warning",
    text: "an RRset should fit into one message with its signatures, or validating resolvers cannot use it",
    see: "RFC 4035 §3.1.1",
  },
  DNSSEC_REFLECT: {
    severity: "warning",
    text: "a REFLECT record has no effect in a zone that Azimuth signs, because all answers are signed in advance",
    see: "docs/reflect.md",
  },
  ZONEMD_MISMATCH: {
    severity: "error",
    text: "a zone with `zonemd: verify` must have a ZONEMD that matches its records",
    see: "RFC 8976 §4",
  },
  ZONEMD_NOT_MADE: {
    severity: "warning",
    text: "no ZONEMD can be made for a zone with steering, ALIAS records, automatic hints or another signer",
    see: "docs/transfers.md",
  },
  DNSSEC_ZONEMD: {
    severity: "warning",
    text: "a zone that Azimuth signs should have no ZONEMD, because signing changes its digest; `zonemd: generate` makes a new one",
    see: "RFC 8976 §3",
  },
  DNSSEC_KEY_MISSING: {
    severity: "error",
    text: "each signing key of a zone needs its key file; no new key is generated in its place, and the last signed version is still served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_KEY_UNREADABLE: {
    severity: "error",
    text: "the server must be able to read the key files of a zone; until it can, the last signed version is served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_KEY_DAMAGED: {
    severity: "error",
    text: "a key file must contain the private key for its DNSKEY record; until it does, the last signed version is served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_KEY_UNSAVED: {
    severity: "error",
    text: "a new key is used only after it is saved to disk and, in a cluster, copied to the other signers",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_STATE_UNREADABLE: {
    severity: "error",
    text: "the stored key state of a zone must be readable; it is not recreated, and the last signed version is still served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_NOT_IMPORTED: {
    severity: "error",
    text: "a zone whose signing policy has `imported` is not served until its keys are imported",
    see: "docs/dnssec-moving.md",
  },
  DNSSEC_FOREIGN_DS: {
    severity: "error",
    text: "no key is generated while the parent has DS records that match none of the zone's keys; import the keys, or have the DS removed",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_NO_KEYS: {
    severity: "error",
    text: "a zone gets its first keys only when its parent is seen to have no DS; until then, a new zone is not served",
    see: "docs/dnssec-keys.md",
  },
  DNSSEC_EARLIER_KEYS: {
    severity: "error",
    text: "a cluster without keys generates none while a follower serves zones that an earlier cluster has signed; restore a backup, or have the DS removed",
    see: "docs/dnssec-cluster.md",
  },
  DNSSEC_KEY_AWAITED: {
    severity: "error",
    text: "a server can sign a zone only after the zone's keys are generated, or fetched from the cluster",
    see: "docs/dnssec-cluster.md",
  },
  API_CLIENT_CA: {
    severity: "error",
    text: "`clientCa` must contain PEM certificates; until it does, the previous ones stay in use",
    see: "docs/api.md",
  },
  API_PROVIDER_CA: {
    severity: "error",
    text: "the file `ca` of `oidc` must contain PEM certificates; until it does, signing in may fail",
    see: "docs/sign-in.md",
  },
  WEBHOOK_CA: {
    severity: "error",
    text: "the file `ca` of a webhook must contain PEM certificates; until it does, nothing is sent to it",
    see: "docs/monitor.md",
  },
  DATABASE_CA: {
    severity: "error",
    text: "the file `ca` of a geographic database must contain PEM certificates; until it does, no new version is downloaded",
    see: "docs/maps.md",
  },
  REMOTE_CERTIFICATE: {
    severity: "error",
    text: "`certificate` and `key` of a remote must be matching PEM files; until they are, no connection is made to that remote",
    see: "docs/transfers.md",
  },
  TLS_CLIENT_USAGE: {
    severity: "warning",
    text: "most servers refuse a client certificate whose extended key usage lacks clientAuth, as that of public authorities does; issue one with an authority of your own",
    see: "docs/transfers.md",
  },
  TLS_CLIENT_CA_MISSING: {
    severity: "warning",
    text: "a rule with `certificate` admits nobody on a server without `node.tls.clientCa`",
    see: "docs/transfers.md",
  },
  TLS_LISTENER_MISSING: {
    severity: "warning",
    text: "a rule or a remote with `tls` in `allowTransfer` admits nobody on a server without `node.tls.listen`",
    see: "docs/transfers.md",
  },
  REMOTE_CA: {
    severity: "error",
    text: "the file `ca` of a remote must contain PEM certificates; until it does, no zone is transferred from that remote",
    see: "docs/transfers.md",
  },
  PROBE_CA: {
    severity: "error",
    text: "the file `ca` of a probe must contain PEM certificates; without them the probe sends no requests",
    see: "docs/probes.md",
  },
  PROBE_SECRET: {
    severity: "warning",
    text: "the files in `tokenFile` and `headerFiles` of a probe should be readable and contain one line; until they do, the probe is not sent",
    see: "docs/probes.md",
  },
  PROBE_ICMP: {
    severity: "warning",
    text: "ICMP probes need the native addon, and a ping socket or CAP_NET_RAW; without them they are not sent",
    see: "docs/probes.md",
  },
  PROBE_COMMAND: {
    severity: "warning",
    text: "the program of a `command` probe should be an executable file in the folder `node.commands`; until then it is not run",
    see: "docs/probes.md",
  },
  LOAD_CERTIFICATE: {
    severity: "error",
    text: "`certificate` and `key` of an entry in `loads` must be matching PEM files; until they are, the previous ones stay in use",
    see: "docs/load.md",
  },
  CLUSTER_CERTIFICATE: {
    severity: "error",
    text: "`node.cluster` needs usable PEM files, and a valid certificate for `node.name`; until then, the previous ones stay in use",
    see: "docs/cluster.md",
  },
  CONFIG_MAP_NO_DEFAULT: {
    severity: "error",
    text: "a map must have a default location for clients that it cannot locate otherwise",
  },
  CONFIG_LOCATION: {
    severity: "error",
    text: "a location must have the form CONTINENT, CONTINENT/COUNTRY, …/SUBDIVISION or …/CITY",
    see: "ISO 3166",
  },
  CONFIG_COUNTRY: {
    severity: "error",
    text: "a country must be an ISO 3166-1 code of two capital letters; Kosovo is XK",
    see: "ISO 3166-1",
  },
  CONFIG_COUNTRY_UNKNOWN: {
    severity: "warning",
    text: "a country should be an ISO 3166-1 code; a running server accepts other codes, but `azimuth check` does not",
    see: "ISO 3166-1",
  },
  CONFIG_LOCATION_UNREACHABLE: {
    severity: "warning",
    text: "a policy should use only locations that its map can distinguish",
  },
  CONFIG_NETWORK_TWICE: {
    severity: "error",
    text: "a network or AS number may belong to only one rule of a map",
  },
  CONFIG_POLICY_NO_DEFAULT: {
    severity: "error",
    text: "a policy needs default pools for the clients that match no other rule",
  },
  CONFIG_ZONE_TWICE: {
    severity: "error",
    text: "a zone may have only one file",
  },
  CONFIG_ZONE_NO_FILE: {
    severity: "error",
    text: "a zone must have its own file or one in a zone folder",
  },
  CONFIG_ZONE_FOLDER_EMPTY: {
    severity: "warning",
    text: "a zone folder or glob should match at least one zone file",
  },
  CONFIG_ZONE_FILE_NAME: {
    severity: "warning",
    text: "a file in a zone folder should have the name of its zone, with or without `.zone`",
    see: "docs/configure.md",
  },
  CONFIG_STEER_OUTSIDE: {
    severity: "error",
    text: "a steered name must be the apex of the zone or below it",
  },
  CONFIG_STEER_DOT: {
    severity: "warning",
    text: "the zone name is appended to a steered name unless it ends in a dot or in the zone name",
    see: "docs/reference/gen/config.md",
  },
  CONFIG_STEER_TWICE: {
    severity: "error",
    text: "a name and type may be steered by only one policy",
  },
  CONFIG_STEER_CNAME: {
    severity: "error",
    text: "a name with a CNAME may have no other types",
    see: "RFC 2181 §10.1",
  },
  CONFIG_HOST_CIRCLE: {
    severity: "error",
    text: "the `host` of an endpoint must not be a name that is answered from the endpoint's own pool",
    see: "docs/discovery.md",
  },
  CONFIG_STEER_KIND: {
    severity: "error",
    text: "each endpoint needs data for the steered types: an address for A and AAAA, a `target` for CNAME, `records` for other types",
  },
  CONFIG_STEER_NO_ADDRESS: {
    severity: "warning",
    text: "at least one endpoint should have an answer for each steered type",
  },
  CONFIG_COOKIE_SECRET: {
    severity: "error",
    text: "a cookie secret must have 32 hexadecimal digits",
    see: "RFC 9018 §4.4",
  },
  CONFIG_SECRET: {
    severity: "error",
    text: "a secret must be written in base64",
    see: "RFC 4648 §4",
  },
  CONFIG_KEY_MD5: {
    severity: "warning",
    text: "HMAC-MD5 must not be used for TSIG any more",
    see: "RFC 8945 §6",
  },
  CONFIG_SECRET_SHORT: {
    severity: "warning",
    text: "a TSIG secret should be about as long as the output of its hash function",
    see: "RFC 8945 §8",
  },
  CONFIG_UPDATE_OPEN: {
    severity: "error",
    text: "updates of a zone must require a key",
    see: "RFC 3007 §3",
  },
  CONFIG_CATALOG_PRIMARIES: {
    severity: "error",
    text: "the member zones of a catalog need primaries from which they can be transferred",
  },
  CONFIG_ADDRESS_TWICE: {
    severity: "warning",
    text: "the endpoints of a pool should have different addresses",
  },
  CONFIG_POOL_TWICE: {
    severity: "warning",
    text: "a list of pools should name each pool only once",
  },
  CONFIG_SHARES: {
    severity: "error",
    text: "the shares of a policy, including those of the policies that it refers to, must stay within the limits",
    see: "docs/policies.md",
  },
  CONFIG_SKIP: {
    severity: "error",
    text: "every rule of a policy with `skip` needs endpoints at more POPs than are skipped",
    see: "docs/policies.md",
  },
  CONFIG_NO_EFFECT: {
    severity: "warning",
    text: "this option has no effect here",
  },
  CONFIG_UNUSED: {
    severity: "warning",
    text: "this part of the configuration is not used",
  },
  DNSSEC_BUDGET: {
    severity: "error",
    text: "the steered names of all signed zones may need at most node.signing.variantsMax signatures",
    see: "docs/dnssec.md",
  },
  DNSSEC_HINT_TARGETS: {
    severity: "warning",
    text: "in a zone with `dnssec: on`, the auto hints of an RRset are filled in for one steered target only",
    see: "docs/dnssec.md",
  },
  DNSSEC_NO_DELEGATION: {
    severity: "error",
    text: "a signed zone must delegate each zone below it; add the NS records where Azimuth cannot",
    see: "RFC 4035 §5.2",
  },
  DNSSEC_FAILED: {
    severity: "error",
    text: "signing was interrupted and will be retried; the last signed version is still served",
  },
  DNSSEC_NOT_RECEIVED: {
    severity: "error",
    text: "a server without private keys must receive the signed zone from a signer in its cluster",
  },
  DNSSEC_TIMES: {
    severity: "warning",
    text: "signatures and keys should last longer than the records stay in caches",
    see: "RFC 6781 §4.4.1",
  },

  // Zone files and their records
  ZONE_SIGNED_SERIAL: {
    severity: "error",
    text: "a zone that is signed elsewhere and has secondaries needs a higher serial with each change",
    see: "RFC 1982 §3.2, RFC 1912 §2.2",
  },
  ZONE_PARENTHESES: {
    severity: "error",
    text: "every opening parenthesis needs a closing one",
    see: "RFC 1035 §5.1",
  },
  ZONE_QUOTE: {
    severity: "error",
    text: "a quoted string must end on the line where it begins",
    see: "RFC 1035 §5.1",
  },
  ZONE_TOKENS: {
    severity: "error",
    text: "a record or directive may have at most 65,600 fields and 16 MiB",
  },
  ZONE_DIRECTIVE: {
    severity: "error",
    text: "a line that begins with a dollar sign must be $ORIGIN, $TTL, $INCLUDE or $GENERATE with valid arguments",
    see: "RFC 1035 §5.1, RFC 2308 §4",
  },
  ZONE_OWNER: {
    severity: "error",
    text: "a record must have a domain name as its owner, or follow a record that has one",
    see: "RFC 1035 §5.1",
  },
  ZONE_OUTSIDE: {
    severity: "warning",
    text: "every owner must be the apex or below it; other records are ignored",
    see: "RFC 1034 §4.2",
  },
  ZONE_TTL: {
    severity: "error",
    text: "a TTL must be a number of seconds of at most 32 bits, or numbers with the units w d h m s",
    see: "RFC 2181 §8",
  },
  ZONE_NO_TTL: {
    severity: "error",
    text: "a record without a TTL needs a $TTL, a previous record or an SOA to take it from",
    see: "RFC 2308 §4",
  },
  ZONE_TTL_UNSET: {
    severity: "warning",
    text: "a zone file should set its default TTL with $TTL; without it, name servers differ in the TTL that they assume",
    see: "RFC 2308 §4",
  },
  ZONE_CLASS: {
    severity: "error",
    text: "every record of a zone must have the class IN",
    see: "RFC 2181 §5",
  },
  ZONE_TYPE: {
    severity: "error",
    text: "the type of a record must be a mnemonic or TYPEnnn",
    see: "RFC 3597 §5",
  },
  ZONE_META_TYPE: {
    severity: "error",
    text: "query types and OPT, TSIG and TKEY may not appear in a zone",
    see: "RFC 6895 §3.1",
  },
  ZONE_RDATA: {
    severity: "error",
    text: "the data of a record must be valid for its type",
    see: "RFC 1035 §5.1, RFC 3597 §5",
  },
  ZONE_RDATA_ODD: {
    severity: "warning",
    text: "data written as \\# should be valid for its type; invalid data is served unchanged",
    see: "RFC 3597 §5",
  },
  ZONE_RDATA_LEFT: {
    severity: "warning",
    text: "data written as \\# must be valid if the server itself uses the type; invalid records are ignored",
    see: "RFC 3597 §5",
  },
  ZONE_FORMAT: {
    severity: "error",
    text: "a zone file must be a text file in master file format, in ASCII, UTF-8 or UTF-16",
    see: "RFC 1035 §5",
  },
  ZONE_INCLUDE: {
    severity: "error",
    text: "$INCLUDE may be nested 10 levels deep and open at most 4,096 files",
    see: "RFC 1035 §5.1",
  },
  ZONE_GENERATE: {
    severity: "error",
    text: "$GENERATE needs a range of at most 65,536 steps, an owner, a type and data, and each step must produce a valid record",
  },
  ZONE_TOO_LARGE: {
    severity: "error",
    text: "a zone must stay within the limits for records and bytes",
  },
  ZONE_FAULTS_MANY: {
    severity: "error",
    text: "at most 1,000 errors of a zone are reported",
  },
  ZONE_WARNINGS_MANY: {
    severity: "warning",
    text: "at most 1,000 warnings of a zone are reported; errors are counted separately",
  },
  ZONE_NO_SOA: {
    severity: "error",
    text: "a zone must have an SOA at its apex",
    see: "RFC 1034 §4.2.1",
  },
  ZONE_SOA_MANY: {
    severity: "error",
    text: "a zone must have only one SOA",
    see: "RFC 1035 §5.2",
  },
  ZONE_SOA_NOT_AT_APEX: {
    severity: "error",
    text: "an SOA is allowed only at the apex",
    see: "RFC 1034 §4.2.1",
  },
  ZONE_NO_NS: {
    severity: "warning",
    text: "a zone should have at least one NS at its apex; without it, resolvers may not find the zone",
    see: "RFC 1034 §4.2.1",
  },
  ZONE_CNAME_NOT_ALONE: {
    severity: "error",
    text: "a name with a CNAME may have no other data",
    see: "RFC 2181 §10.1",
  },
  ZONE_CNAME_MANY: {
    severity: "error",
    text: "a name may have only one CNAME",
    see: "RFC 2181 §10.1",
  },
  ZONE_DNAME_MANY: {
    severity: "error",
    text: "a name may have only one DNAME",
    see: "RFC 6672 §2.4",
  },
  ZONE_BELOW_DNAME: {
    severity: "warning",
    text: "records below a DNAME are never returned",
    see: "RFC 6672 §2.4",
  },
  ZONE_TTL_MIXED: {
    severity: "warning",
    text: "all records of an RRset should have the same TTL; the lowest one is used",
    see: "RFC 2181 §5.2",
  },
  ZONE_TTL_RANGE: {
    severity: "warning",
    text: "a TTL above 2147483647 is treated as zero",
    see: "RFC 2181 §8",
  },
  ZONE_DUPLICATE: {
    severity: "warning",
    text: "a record should appear only once; the duplicate is ignored",
    see: "RFC 2181 §5",
  },
  ZONE_TARGET_CNAME: {
    severity: "warning",
    text: "the target of an NS, MX or SRV record should not be a CNAME",
    see: "RFC 2181 §10.3",
  },
  ZONE_DOT_MISSING: {
    severity: "warning",
    text: "the origin is appended to a name that does not end in a dot",
    see: "RFC 1035 §5.1",
  },
  ZONE_NAME_LETTERS: {
    severity: "warning",
    text: "an international name should be written in ASCII (xn--…), because clients ask for that form",
    see: "RFC 5890 §2.3.2.1",
  },
  ZONE_NAME_REMARK: {
    severity: "warning",
    text: "a comment begins with `;`, not with `#`; a name that begins with `#` is served as it is",
    see: "RFC 1035 §5.1",
  },
  ZONE_SOA_MAILBOX: {
    severity: "warning",
    text: "the mailbox of an SOA is written as a name, with a dot in place of the @",
    see: "RFC 1035 §8",
  },
  ZONE_TEXT_LETTERS: {
    severity: "warning",
    text: "non-ASCII text should be encoded in UTF-8; other bytes are served unchanged",
    see: "RFC 5198 §2",
  },
  ZONE_TEXT_QUOTES: {
    severity: "warning",
    text: "a string should be in straight quotes; curly quotes become part of the text, and spaces split it",
    see: "RFC 1035 §5.1",
  },
  ZONE_GLUE_MISSING: {
    severity: "warning",
    text: "a name server inside the zone needs an address record in the zone",
    see: "RFC 1034 §4.2.1",
  },
  ZONE_OCCLUDED: {
    severity: "warning",
    text: "below a delegation only the addresses of its name servers are returned",
    see: "RFC 2136 §7.18",
  },
  ZONE_RRSET_TOO_LARGE: {
    severity: "error",
    text: "an RRset must fit into one TCP message, together with header, question and OPT",
    see: "RFC 1035 §4.2.2",
  },
  ZONE_RRSET_CUT: {
    severity: "warning",
    text: "an RRset should fit into one TCP message; if it is larger, answers contain only its first records",
    see: "RFC 1035 §4.2.2",
  },
  ZONE_TYPES_CUT: {
    severity: "warning",
    text: "a name may have at most 255 types; if it has more, only those with the lowest numbers are served",
  },
  ZONE_WILDCARD_NS: {
    severity: "warning",
    text: "an NS record at a wildcard does not delegate anything",
    see: "RFC 4592 §4.2",
  },
  ZONE_ALIAS_UNFIT: {
    severity: "error",
    text: "a name may have only one ALIAS record, and no A, AAAA, CNAME or steered address beside it",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_LIMIT: {
    severity: "error",
    text: "the number of distinct ALIAS records must stay within the limits for one zone and for all zones",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_OPAQUE: {
    severity: "warning",
    text: "a record of type 65401 that cannot be used as an ALIAS is served as opaque data",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_NUMBER: {
    severity: "warning",
    text: "type 65401 with a name as its data is an ALIAS: write ALIAS, or use another type for private data",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_MISSING: {
    severity: "warning",
    text: "a name under `aliases` should have an ALIAS record",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_TARGET: {
    severity: "warning",
    text: "an ALIAS whose target cannot be resolved is answered with SERVFAIL",
    see: "docs/alias.md",
  },
  ZONE_ALIAS_PARAMS: {
    severity: "warning",
    text: "SVCB and HTTPS records of priority 0 should have no parameters",
    see: "RFC 9460 §2.4.2",
  },
  ZONE_REFLECT_UNUSED: {
    severity: "warning",
    text: "a REFLECT record works only if it is the only one at its name, the zone is unsigned, and the name has no other records of the queried type",
    see: "docs/reflect.md",
  },
  ZONE_ALPN_MISSING: {
    severity: "warning",
    text: "a record with no-default-alpn must also have alpn; otherwise clients ignore it",
    see: "RFC 9460 §7.1.1",
  },
  ZONE_HINT_NONE: {
    severity: "warning",
    text: "an auto hint is left out of answers if its target has no address of that family in this zone",
    see: "RFC 9460 §7.3",
  },
  ZONE_HINT_STATIC: {
    severity: "warning",
    text: "a hint with a fixed address does not change with its steered target; write `auto` as the value of the hint",
    see: "RFC 9460 §7.3",
  },
  ZONE_HINT_MANDATORY: {
    severity: "error",
    text: "a hint that may be left out of an answer cannot be mandatory",
    see: "RFC 9460 §8",
  },
  ZONE_HINT_SIGNED: {
    severity: "error",
    text: "a zone that is signed elsewhere may have no auto hints, because no signature covers the inserted address; with `dnssec: on` Azimuth signs them",
    see: "RFC 4035 §2.2",
  },
  ZONE_HINTS_MANY: {
    severity: "error",
    text: "an RRset has more auto hints than the server can fill in for one answer",
  },
  ZONE_STRICT: {
    severity: "error",
    text: "a zone with `strict: true` may have no warnings; a running server tolerates warnings about likely typing errors, but `azimuth check` does not",
    see: "RFC 2181 §5.2",
  },
  ZONE_AWAITS_REVISION: {
    severity: "error",
    text: "in a cluster, a server needs the revision of the zone file on which the stored record changes are based",
  },
  ZONE_STORE_UNREADABLE: {
    severity: "error",
    text: "the store, which holds the records that were changed at run time, must be readable",
  },
  ZONE_STEERED_OUTSIDE: {
    severity: "error",
    text: "a steered name must be inside its zone",
  },
  ZONE_STEERED_TYPE: {
    severity: "error",
    text: "types that belong to delegations, signatures or the zone itself cannot be steered",
  },
  ZONE_STEERED_STATIC: {
    severity: "error",
    text: "a name and type can be either steered or in the zone file, not both",
  },
  ZONE_CHANGE_RETURNS: {
    severity: "warning",
    text: "a zone file that equals an earlier version counts as a rollback; to remove a record of the API with an edit, also raise the serial",
    see: "docs/changes.md",
  },
  ZONE_EXPORT_LINE: {
    severity: "warning",
    text: "keep the first line of an exported zone file, which records the changes that it contains",
    see: "docs/changes.md",
  },
  ZONE_EXPORT_LINE_LOST: {
    severity: "error",
    text: "a zone file without the first line of the export that it replaces may take back changes by API; use `azimuth reload --force` to serve it",
    see: "docs/changes.md",
  },
  ZONE_EXPORT_STALE: {
    severity: "warning",
    text: "apply an export before any other version of that file, and while the change history still reaches back to the export",
    see: "docs/resources.md",
  },
  ZONE_STEERED_LEFT_OUT: {
    severity: "warning",
    text: "a name that was steered by API is no longer steered if the zone later gets records that conflict with it",
    see: "docs/resources.md",
  },
  ZONE_STEERED_CNAME: {
    severity: "error",
    text: "a name with a CNAME, steered or not, may have no other data",
    see: "RFC 2181 §10.1",
  },
  ZONE_STEERED_OCCLUDED: {
    severity: "error",
    text: "a steered name may not be at or below a delegation, or below a DNAME",
    see: "RFC 1034 §4.2.1",
  },

  // Zones that arrive with signatures
  ZONE_STEERED_SIGNED: {
    severity: "error",
    text: "a zone that is signed elsewhere may have no steered names, because no signature covers their answers; with `dnssec: on` Azimuth signs them",
    see: "RFC 4035 §2.2",
  },
  ZONE_NSEC3_ITERATIONS: {
    severity: "error",
    text: "NSEC3 may not use more iterations than validators accept",
    see: "RFC 9276 §3.2",
  },
  ZONE_NSEC3_PARAMETERS: {
    severity: "warning",
    text: "NSEC3 should use 0 iterations and no salt; they cost processor time and add no protection",
    see: "RFC 9276 §3.1",
  },
  ZONE_NSEC3_STRAY: {
    severity: "warning",
    text: "NSEC3 records that match no NSEC3PARAM of the apex are ignored",
    see: "RFC 5155 §7.1",
  },
  ZONE_NAMES_REMOVED: {
    severity: "error",
    text: "a file that was written in place and has lost most of its names may be unfinished; use `azimuth reload --force` to serve it",
    see: "docs/changes.md",
  },
  ZONE_BOGUS: {
    severity: "error",
    text: "a file that validators would reject does not replace a signed version that is still valid",
    see: "docs/dnssec-moving.md",
  },
  ZONE_RRSIG_MISSING: {
    severity: "warning",
    text: "every authoritative RRset of a signed zone should have an RRSIG",
    see: "RFC 4035 §2.2",
  },
  ZONE_RRSIG_EXPIRED: {
    severity: "warning",
    text: "every RRset needs a signature that has not expired",
    see: "RFC 4034 §3.1.5",
  },
  ZONE_RRSIG_EARLY: {
    severity: "warning",
    text: "every RRset needs a signature that is already valid",
    see: "RFC 4034 §3.1.5",
  },
  ZONE_RRSIG_STRAY: {
    severity: "warning",
    text: "an RRSIG that covers no RRset of its owner is ignored",
    see: "RFC 4035 §2.2",
  },
  ZONE_UNSIGNED: {
    severity: "warning",
    text: "a signed zone should have a signed SOA; without it, no signatures or proofs are sent",
    see: "RFC 4035 §2.2",
  },
  ZONE_DENIAL_MISSING: {
    severity: "warning",
    text: "a signed zone should have NSEC records, or NSEC3 records with an NSEC3PARAM, to prove that a name does not exist",
    see: "RFC 4035 §2.3",
  },
  ZONE_DENIAL_BROKEN: {
    severity: "warning",
    text: "the NSEC or NSEC3 records should form one closed chain over all names of the zone",
    see: "RFC 4034 §4.1.1",
  },
  ZONE_DENIAL_TTL: {
    severity: "warning",
    text: "the TTL of NSEC and NSEC3 should not exceed that of negative answers; if it does, the lower one is sent",
    see: "RFC 9077 §3",
  },

  // Maps and geographic databases
  MAP_PREFIX_INVALID: {
    severity: "error",
    text: "a network in a map must have the form address/length, and all bits after the length must be zero",
    see: "RFC 4291 §2.3",
  },
  MAP_PREFIX_TOO_LONG: {
    severity: "error",
    text: "a map can distinguish IPv6 clients only by their first 64 bits",
  },
  MAP_PREFIX_TWICE: {
    severity: "error",
    text: "a network may belong to only one rule of a map",
  },
  MAP_PREFIX_EMBEDDED: {
    severity: "warning",
    text: "clients in an IPv6 transition prefix are located by their embedded IPv4 address; list the IPv4 network instead",
    see: "RFC 6052 §2.2",
  },
  MAP_RULE_TWICE: {
    severity: "error",
    text: "a rule name may appear only once in a map",
  },
  MAP_LOCATION_UNKNOWN: {
    severity: "error",
    text: "a location must be a POP or a path of continent, country, subdivision and city",
  },
  MAP_COORDINATES_INVALID: {
    severity: "error",
    text: "coordinates must be a pair, with a latitude within 90 and a longitude within 180 degrees",
  },
  MAP_ASN_TWICE: {
    severity: "error",
    text: "an AS number may belong to only one rule of a map",
  },
  MAP_ASN_FILE_MISSING: {
    severity: "error",
    text: "rules for AS numbers need an ASN database",
  },
  MAP_ASN_UNSEEN: {
    severity: "warning",
    text: "the ASN database has no network of this AS",
  },
  MAP_REGIONS_TOO_MANY: {
    severity: "error",
    text: "a map may have at most 65535 regions",
  },
  MAP_DATABASE_CORRUPT: {
    severity: "error",
    text: "the file must be a complete and undamaged MaxMind database",
    see: "MaxMind DB format 2.0",
  },
  MAP_DATABASE_UNREACHED: {
    severity: "warning",
    text: "no address leads to some parts of the database, so networks may be missing",
  },
  MAP_DATABASE_COARSE: {
    severity: "warning",
    text: "the database is less detailed than the `granularity` of the map",
  },
  MAP_DATABASE_FIELDS: {
    severity: "warning",
    text: "the database should have the fields that the map needs, under names that Azimuth recognises",
    see: "docs/steer.md",
  },
  MAP_GEOFEED: {
    severity: "warning",
    text: "each line of a geofeed should have a network and a country; other lines are ignored",
    see: "RFC 8805 §2.1",
  },
  MAP_LATENCY: {
    severity: "warning",
    text: "each line of a latency file should have an address, a POP and milliseconds; other lines are ignored",
    see: "docs/load.md",
  },
  MAP_RESOLVERS: {
    severity: "warning",
    text: "each line of a resolver file should have a network and the location of its users, or the addresses of a resolver and a user; other lines are ignored",
    see: "docs/maps.md",
  },
  MAP_RESOLVERS_SIGNED: {
    severity: "warning",
    text: "`resolvers: learned` needs `node.reportAgent` in an unsigned zone, because validating resolvers answer names below a signed wildcard from their cache",
    see: "docs/maps.md",
  },
  MAP_LIST_REFUSED: {
    severity: "error",
    text: "a geofeed, or a list of resolvers or latencies, must be a file with usable entries; its last good version stays in use",
    see: "docs/maps.md",
  },
  MAP_DATABASE_NO_IPV6: {
    severity: "warning",
    text: "the database has no IPv6 networks; all IPv6 clients get the default location",
  },

  // Policies that are valid, but may steer or fail over badly
  STEER_DENIAL: {
    severity: "warning",
    text: "an outage should not give empty answers to only some clients, because some resolvers cache an empty answer for all their clients",
    see: "docs/caches.md",
  },
  STEER_IPV6_DENIAL: {
    severity: "warning",
    text: "either all clients of a name should get IPv6 addresses or none, because some resolvers cache an empty answer for all their clients",
    see: "docs/caches.md",
  },
  STEER_FAMILY: {
    severity: "error",
    text: "the branches of shares must have the same address families, unless the policy has `families`",
    see: "docs/policies.md",
  },
  STEER_ONE_POP: {
    severity: "warning",
    text: "clients should have endpoints at more than one POP, so that they can be moved when one fails",
    see: "docs/steer.md",
  },
  STEER_ROW_UNUSED: {
    severity: "warning",
    text: "a rule should name a location that exists in the database of its map",
    see: "docs/maps.md",
  },
  STEER_POP_PASSED: {
    severity: "warning",
    text: "clients near a POP should be sent to it; if their region is too large, use a finer map, or networks with a location",
    see: "docs/failover.md",
  },

  // Building the table, and verifying a saved one
  TABLE_FULL: {
    severity: "error",
    text: "the new zones, maps or policies do not fit into the memory reserved for them; the previous data is still served",
  },
  TABLE_NO_SOA: {
    severity: "error",
    text: "a zone without an SOA at its apex cannot be built",
    see: "RFC 1035 §5.2",
  },
  TABLE_RRSET_TOO_LARGE: {
    severity: "error",
    text: "an RRset must fit into one message",
    see: "docs/reference/gen/limits.md",
  },
  TABLE_NODE_TOO_FULL: {
    severity: "error",
    text: "an owner may have at most 255 RR types",
  },
  TABLE_TOO_MANY: {
    severity: "error",
    text: "the compiled data exceeds a fixed limit of the server",
    see: "docs/reference/gen/limits.md",
  },
  TABLE_HASH_FLOOD: {
    severity: "error",
    text: "too many names have the same hash value; they may have been chosen to collide",
    see: "docs/reference/gen/limits.md",
  },
  TABLE_REFERENCE: {
    severity: "error",
    text: "the data to be compiled refers to something that is missing or invalid",
  },
  TABLE_SEGMENT: {
    severity: "error",
    text: "a segment of the compiled table has the wrong position, kind or length",
  },
  TABLE_REF: {
    severity: "error",
    text: "a reference in the compiled table points outside its segment",
  },
  TABLE_SLOTS: {
    severity: "error",
    text: "a hash index in the compiled table does not match its entries",
  },
  TABLE_NODE: { severity: "error", text: "a zone node in the compiled table is malformed" },
  TABLE_NAME: { severity: "error", text: "a name in the table is malformed" },
  TABLE_RRSET: {
    severity: "error",
    text: "an RRset in the table is malformed",
  },
  TABLE_ZONE: {
    severity: "error",
    text: "a zone header in the compiled table does not match the zone's data",
  },
  TABLE_MAP: {
    severity: "error",
    text: "a compiled map does not cover every IPv4 and IPv6 address exactly once",
  },
  TABLE_STEERING: {
    severity: "error",
    text: "a policy, endpoint or POP in the table is malformed",
  },
  TABLE_DIRECTORY: {
    severity: "error",
    text: "the directory of the compiled table does not match the segments that it lists",
  },
  TABLE_DENIAL: {
    severity: "error",
    text: "the NSEC or NSEC3 records of a signed zone are out of order",
    see: "RFC 4034 §6.1, RFC 5155 §7.1",
  },
  TABLE_DIGEST: {
    severity: "error",
    text: "a checksum in the compiled table does not match its data",
  },
  TABLE_FINGERPRINT: {
    severity: "error",
    text: "the table was saved by a version of Azimuth that uses a different format",
  },
  TABLE_IMAGE: {
    severity: "error",
    text: "the file is not a saved table, or it is incomplete",
  },
} as const satisfies Record<string, FaultRow>;

export type FaultKey = keyof typeof faults;

/** A position in the operator's input. Line and column count from 1; line 0 means the whole file. */
export interface Place {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** One error or warning that a check has found. */
export interface Fault {
  readonly key: FaultKey;
  readonly place: Place;
  /** What is wrong in this case, using the names that the operator wrote. */
  readonly detail: string;
  /** Another server is still working on this, so a change that needs its result keeps waiting. */
  readonly isLate?: true;
}

export function fault(key: FaultKey, place: Place, detail: string): Fault {
  return { key, place, detail };
}

export function severityOf({ key }: Fault): Severity {
  return faults[key].severity;
}

function isError(finding: Fault): boolean {
  return severityOf(finding) === "error";
}

/** Returns a copy with the errors before the warnings. Each group keeps its order. */
export function errorsFirst(findings: readonly Fault[]): readonly Fault[] {
  const rank = (finding: Fault): number => (isError(finding) ? 0 : 1);
  return [...findings].sort((a, b) => rank(a) - rank(b));
}

/** Picks the finding for a message that has room for only one: the first error, or else the first warning. */
export function mainFault(findings: readonly Fault[]): Fault | undefined {
  return findings.find(isError) ?? findings[0];
}

export function errorsOf(findings: readonly Fault[]): Fault[] {
  return findings.filter(isError);
}

export function hasError(findings: readonly Fault[]): boolean {
  return findings.some(isError);
}
