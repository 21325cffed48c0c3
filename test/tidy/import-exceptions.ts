// SPDX-License-Identifier: Apache-2.0
/** What may break a rule about imports, each with its reason. */

/** Packages that the core may import: they are pure functions of their arguments. */
export const corePackages: Readonly<Record<string, readonly string[]>> = {
  // Deferred objects, which several parts share.
  "base/common": ["zod"],
  // Shapes of resources, and through them the reference page and the editor's schema.
  "steering/resource": ["zod"],
  // Schemas of the documents of the API. The core itself uses only their types.
  "state/documents": ["zod"],
  // Checks the estimate of demand that another server sends.
  "steering/planning": ["zod"],
  "state/revision": ["zod"],
};

/** The only features that import other features. */
export const featureImports: Readonly<Record<string, readonly string[]>> = {
  // A drain applies to all servers, and a staged revision runs its own strategies and has the changes by API.
  "features/cluster": ["features/drain", "features/resources", "features/strategies"],
  // The summary of a policy has its queries per second.
  "features/steering": ["features/impact"],
  // The targets of ALIAS records are lookups like any other.
  "features/alias": ["features/discovery"],
  // Forced states end with their discovered endpoints.
  "features/discovery": ["features/drain"],
  // Gains are weighted by traffic.
  "features/latency": ["features/impact"],
  // It passes the reports of browsers on, and expects measurements where there is traffic.
  "features/measuring": ["features/impact", "features/latency"],
  // It edits the configuration of a server as an export does.
  "features/setup": ["features/export"],
  // A backup has the files of sources, and a restore lists tokens and may change the address.
  "features/recovery": ["features/discovery", "features/setup", "features/tokens"],
  // A rollover waits for secondaries.
  "features/dnssec": ["features/transfers"],
  // The records of challenges are left out.
  "features/export": ["features/acme"],
  // An import keeps the records of challenges, and a deleted zone may take its policies along.
  "features/zones": ["features/acme", "features/resources"],
  // The prefixes are announced only while the server is ready.
  "features/anycast": ["features/status"],
  // The list of endpoints shows the forced state of each.
  "features/probes": ["features/drain"],
  // The dialect translates for zones and steering, with the writer of the importers, and hides the records of challenges.
  "features/powerdns": ["features/acme", "features/import", "features/resources", "features/zones"],
  // Dynamic records of octoDNS become the same policies as by the API. Tests of failover need clients of a map.
  "features/import": ["features/powerdns", "features/what-if"],
  // Both read packet captures.
  "features/compare": ["features/what-if"],
  // An undo is an ordinary change of these.
  "features/undo": ["features/resources", "features/zones"],
  // A new database is refused if it moves too many clients.
  "features/databases": ["features/what-if"],
  // The zones, tokens and challenges of a server that joins a cluster are made again there.
  "features/takeover": [
    "features/acme",
    "features/catalogs",
    "features/resources",
    "features/sessions",
    "features/tokens",
    "features/zones",
  ],
  // Regions and policies are shown with their traffic.
  "features/overview": ["features/impact"],
  // A trouble names the traffic that it affects.
  "features/troubles": ["features/impact"],
  // A dry run prints what moves.
  "features/resources": ["features/impact", "features/what-if"],
  "features/drain": ["features/impact"],
};
