// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of `azimuth.yaml`: the options of this node, zone folders, and the sections of the
 * resources, which are defined in src/steering/resource/schema/schema.ts.
 *
 * An option is one row: key, type, default, bounds, unit, meaning. The JSON schema of editors, the
 * reference page and the sample are generated from the rows (scripts/gen/config.ts), so a default
 * is written only once. `deferStrictObject` is a strict zod object whose fields are built on first
 * use. With `prefault({})`, a missing mapping gets the defaults of its fields.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { UDP_PLAIN_SIZE_MAX, UDP_SIZE_MAX, WORKERS_MAX } from "../../base/layout/limits.ts";
import {
  flag,
  integer,
  nameField,
  networkField,
  oneOf,
  pathField,
  pattern,
  pushFieldIssue,
  text,
} from "../../steering/resource/fields.ts";
import { sectionDocs, sections } from "../../steering/resource/schema/schema.ts";
import { allowAddressesField } from "../../steering/resource/schema/schema-sources.ts";
import { zoneTemplateFields } from "../../steering/resource/schema/schema-template.ts";
import {
  serverAddress,
  zoneDefaultsFields,
} from "../../steering/resource/schema/schema-transfer.ts";
import { parseListen } from "./listen.ts";
import { anycastFields } from "./node/schema-anycast.ts";
import { apiAccessFields } from "./node/schema-api.ts";
import { clusterFields } from "./node/schema-cluster.ts";
import { databasesField } from "./node/schema-databases.ts";
import { cookieFields, extendedErrorsField, identityFields } from "./node/schema-edns.ts";
import { privateSubnetsFromField, rateLimitFields } from "./node/schema-limits.ts";
import { dnsListenField, listenField, reachableField } from "./node/schema-listen.ts";
import { overloadFields } from "./node/schema-overload.ts";
import { nodeSigningFields } from "./node/schema-signing.ts";
import { dnstapFields, otlpFields, webhooksField } from "./node/schema-telemetry.ts";
import { STATE_DEFAULT, TABLE_MIB, XDP_PLAN_MIB } from "./node/section.ts";

const apiField = z
  .string()
  .check((context) => {
    if (context.value === "off") return;
    const meansOff = /^(?:off|false|no|none|disabled)$/i.test(context.value);
    const listen = meansOff ? "write off for no API" : parseListen(context.value, "8443");
    if (typeof listen === "string") pushFieldIssue(context, "CONFIG_LISTEN", listen);
  })
  .meta({
    description:
      "Address of the HTTP API and the metrics, or `off`. On a loopback address they need no password. On any other one they need TLS and a token or client certificate of `apiAccess`.",
    "x-type": "address:port or off",
  });

const logFields = deferStrictObject(() => ({
  level: oneOf(
    ["trace", "debug", "info", "warn", "error", "silent"],
    "Lowest severity that is logged.",
  ).default("info"),
})).meta({ description: "Logs." });

const limitFields = deferStrictObject(() => ({
  tableMiB: integer({
    min: TABLE_MIB.min,
    max: TABLE_MIB.max,
    unit: "MiB",
    doc: "Size limit of the table with all zones, maps and policies. Memory is used only as the table grows; with `xdp` all of it is allocated at the start, and the limit is 256 by default and 512 at most. A zone that cannot fit is refused.",
  }).default(TABLE_MIB.default),
  xdpPlanMiB: integer({
    min: XDP_PLAN_MIB.default,
    max: XDP_PLAN_MIB.max,
    unit: "MiB",
    doc: "With `xdp`: the memory for the plans of policies, which is allocated at the start. A large configuration needs 8 bytes for each policy and region, and about 15 MiB more.",
  }).default(XDP_PLAN_MIB.default),
  tcpConnections: integer({
    min: 1,
    max: 1_000_000,
    doc: "Maximum number of open TCP connections. Beyond that, a new one replaces the one that was idle the longest.",
  }).default(1000),
  tcpConnectionsPerClient: integer({
    min: 1,
    max: 1_000_000,
    doc: "Maximum number of open TCP connections from one client address.",
  }).default(50),
  tcpConnectionsPerPrefix: integer({
    min: 1,
    max: 1_000_000,
    doc: "Maximum number of open TCP connections from one network; `tcpPrefixV4` and `tcpPrefixV6` give its size.",
  }).default(200),
  tcpPrefixV4: integer({
    min: 8,
    max: 32,
    unit: "bits",
    doc: "Prefix length of a network of IPv4 clients.",
  }).default(24),
  tcpPrefixV6: integer({
    min: 16,
    max: 128,
    unit: "bits",
    doc: "Prefix length of a network of IPv6 clients.",
  }).default(48),
  tcpQueueKiB: integer({
    min: 16,
    max: 65_536,
    unit: "KiB",
    doc: "The server stops reading the queries of a connection once its unread answers reach this size.",
  }).default(128),
  tcpInFlight: integer({
    min: 1,
    max: 1024,
    doc: "Maximum concurrent transfers and other slow requests on one connection.",
  }).default(16),
  tcpIdleSecs: integer({
    min: 1,
    max: 3600,
    unit: "seconds",
    doc: "A TCP connection is closed after this time without a complete query (RFC 7766 §6.2.3), and sooner while more than half of `tcpConnections` are in use.",
  }).default(10),
  tcpTotalSecs: integer({
    min: 1,
    max: 86_400,
    unit: "seconds",
    doc: "At this age a TCP connection accepts no more queries, and is closed after its last answer.",
  }).default(600),
})).meta({ description: "Limits of this server." });

const udpFields = deferStrictObject(() => ({
  bufferKiB: integer({
    min: 0,
    max: 1_048_576,
    unit: "KiB",
    doc: "Socket buffer in each direction; 0 for the default of the system. More than net.core.*mem_max needs CAP_NET_ADMIN.",
  }).default(4096),
  pin: flag("Bind each UDP thread to a processor. Needs the native `pump`.").default(false),
  spread: oneOf(
    ["hash", "incoming-cpu", "program"],
    "Which thread gets a datagram. `hash`: by a hash of the addresses. `incoming-cpu` and `program`: the thread on the processor that received it, by SO_INCOMING_CPU or by a program in the Linux kernel. Needs the native `pump`.",
  ).default("hash"),
  busyPollMicros: integer({
    min: 0,
    max: 1_000_000,
    unit: "microseconds",
    doc: "SO_BUSY_POLL: how long the system polls the network card before a thread sleeps. Needs the native `pump`.",
  }).default(0),
  spinMicros: integer({
    min: 0,
    max: 1_000_000,
    unit: "microseconds",
    doc: "How long an idle thread polls its socket before it sleeps. Lowers latency, and keeps a processor busy. Needs the native `pump`.",
  }).default(0),
})).meta({ description: "UDP sockets and their threads." });

const listenList = (doc: string, usualPort?: string) =>
  z
    .array(listenField("Address and port.", usualPort))
    .max(256)
    .default([])
    .meta({ description: doc, "x-type": "list of address:port" });

const tlsFields = deferStrictObject(() => ({
  certificate: pathField(
    "PEM file with the certificate, followed by its intermediate certificates. Read again when it changes.",
  ).optional(),
  key: pathField("PEM file with the private key, without a passphrase.").optional(),
  clientCa: pathField(
    "PEM file with the authorities of client certificates, for rules of `allowTransfer` with `certificate`. Queries need no certificate.",
  ).optional(),
  listen: listenList("Addresses for DNS over TLS (RFC 7858), usually `*:853`.", "853"),
  listenHttps: listenList("Addresses for DNS over HTTPS (RFC 8484), usually `*:443`.", "443"),
  httpsPath: z
    .string()
    .max(255)
    .check((context) => {
      const { value } = context;
      if (!/^\/[\w./~-]*$/.test(value))
        pushFieldIssue(context, "CONFIG_VALUE", "not the path of a URI");
    })
    .default("/dns-query")
    .meta({ description: "Path of the URI of DNS over HTTPS.", "x-type": "path of a URI" }),
})).meta({ description: "Encrypted transports." });

const proxyFields = deferStrictObject(() => ({
  listen: listenList("Addresses for load balancers that use the PROXY protocol, over UDP and TCP."),
  listenTls: listenList(
    "Addresses for DNS over TLS behind the PROXY protocol, with the certificate of `tls`.",
    "853",
  ),
  listenHttps: listenList(
    "Addresses for DNS over HTTPS behind the PROXY protocol, with the certificate of `tls`.",
    "443",
  ),
  allow: z.array(networkField).max(1024).default([]).meta({
    description:
      "Addresses or networks of the load balancers. Data from other addresses is ignored.",
    "x-type": "list of prefixes",
  }),
})).meta({
  description: "Listeners behind load balancers, which send the client's address in a header.",
});

const xdpFields = deferStrictObject(() => ({
  interfaces: z
    .array(pattern(/^[^\s/]{1,15}$/, "write the name of an interface, such as eth0"))
    .max(16)
    .default([])
    .meta({
      description:
        "Network interfaces on which a program in the Linux kernel answers ordinary queries. Read docs/xdp.md first.",
      "x-type": "list of interfaces",
    }),
  mode: oneOf(
    ["native", "generic"],
    "`native`: the network driver runs the program. `generic`: works with any driver, but saves less.",
  ).default("native"),
  replyTo: oneOf(
    ["route", "sender"],
    "`route`, the default: answers follow the routes of the machine. `sender`: they go to the router that sent the query; for machines with a full BGP table, or routing by firewall marks.",
  ).optional(),
})).meta({ description: "Answers queries in the Linux kernel with XDP." });

export const nodeFields = deferStrictObject(() => ({
  name: text({ max: 63, doc: "Name of this server; the host name if not given." }).optional(),
  location: text({
    max: 200,
    doc: "Location of this server: the id of a POP, or a location path such as EU/DE. Policies with `client: site` need it, and probes measure the latency of its region.",
  }).optional(),
  listen: z
    .array(dnsListenField("Address and port."))
    .min(1)
    .max(256)
    .default(["127.0.0.1:53", "[::1]:53"])
    .meta({
      description:
        "Addresses for queries over UDP and TCP. `*:53` means all addresses of the machine, including those added later.",
      "x-type": "list of address:port",
    }),
  workers: integer({
    min: 0,
    max: WORKERS_MAX - 1,
    doc: "Number of UDP threads; 0 for one on each processor.",
  }).default(0),
  kernel: oneOf(
    ["auto", "native", "ts"],
    "Implementation that computes answers. `native`: the C++ addon. `ts`: TypeScript. `auto`: the addon if it can be loaded.",
  ).default("auto"),
  pump: oneOf(
    ["auto", "native", "dgram"],
    "Implementation that receives and sends datagrams. `native`: the C++ addon, in batches; with the native kernel it also serves TCP, TLS and HTTPS. `dgram`: node:dgram. `auto`: the addon if it can be loaded.",
  ).default("auto"),
  streamWorkers: integer({
    min: 1,
    max: 16,
    doc: "Number of threads for TCP, TLS and HTTPS.",
  }).default(1),
  requireForce: flag(
    "Refuse a change that removes zones, names or addresses, hides names, cuts off secondaries or stops signing, unless it has `--force` or `force=true`. With `false` it is made, with a warning.",
  ).default(true),
  keepPriorities: flag(
    "Do not lower the priority of the threads that compile, transfer and control. For a machine that other programs keep busy.",
  ).default(false),
  state: pathField(
    "Folder for the server's state, such as the compiled zones, accepted updates and the control socket.",
  ).default(STATE_DEFAULT),
  api: apiField.default("127.0.0.1:8443"),
  apiAccess: apiAccessFields.prefault({}),
  udpPayloadSizeMax: integer({
    min: UDP_PLAIN_SIZE_MAX,
    max: UDP_SIZE_MAX,
    unit: "octets",
    doc: "Largest answer over UDP, even if the client accepts more. Larger answers are truncated, and clients ask again over TCP.",
  }).default(1232),
  udp: udpFields.prefault({}),
  tls: tlsFields.prefault({}),
  proxy: proxyFields.prefault({}),
  xdp: xdpFields.prefault({}),
  log: logFields.prefault({}),
  webhooks: webhooksField,
  dnstap: dnstapFields.prefault({}),
  otlp: otlpFields.prefault({}),
  limits: limitFields.prefault({}),
  identity: identityFields.prefault({}),
  cookies: cookieFields.prefault({}),
  privateSubnetsFrom: privateSubnetsFromField,
  rateLimit: rateLimitFields.prefault({}),
  overload: overloadFields.prefault({}),
  extendedErrors: extendedErrorsField,
  reportAgent: nameField(
    "Agent domain to which resolvers report errors in the zones of this server (RFC 9567).",
  ).optional(),
  historyMiB: integer({
    min: 0,
    max: 1_048_576,
    unit: "MiB",
    doc: "Disk space for earlier tables, which `azimuth explain --at` reads; 0 for none.",
  }).default(256),
  strategies: pathField(
    "Folder with strategies of your own: TypeScript or JavaScript files that score POPs.",
  ).optional(),
  commands: pathField(
    "Folder with the programs that probes of the kind `command` may run. Without it, no such probe runs.",
  ).optional(),
  databases: databasesField,
  controls: z
    .array(reachableField("Address and port that accepts connections."))
    .max(16)
    .default([])
    .meta({
      description:
        'Addresses in other networks that this server always reaches while its own connection works: `["192.0.2.1:443", "[2001:db8::1]:443"]`. While half or more of an address family accept no connection, the server ignores its probe results for that family.',
      "x-type": "list of address:port",
    }),
  resolvers: z.array(serverAddress).max(8).default([]).meta({
    description:
      "Resolvers for the names that this server looks up, such as `host` of endpoints, in order of preference; those of /etc/resolv.conf if empty.",
    "x-type": "list of address or address:port",
  }),
  cluster: clusterFields.prefault({}),
  anycast: anycastFields.prefault({}),
  signing: nodeSigningFields.prefault({}),
  watch: flag("Load changed files automatically, without `azimuth reload`.").default(true),
})).meta({ description: "Options of this server." });

export const zoneFolderFields = deferStrictObject(() => ({
  folder: pathField(
    "Folder in which every file is a zone with the name of the file, with or without `.zone`.",
  ).optional(),
  glob: pathField(
    "Pattern with `*`, `?` or `**` for zone files that are named as in `folder`.",
  ).optional(),
})).meta({
  description: "Zone files that are named after their zone. Give either `folder` or `glob`.",
});

/** The whole file, for generators. The loader checks its parts one by one. */
export const fileFields = deferStrictObject(() => ({
  node: nodeFields.prefault({}),
  pops: z.record(z.string(), sections.pops).default({}).meta({ description: sectionDocs.pops }),
  probes: z.record(z.string(), sections.probes).default({}).meta({
    description: sectionDocs.probes,
  }),
  loads: z.record(z.string(), sections.loads).default({}).meta({
    description: sectionDocs.loads,
  }),
  sources: z.record(z.string(), sections.sources).default({}).meta({
    description: sectionDocs.sources,
  }),
  allowAddresses: allowAddressesField.default([]),
  pools: z.record(z.string(), sections.pools).default({}).meta({
    description: sectionDocs.pools,
  }),
  maps: z.record(z.string(), sections.maps).default({}).meta({ description: sectionDocs.maps }),
  policies: z.record(z.string(), sections.policies).default({}).meta({
    description: sectionDocs.policies,
  }),
  keys: z.record(z.string(), sections.keys).default({}).meta({ description: sectionDocs.keys }),
  remotes: z.record(z.string(), sections.remotes).default({}).meta({
    description: sectionDocs.remotes,
  }),
  signing: z.record(z.string(), sections.signing).default({}).meta({
    description: sectionDocs.signing,
  }),
  zoneDefaults: zoneDefaultsFields.prefault({}),
  zoneTemplate: zoneTemplateFields.prefault({}),
  zones: z.record(z.string(), sections.zones).default({}).meta({
    description: sectionDocs.zones,
  }),
  catalogs: z.record(z.string(), sections.catalogs).default({}).meta({
    description: sectionDocs.catalogs,
  }),
  zoneFolders: z
    .array(z.union([pathField("Short for `{ folder: … }`."), zoneFolderFields]))
    .default([])
    .meta({
      description: "Folders and patterns of zone files.",
    }),
})).meta({ title: "azimuth.yaml", description: "Configuration of Azimuth." });

export type NodeFields = z.infer<typeof nodeFields>;
