// SPDX-License-Identifier: Apache-2.0
/**
 * The catalog of troubles, the problems that `azimuth troubles` and the console show. Each kind has
 * a severity, a title, its effect and advice. Among troubles of equal severity, an earlier kind is
 * listed first.
 *
 * In titles `{id}` is the subject, `{n}` the number of subjects, and `{count}`, `{total}` and `{all}` are
 * the figures of the symptoms. Text between backticks is a command or a key.
 */

export const severities = ["critical", "warning", "notice"] as const;
export type Severity = (typeof severities)[number];

export const subjectKinds = [
  "server",
  "cluster",
  "rollout",
  "pop",
  "pool",
  "endpoint",
  "policy",
  "source",
  "zone",
  "secondary",
  "file",
  "forced",
] as const;

export interface KindRow {
  readonly severity: Severity;
  /** What the subject is; `server` if absent. */
  readonly of?: (typeof subjectKinds)[number];
  readonly title: string;
  /** The title for several subjects together. Absent if the kind has only one subject. */
  readonly many?: string;
  readonly effect: string;
  readonly advice: string;
  /**
   * The symptom counts as a trouble only after it has lasted this long. After a start it may take a
   * minute to show again.
   */
  readonly afterSecs?: number;
}

type Rows = Readonly<Record<string, Omit<KindRow, "severity">>>;

const STILL_ANSWERS = "Queries are answered as before.";
const SEE_DNSSEC = "Remove the cause; `azimuth dnssec status` has the details.";
const SIGN_AGAIN =
  "Have the zone signed again. If Azimuth signs it, `azimuth dnssec status` has the cause.";
const RENEW = "Renew the certificate. The file is reloaded automatically.";

const critical = {
  "pop-down": {
    of: "pop",
    title: "POP {id} is down",
    many: "{n} POPs are down, with {count} of all {all} endpoints",
    effect: "Clients are sent to other POPs, as long as there are any.",
    advice: "Check the machines and the network there. Clients return when the probes pass.",
  },
  "policy-down": {
    of: "policy",
    title: "Policy {id} has no healthy endpoint left",
    many: "{n} policies have no healthy endpoint left",
    effect: "Clients may not reach the service.",
    advice: "Bring an endpoint back or end a drain. If only the probes are wrong, force one up.",
  },
  "not-ready": {
    title: "Server {id} is not ready",
    effect: "Health checks fail, so load balancers and anycast take it out of service.",
    advice: "After a start this clears without any action. Otherwise read the log of the server.",
  },
  "zone-failed": {
    of: "zone",
    title: "Zone {id} has no data",
    many: "{n} zones have no data",
    effect: "Queries get SERVFAIL.",
    advice:
      "Remove the cause: correct the zone file, check the primary of a secondary zone, or add memory.",
  },
  "zone-expired": {
    of: "zone",
    title: "Secondary zone {id} has expired",
    many: "{n} secondary zones have expired",
    effect: "Queries get SERVFAIL.",
    advice: "Check the primaries, then run `azimuth zone refresh`.",
  },
  "signatures-expired": {
    of: "zone",
    title: "The signatures of {id} have expired",
    many: "The signatures of {n} zones have expired",
    effect: "Validating resolvers reject the answers.",
    advice: SIGN_AGAIN,
  },
  "ds-mismatch": {
    of: "zone",
    title: "The DS of {id} matches none of its keys",
    many: "The DS of {n} zones matches none of their keys",
    effect: "Validating resolvers reject the answers.",
    advice: "Have the parent correct the DS, or import its key; see `azimuth dnssec status`.",
  },
  "signatures-expiring": {
    of: "zone",
    title: "The signatures of {id} expire soon",
    many: "The signatures of {n} zones expire soon",
    effect: "Validating resolvers will then reject the answers.",
    advice: SIGN_AGAIN,
  },
  "signatures-missing": {
    title: "Steered answers lack their signatures",
    effect: "These queries get SERVFAIL.",
    advice: "Run `azimuth dnssec status`, and report this as a bug.",
  },
  "alias-failed": {
    of: "zone",
    title: "ALIAS records of {id} cannot be resolved",
    many: "ALIAS records of {n} zones cannot be resolved",
    effect: "Queries for their addresses get SERVFAIL.",
    advice: "Check the targets, and for names elsewhere the resolvers in `node.resolvers`.",
  },
  overload: {
    title: "Server {id} is overloaded",
    effect: "Queries are dropped.",
    advice: "Limit or filter the busiest zones and networks, or add servers.",
  },
  "pop-overloaded": {
    of: "pop",
    title: "POP {id} is overloaded, at {count} % of its capacity",
    many: "{n} POPs are above their capacity",
    effect: "Its clients may get slow service or none.",
    advice: "Add capacity, or end a drain nearby.",
    afterSecs: 10,
  },
  "no-leader": {
    of: "cluster",
    title: "The cluster accepts no changes on this server",
    effect: STILL_ANSWERS,
    advice: "Bring back a majority of the servers, or the connections to them.",
    afterSecs: 5,
  },
  "cluster-port": {
    of: "cluster",
    title: "Other servers of the cluster cannot connect to this one",
    effect: STILL_ANSWERS,
    advice:
      "If the machine has a new address, run `azimuth move ADDRESS` on it. Otherwise free the port.",
    afterSecs: 5,
  },
  "not-following": {
    of: "cluster",
    title: "This follower receives no updates from its cluster",
    effect: "It serves its last known data. Changes and drains do not arrive here.",
    advice: "Check the servers that it follows, and the connections to them.",
    afterSecs: 5,
  },
  "store-unreadable": {
    title: "The store cannot be read",
    effect: "Changes are refused, and the last state is served.",
    advice: "Check the disk and the permissions of the state folder, or restore a backup.",
  },
  "table-refused": {
    title: "New data cannot be put into service",
    effect: "The previous zones and steering are served.",
    advice: "Remove the cause. If the table is full, raise `node.limits.tableMiB`.",
  },
  "certificate-expired": {
    of: "file",
    title: "The certificate {id} has expired",
    many: "{n} certificates have expired",
    effect: "New connections fail.",
    advice: RENEW,
  },
} as const satisfies Rows;

const warning = {
  "configuration-refused": {
    title: "The configuration was refused",
    effect: "The changes in it are not served.",
    advice: "Correct the file; `azimuth check` tests it.",
  },
  "policy-drained": {
    of: "policy",
    title: "Only drained endpoints serve policy {id}",
    many: "Only drained endpoints serve {n} policies",
    effect: "Clients get them, because nothing else works. Switching them off causes an outage.",
    advice: "Bring other endpoints back, or end the drain or the wait.",
  },
  "policy-family-down": {
    of: "policy",
    title: "Policy {id} has lost an address family",
    many: "{n} policies have lost an address family",
    effect: "Clients that have only this family cannot connect.",
    advice: "Check the routes and listeners of that family, also those of the probing server.",
  },
  "policy-passes-pool": {
    of: "policy",
    title: "Policy {id} passes over a pool with working endpoints",
    many: "{n} policies pass over a pool with working endpoints",
    effect: "The clients of that pool get other pools.",
    advice: "Bring back endpoints of the pool, end a drain, or lower its `minUpRatio`.",
  },
  "policy-last-resort": {
    of: "policy",
    title: "Policy {id} is on its last resort",
    many: "{n} policies are on their last resort",
    effect: "Clients get the last pool that is left.",
    advice: "Bring back endpoints of the first pools, and watch the load of the last one.",
  },
  "pop-degraded": {
    of: "pop",
    title: "POP {id} has lost {count} of {total} endpoints",
    many: "{count} of all {all} endpoints are down, at {n} POPs",
    effect: "Other endpoints take their clients.",
    advice: "Check these machines. They get clients again when their probes pass.",
  },
  "pop-full": {
    of: "pop",
    title: "POP {id} is full, and passes clients on",
    many: "{n} POPs are full",
    effect: "Some of its clients are sent to POPs farther away.",
    advice: "Add capacity there, or raise the target load of the pool.",
    afterSecs: 10,
  },
  "endpoint-degraded": {
    of: "endpoint",
    title: "Endpoint {id} is partly down",
    many: "{n} endpoints are partly down",
    effect: "Some regions or one address family get other endpoints.",
    advice: "Check the address or the network path that fails.",
  },
  "zone-stale": {
    of: "zone",
    title: "Zone {id} is served in an older version",
    many: "{n} zones are served in an older version",
    effect: "The latest changes are not served.",
    advice: "Remove the cause. Most often it is in the zone file, or in the zone on its primary.",
  },
  "zone-unrefreshed": {
    of: "zone",
    title: "Secondary zone {id} cannot be refreshed",
    many: "{n} secondary zones cannot be refreshed",
    effect: "The last version is served until it expires.",
    advice: "Check the primaries, then run `azimuth zone refresh`.",
    afterSecs: 5,
  },
  "secondary-behind": {
    of: "secondary",
    title: "Secondary {id} is behind in {count} of {total} zones",
    many: "{n} secondaries are behind",
    effect: "Its clients get other answers than those of this server, or none.",
    advice:
      "Read its log, and compare keys and access lists on both sides. Then run `azimuth zone notify`. If its serial is ahead, make it transfer the zone.",
  },
  "secondary-refused": {
    of: "zone",
    title: "Secondaries cannot transfer {id}, because it has steered names",
    many: "Secondaries cannot transfer {n} zones, because they have steered names",
    effect: "They answer with their last version until it expires, and then with SERVFAIL.",
    advice: "Set `transferSteered: flatten`, or remove the secondaries and their NS records.",
  },
  "digest-missing": {
    of: "zone",
    title: "The secondaries of {id} get no ZONEMD",
    many: "The secondaries of {n} zones get no ZONEMD",
    effect: "Those that verify it refuse the zone, and answer with their last version.",
    advice: "Remove the cause, or end the verification there and remove the ZONEMD here.",
  },
  "serials-differ": {
    of: "zone",
    title: "The servers have different versions of secondary zone {id}",
    many: "The servers have different versions of {n} secondary zones",
    effect: "Answers depend on the server that is asked.",
    advice: "Run `azimuth zone status` on a server with the older serial, and check its primaries.",
    afterSecs: 60,
  },
  "server-unreachable": {
    title: "Server {id} cannot be reached",
    many: "{n} servers cannot be reached",
    effect: "It receives no changes. If most voters fail, the cluster refuses all changes.",
    advice: "Check the machine and its network, or take it out of the cluster.",
    afterSecs: 5,
  },
  "server-other-version": {
    title: "Server {id} runs another version",
    many: "{n} servers run another version",
    effect: "Each version answers and probes by itself. Changes need a majority of one version.",
    advice: "Upgrade the remaining servers: voters first, then relays and followers.",
  },
  "server-shut-out": {
    title: "Server {id} is shut out of the cluster",
    many: "{n} servers are shut out of the cluster",
    effect: "It answers with old data, and receives no changes.",
    advice: "Stop it, or add it again: `azimuth invite` here, and `azimuth join` there.",
  },
  "server-refuses": {
    title: "Server {id} refuses revision {count}",
    many: "{n} servers refuse the latest revision",
    effect: "Clients get older answers there.",
    advice: "Remove the cause on that server, or roll back.",
  },
  "server-behind": {
    title: "Server {id} is not up to date",
    many: "{n} servers are not up to date",
    effect: "Clients get older answers there.",
    advice: "Read the log of that server.",
    afterSecs: 30,
  },
  "server-differs": {
    title: "Server {id} differs from the others",
    many: "{n} servers differ from the others",
    effect: "Answers depend on the server that is asked.",
    advice: "`azimuth fleet` shows what differs.",
    afterSecs: 10,
  },
  "follower-absent": {
    title: "Follower {id} is not connected",
    many: "{n} followers are not connected",
    effect: "It receives no changes.",
    advice: "Check the machine and its network. A follower is forgotten after 24 hours.",
    afterSecs: 15,
  },
  "rollout-held": {
    of: "rollout",
    title: "A guard holds the rollout of revision {id}",
    effect: "Some clients get the revision. It is withdrawn if the guard keeps failing.",
    advice: "Look at the guards, and abort the rollout if the revision is the cause.",
  },
  "rollout-withdrawn": {
    of: "rollout",
    title: "Revision {id} was withdrawn automatically",
    effect: "All clients get the revision before it.",
    advice: "Correct the change, and apply it again.",
  },
  disk: {
    title: "The state folder cannot be written",
    effect: "Changes may be refused, and a restart would serve older data.",
    advice: "Free space on the disk, or correct the permissions of the folder.",
  },
  "signatures-overdue": {
    of: "zone",
    title: "The signatures of {id} are not renewed",
    many: "The signatures of {n} zones are not renewed",
    effect: "The present signatures are served until they expire.",
    advice: SEE_DNSSEC,
  },
  // In a cluster the first keys of a zone take a moment to reach each server.
  "signing-fails": {
    of: "zone",
    title: "Zone {id} cannot be signed",
    many: "{n} zones cannot be signed",
    effect: "The last signed version is served, or an unsigned one.",
    advice: SEE_DNSSEC,
    afterSecs: 5,
  },
  "signing-unconfigured": {
    of: "zone",
    title: "Zone {id} is signed, but lacks the option dnssec",
    many: "{n} signed zones lack the option dnssec",
    effect: "Signing continues.",
    advice: "Write `dnssec: on` to keep it signed, or `dnssec: off` to stop signing safely.",
  },
  signing: {
    title: "Signing needs attention",
    effect: "Signatures and keys may not be renewed.",
    advice: SEE_DNSSEC,
    afterSecs: 5,
  },
  "certificate-expiring": {
    of: "file",
    title: "The certificate {id} expires soon",
    many: "{n} certificates expire soon",
    effect: "New connections will then fail.",
    advice: RENEW,
  },
  "endpoint-certificate": {
    of: "endpoint",
    title: "The certificate of endpoint {id} expires soon",
    many: "The certificates of {n} endpoints expire soon",
    effect: "Clients reject an endpoint with an expired certificate.",
    advice: "Renew the certificate on the machine.",
  },
  "file-refused": {
    of: "file",
    title: "The file {id} cannot be used",
    many: "{n} files cannot be used",
    effect: "The previous content stays in use, for keys only until the next restart.",
    advice: "Correct or restore the file.",
  },
  "source-failing": {
    of: "source",
    title: "Source {id} fails",
    many: "{n} sources fail",
    effect: "The last list of endpoints is served.",
    advice: "Check the source; `azimuth source try` asks it once.",
  },
  "source-held": {
    of: "source",
    title: "Source {id} has lost most of its endpoints",
    many: "{n} sources have lost most of their endpoints",
    effect: "Endpoints that are no longer listed are still served.",
    advice: "If the new list is right, accept it with `azimuth source accept`.",
  },
  "source-incomplete": {
    of: "source",
    title: "Source {id} is not fully used",
    many: "{n} sources are not fully used",
    effect: "Some listed endpoints get no clients.",
    advice: "Correct the list, or the settings of the source.",
  },
  lookups: {
    title: "Lookups of endpoints need attention",
    effect: "Endpoints may have old addresses, or none.",
    advice: "Check the names, `allowAddresses`, and the resolvers in `node.resolvers`.",
  },
  "alias-stale": {
    of: "zone",
    title: "ALIAS records of {id} cannot be refreshed",
    many: "ALIAS records of {n} zones cannot be refreshed",
    effect: "Their last addresses are served.",
    advice: "Check the targets, and the resolvers in `node.resolvers`.",
  },
  upstreams: {
    title: "Resolvers of forwarded zones do not answer",
    effect: "Other resolvers are asked. Without any, queries fail.",
    advice: "Check these resolvers.",
  },
  anycast: {
    title: "The anycast address of {id} is not announced",
    effect: "Its clients go to other sites.",
    advice: "Check `azimuth announce` and the BGP daemon.",
    afterSecs: 10,
  },
  "slow-answers": {
    title: "Server {id} answers slowly",
    effect: "One answer in a hundred takes more than 10 ms.",
    advice: "Check the processor time of the machine.",
    afterSecs: 300,
  },
  probes: {
    title: "Probes do not work as configured",
    effect: "Failures of endpoints may go unnoticed.",
    advice: "Check the network, the files and the permissions of this server.",
  },
  "probe-observes": {
    of: "endpoint",
    title: "Endpoint {id} fails a probe that only observes",
    many: "{n} endpoints fail probes that only observe",
    effect: "Steering is not affected.",
    advice: "Check the endpoint, or the probe.",
  },
  "load-unknown": {
    of: "endpoint",
    title: "Endpoint {id} does not report its load",
    many: "{n} endpoints do not report their load",
    effect: "Clients do not move away when such an endpoint is full.",
    advice: "Check the agent or exporter on the machine.",
    afterSecs: 60,
  },
  "load-doubted": {
    title: "Load reports contradict the answers",
    effect: "Clients may be shared badly.",
    advice: "Check the exporter and its unit.",
  },
  "share-differs": {
    of: "policy",
    title: "Policy {id} does not share clients as planned",
    many: "{n} policies do not share clients as planned",
    effect: "A POP gets many more or fewer answers than its weight.",
    advice: "Look for a few networks that send most of the queries.",
    afterSecs: 1800,
  },
  browsers: {
    title: "Reports of browsers need attention",
    effect: "Some clients may be sent to POPs that they cannot reach.",
    advice: "Check the network paths, and the limits of the map.",
  },
  "browser-reports": {
    title: "Measurements of browsers are lost",
    effect: "They neither move clients to a faster POP nor away from an unreachable one.",
    advice: "Correct the page or its web server; docs/latency.md has the recipe.",
  },
  "endpoint-latencies": {
    of: "endpoint",
    title: "The agent of {id} yields no latencies",
    many: "The agents of {n} endpoints yield no latencies",
    effect: "Without measurements, a POP cannot be compared with the others.",
    advice: "Correct the agent on the machine. For containers and logs, see docs/latency.md.",
  },
  "learning-unmeasured": {
    of: "policy",
    title: "Policy {id} has `learn`, but gets no measurements",
    many: "{n} policies have `learn`, but get no measurements",
    effect: "Nothing is learned, so clients may not get their fastest POP.",
    advice: "Set up agents or browsers as in docs/latency.md, or turn `learn` off.",
  },
  "reachability-unmeasured": {
    title: "No browser reports which POPs it can reach",
    effect: "Clients are still sent to POPs that they cannot reach.",
    advice: "Add the script with `data-failures` as in docs/latency.md, or remove `reachability`.",
  },
  strategies: {
    title: "A strategy fails",
    effect: "The last scores or the scorer decide instead.",
    advice: "Correct the file of the strategy.",
  },
  databases: {
    title: "A geographic database is not up to date",
    effect: "Some clients may be placed in the wrong region.",
    advice:
      "Replace the file. For a database of `node.databases`, see `azimuth database list` and run `azimuth database update`.",
  },
  catalogs: {
    title: "A catalog zone is not fully in force",
    effect: "Its member zones may be missing or outdated.",
    advice: "`azimuth zones` has the details.",
  },
  "stored-changes": {
    title: "Changes made at run time need attention",
    effect: "Some of them may not be served.",
    advice: "Make the configuration consistent with these changes.",
  },
  listeners: {
    title: "Server {id} does not listen as configured",
    effect: "Clients of a missing address get no answer. Without XDP the sockets answer.",
    advice: "Check the addresses, ports and permissions of the process.",
  },
  "xdp-unused": {
    title: "Server {id} answers almost no queries at XDP",
    effect: "The sockets answer instead, which takes more processor time.",
    advice: "`azimuth status` counts the reasons, and docs/xdp.md explains them.",
  },
  "saved-table": {
    title: "Server {id} still serves its saved data",
    effect: "Recent changes are not served.",
    advice: "Read the log of the server, and check its connection to the cluster.",
    afterSecs: 30,
  },
  "table-nearly-full": {
    title: "The table memory is {count} % full",
    effect: "Large changes may soon be refused.",
    advice: "Raise `node.limits.tableMiB`, and restart the server.",
    afterSecs: 60,
  },
  "set-aside": {
    title: "Work is set aside, because the server failed twice while it ran",
    effect: "What it would have changed is not served. Everything else is.",
    advice: "Change its input, or give the server more memory. `azimuth reload` tries it again.",
  },
  "memory-full": {
    title: "The server has almost no memory left",
    effect: "Builds, transfers and changes may be refused. Queries are answered as before.",
    advice: "Give the server more memory, or remove zones or policies and restart it.",
    afterSecs: 60,
  },
  "memory-low": {
    title: "Memory ran out in the last hour, and threads were restarted",
    effect: "Their work was interrupted. Queries were answered as before.",
    advice: "Give the server more memory, or take back the last large change.",
  },
  "unclean-end": {
    title: "The last server did not stop cleanly",
    effect: "Its work was interrupted.",
    advice: "Look for a kill, a crash or a loss of power in the log of the machine.",
  },
  "thread-restarted": {
    title: "A thread was restarted in the last hour",
    effect: "Its work was interrupted.",
    advice: "Read the log of the server. Unless memory had run out, report this as a bug.",
  },
  webhooks: {
    title: "A webhook fails",
    effect: "Its receiver misses changes of state.",
    advice: "Check the receiver and its address.",
  },
  "server-warns": {
    title: "Server {id} needs attention",
    many: "{n} servers need attention",
    effect: STILL_ANSWERS,
    advice: "Run `azimuth troubles` on that server.",
    afterSecs: 5,
  },
  cluster: {
    of: "cluster",
    title: "The cluster needs attention",
    effect: STILL_ANSWERS,
    advice: "`azimuth fleet` has the details.",
  },
  "forced-long": {
    of: "forced",
    title: "{id} has been forced for more than a day",
    many: "{n} forced states are older than a day",
    effect: "Probe results are ignored for these endpoints.",
    advice: "End the forced state if it was forgotten.",
  },
  other: {
    title: "Server {id} has warnings",
    effect: STILL_ANSWERS,
    advice: "Read the log of the server.",
  },
} as const satisfies Rows;

const notice = {
  rollout: {
    of: "rollout",
    title: "Revision {id} is being rolled out, now to {count} % of the clients",
    effect: "The others get the revision before it.",
    advice: "Wait, promote it, or abort it.",
  },
  drained: {
    of: "forced",
    title: "{id} is drained",
    many: "{n} drains are in force",
    effect: "Clients are sent elsewhere.",
    advice: "End the drain when the work is done.",
  },
  forced: {
    of: "forced",
    title: "{id} has a forced state",
    many: "{n} forced states are in force",
    effect: "Probe results are ignored for these endpoints.",
    advice: "End the forced state when it is no longer needed.",
  },
  "endpoint-waiting": {
    of: "endpoint",
    title: "Endpoint {id} is healthy again, but gets no clients yet",
    many: "{n} endpoints are healthy again, but get no clients yet",
    effect: "Other endpoints serve meanwhile.",
    advice: "Wait for the delay of the pool, or run `azimuth resume`.",
  },
  "endpoints-unknown": {
    title: "The health of {count} of {total} endpoints is not known",
    effect: "They get clients only if no healthy endpoint is left.",
    advice: "This ends with the first results of their probes.",
  },
  "zones-loading": {
    title: "Zones are being loaded: {count}",
    effect: "Their saved versions are served, if there are any.",
    advice: "This clears without any action.",
  },
  "ds-awaited": {
    of: "zone",
    title: "Zone {id} waits for a change of its DS record",
    many: "{n} zones wait for a change of their DS records",
    effect: "The next step of the keys waits for it.",
    advice: "Change the DS record at the registrar.",
  },
  "secondary-unknown": {
    of: "secondary",
    title: "Secondary {id} gives no serial for {count} of {total} zones",
    many: "{n} secondaries give no serial",
    effect: "Only its transfers are watched, which do not show what it serves.",
    advice: "Let this server query it over TCP, or watch its serials in another way.",
  },
  "restart-needed": {
    title: "Some settings wait for a restart",
    effect: "Their previous values are in force.",
    advice: "Run `azimuth upgrade`, or restart the server.",
  },
  "configuration-warnings": {
    title: "The configuration has warnings",
    effect: "It is in force.",
    advice: "`azimuth check` lists all of them.",
  },
} as const satisfies Rows;

export type TroubleKind = keyof typeof critical | keyof typeof warning | keyof typeof notice;

const withSeverity = (severity: Severity, rows: Rows) =>
  Object.entries(rows).map(([kind, row]) => [kind as TroubleKind, { ...row, severity }] as const);

export const troubleKinds: ReadonlyMap<TroubleKind, KindRow> = new Map([
  ...withSeverity("critical", critical),
  ...withSeverity("warning", warning),
  ...withSeverity("notice", notice),
]);
